import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

@Suite struct ReadPathTests {
    private func key(_ number: Int, digits: Int = 8) -> StoreKey {
        .user(Bytes(hexadecimal(UInt64(number), digits: digits)))
    }

    private func value(_ count: Int) -> Bytes {
        Bytes([UInt8](repeating: UInt8(truncatingIfNeeded: count), count: count))
    }

    private func blockKey(_ number: Int) -> BlockKey {
        BlockKey(store: 1, block: UInt32(number / 3), table: TableNumber(UInt64(number % 3)))
    }

    private func makeBlock(_ bytes: Int) throws -> CachedBlock {
        var builder = BlockBuilder()
        builder.add([1], Timestamp(1), isTombstone: false, value(bytes))
        builder.end()
        return .data(try Block(builder.content))
    }

    @Test func `a map of blocks agrees with a dictionary`() {
        var draws = SeededGenerator(seed: 5)
        var (map, model) = (BlockMap<Int>(), [BlockKey: Int]())
        for step in 0..<4_000 {
            let key = blockKey(Int(draws.below(100)))
            if draws.below(2) == 0 {
                let isNew = map.insert(key, step)
                #expect(isNew == (model[key] == nil))
                model[key] = model[key] ?? step
            } else {
                map.remove(key)
                model[key] = nil
            }
            #expect(map[key] == model[key] && map.count == model.count)
        }
    }

    @Test func `deferred hits and blocks reach the cache only when they are settled`() throws {
        let (cache, block) = (BlockCache(bytesMax: 25_000), try makeBlock(10_000))
        let access = CacheAccess(cache)
        var cached: [Int] { (0..<4).filter { cache.peek(blockKey($0)) != nil } }
        for number in 0..<2 { access.insert(blockKey(number), block) }
        access.deferChanges()
        #expect(access.block(blockKey(0)) != nil && access.block(blockKey(2)) == nil)
        access.insert(blockKey(2), block)
        #expect(access.block(blockKey(2)) != nil)
        #expect(cached == [0, 1] && cache.hits == 0 && cache.misses == 0)
        access.settleChanges()
        #expect(cached == [0, 2] && cache.hits == 2 && cache.misses == 1)
        cache.checkInvariants()
    }

    @Test func `a store defers a bounded amount of blocks`() throws {
        let (cache, block) = (BlockCache(bytesMax: 1 << 30), try makeBlock(1 << 20))
        let access = CacheAccess(cache)
        access.deferChanges()
        for number in 0..<20 { access.insert(blockKey(number), block) }
        access.settleChanges()
        #expect(cache.bytes >> 20 == 4)
    }

    @Test func `a page has values of all sizes, from tables with different block sizes`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), StoreConfiguration())
        for (part, blockBytes) in [16 << 10, 4 << 10, 4 << 10].enumerated() {
            rig.configuration.blockBytes = blockBytes
            try rig.reopen()
            for number in stride(from: part, to: 600, by: 3) {
                rig.store.put(key(number), value(number * 7 % 600), at: Timestamp(UInt64(part + 1)))
            }
            if part < 2 { try rig.flush(index: UInt64(part + 1)) }
        }
        let items = try rig.scan(StoreRange(from: .user(""), itemsMax: 250))
        #expect(items.map(\.key) == (0..<600).map { key($0) })
        #expect(items.map(\.stored.bytes) == (0..<600).map { value($0 * 7 % 600) })
        for item in items.prefix(30) { #expect(try rig.get(item.key) == item.stored) }
    }

    @Test(arguments: [16, 64, 128])
    func `the index takes about a hundredth of the data`(keyBytes: Int) throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), StoreConfiguration())
        for number in 0..<1_000 {
            rig.store.put(key(number, digits: keyBytes), value(400), at: Timestamp(1))
        }
        try rig.flush(index: 1)
        let bytes = rig.store.levels.oldestFirst.reduce(0) { $0 + $1.index.outline.bytes }
        #expect((3_000...5_000).contains(bytes))
    }
}
