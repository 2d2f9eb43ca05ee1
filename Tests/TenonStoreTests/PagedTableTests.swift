import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

/// The indexes and filters of large tables pass through the cache.
@Suite struct PagedTableTests {
    private func key(_ number: Int, padding: Int = 0) -> StoreKey {
        .user(
            Bytes(hexadecimal(UInt64(number), digits: 8) + String(repeating: "k", count: padding)))
    }

    /// Returns a store without a cache. Table `n` has the keys with the remainder `n`.
    private func makeRig(
        tables: Int = 1, keys: Int = 4_000, padding: Int = 0, logic: ClusterVersion = .newest
    ) throws -> StoreRig {
        var configuration = StoreConfiguration()
        (configuration.blockBytes, configuration.indexPageBytes) = (256, 512)
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration, cacheBytes: 0)
        rig.store.logic = logic
        for table in 0..<tables {
            for number in stride(from: table, to: keys, by: tables) {
                let version = Timestamp(UInt64(table + 1))
                rig.store.put(key(number, padding: padding), Bytes("\(number)"), at: version)
            }
            try rig.flush(index: UInt64(table + 1))
        }
        return rig
    }

    private func indexBytes(_ rig: StoreRig) -> Int {
        rig.store.levels.oldestFirst.reduce(0) { $0 + $1.index.bytes }
    }

    @Test(arguments: [0, 2_000])
    func `a paged table keeps a small part of its index in memory`(padding: Int) throws {
        let (paged, resident) = (
            try makeRig(keys: 2_000, padding: padding),
            try makeRig(keys: 2_000, padding: padding, logic: .rangeTransactions)
        )
        #expect(indexBytes(paged) * (padding == 0 ? 3 : 20) < indexBytes(resident))
        let all = StoreRange(from: .user(""))
        #expect(try paged.scan(all) == resident.scan(all))
    }

    @Test func `a get needs one load, however many pages are missing`() throws {
        let rig = try makeRig(tables: 4)
        for number in stride(from: 0, to: 4_000, by: 37) {
            rig.rounds = 0
            #expect(try rig.get(key(number))?.bytes == Bytes("\(number)"))
            #expect(rig.rounds == 1)
        }
    }

    @Test(arguments: [false, true])
    func `the loads of a scan cross sections`(isReversed: Bool) throws {
        let rig = try makeRig()
        let items = try rig.scan(StoreRange(from: .user(""), reversed: isReversed, itemsMax: 1_000))
        let expected = (0..<4_000).map { key($0) }
        #expect(items.map(\.key) == (isReversed ? expected.reversed() : expected))
        #expect(rig.rounds < 30)
    }

    @Test func `a look-up that keeps no block ends, although no cache keeps a page`() throws {
        let rig = try makeRig(tables: 6)
        var (search, blocks) = (TableSearch(), PinnedBlocks())
        for _ in 0..<4 {
            switch rig.store.newestInTables(key(600), &search, blocks: blocks) {
            case .ready(let found):
                #expect(found?.bytes == "600")
                return
            case .needs(let read):
                blocks = PinnedBlocks()
                blocks.add(try read.run())
            }
        }
        Issue.record("the look-up does not end")
    }

    @Test func `the versions of a key may fill several sections`() throws {
        let rig = try makeRig(tables: 0)
        for version in 1...900 as ClosedRange<UInt64> {
            for number in 0..<3 {
                rig.store.put(key(number), Bytes("\(version)"), at: Timestamp(version))
            }
        }
        try rig.flush(index: 1)
        for version in stride(from: 1 as UInt64, through: 900, by: 7) {
            #expect(try rig.get(key(1), at: Timestamp(version))?.bytes == Bytes("\(version)"))
        }
    }

    @Test func `the outline suffices to find the middle`() throws {
        let middle = try #require(try makeRig().store.middleKey(from: "", upTo: nil))
        #expect(key(1_700).bytes < middle.key && middle.key < key(2_300).bytes)
    }

    @Test func `small flushes do not rewrite all of level zero`() throws {
        var configuration = StoreConfiguration()
        configuration.memtableBytesMax = 1 << 20
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        var draws = SeededGenerator(seed: 1)
        func write(_ count: Int, flush: UInt64) throws {
            for _ in 0..<count {
                let value = Bytes((0..<200).map { _ in UInt8(draws.below(256)) })
                rig.store.put(key(Int(draws.below(1 << 30))), value, at: Timestamp(flush))
            }
            try rig.flush(index: flush)
            try rig.settle()
        }
        for flush in 1...8 as ClosedRange<UInt64> { try write(1_000, flush: flush) }
        let before = rig.store.status.counters
        for flush in 9...208 as ClosedRange<UInt64> { try write(18, flush: flush) }
        let after = rig.store.status.counters
        #expect(
            after.bytesWritten - before.bytesWritten < 7 * (after.bytesTaken - before.bytesTaken))
    }

    private func pagesBeforeUpgrade() throws -> Bool {
        try makeRig(logic: .rangeTransactions).store.levels.oldestFirst.contains {
            !$0.index.isResident
        }
    }

    @Test func `a store writes no pages before the upgrade`() throws {
        #expect(try !pagesBeforeUpgrade())
    }

    #if PLANTED_FAULTS
        @Test func `these tests find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                let tests = PagedTableTests()
                unsafe plantedFault = .pagesBeforeUpgrade
                let isEarly = try tests.pagesBeforeUpgrade()
                unsafe plantedFault = .missingFilterDenies
                let isLost = try tests.makeRig().get(tests.key(7)) == nil
                #expect(isEarly && isLost)
            }
        }
    #endif
}
