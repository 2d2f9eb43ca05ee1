import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonStore

/// A store with values that do not shrink, and a node's way to drive it.
private final class AgingStore {
    let rig: StoreRig
    private var draws = SeededGenerator(seed: 7)
    private var clock: UInt64 = 0
    private var model: [Int: Bytes] = [:]

    init(levelZeroTables: Int = 8) throws {
        var configuration = StoreConfiguration()
        configuration.memtableBytesMax = 64 << 10
        configuration.tableBytesMax = 64 << 10
        configuration.blockBytes = 2_000
        // Scans pass each deleted key, as they do if values lie in between.
        configuration.deadSpanKeysMin = .max
        configuration.levelZeroTablesToCompact = levelZeroTables
        rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
    }

    var store: Store { rig.store }
    var now: Timestamp { Timestamp(clock) }
    var liveBytes: Int { model.values.reduce(0) { $0 + 16 + $1.count } }

    func key(_ number: Int) -> StoreKey { .user(Bytes("k\(100_000 + number)")) }

    func put(_ numbers: some Sequence<Int>, bytes: Int = 192) throws {
        for number in numbers {
            var writer = ByteWriter()
            for _ in 0..<bytes / 8 { writer.uint64(draws.next()) }
            let value = Bytes(writer.take())
            model[number] = value
            store.put(key(number), value, at: try tick())
        }
    }

    func delete(_ numbers: some Sequence<Int>) throws {
        for number in numbers {
            model[number] = nil
            store.delete(key(number), at: try tick())
        }
    }

    func deleteRange(_ range: Range<Int>) throws {
        for number in range { model[number] = nil }
        store.deleteRange(from: key(range.lowerBound), to: key(range.upperBound), at: try tick())
    }

    private func tick() throws -> Timestamp {
        if store.wantsFlush { try flush() }
        clock += 1
        return now
    }

    func flush() throws {
        try rig.flush(index: clock)
        try rig.settle()
    }

    /// Runs the steps against garbage until none is left.
    func reclaim(afterRetention: Bool = true, beforeEachStep: () -> Void = {}) throws {
        if afterRetention { store.raiseHistoryFloor(to: now) }
        for _ in 0..<500 {
            beforeEachStep()
            switch store.nextReclaimStep() {
            case .flush: try flush()
            case .run(let job): try rig.runJob(job)
            case nil: return
            }
        }
        Issue.record("the steps against garbage do not end")
    }

    func expectWhole(sourceLocation: SourceLocation = #_sourceLocation) throws {
        let found = try rig.scan(StoreRange(from: .user("")))
        let expected = model.sorted { $0.key < $1.key }
        let isEqual = found.elementsEqual(expected) {
            $0.key == key($1.key) && $0.stored.bytes == $1.value
        }
        #expect(isEqual, "\(found.count) of \(expected.count)", sourceLocation: sourceLocation)
    }
}

@Suite("Garbage of a store", .needs(.optimisedEngine))
struct GarbageTests {
    private let all = 0..<2_000
    private var scattered: [Int] { all.map { $0 * 733 % 2_000 } }

    @Test(arguments: ["keys", "ranges", "overwrites"], [true, false])
    func `dead data leaves after the retention, without further writes`(way: String, isSorted: Bool)
        throws
    {
        let aging = try AgingStore()
        try aging.put(isSorted ? Array(all) : scattered)
        try aging.flush()
        let (before, full) = (aging.now, aging.store.status.diskBytes)
        // A block has ten values, so samples at fixed places would see only the survivors.
        let doomed = all.filter { $0 % 10 != 9 }
        switch way {
        case "keys": try aging.delete(doomed)
        case "ranges": for part in 0..<20 { try aging.deleteRange(part * 100..<part * 100 + 90) }
        default: try aging.put(doomed, bytes: 8)
        }
        aging.store.raiseHistoryFloor(to: before)
        try aging.reclaim(afterRetention: false)
        #expect(aging.store.status.garbage.reclaimableBytes == 0)
        #expect(aging.store.status.garbage.retainedBytes > full * 3 / 4)
        #expect(try aging.rig.scan(StoreRange(from: .user("")), at: before).count == all.count)
        try aging.reclaim()
        #expect(aging.store.status.diskBytes <= aging.liveBytes * 3 / 2)
        #expect(!aging.store.wantsReclaiming)
        try aging.expectWhole()
    }

    @Test func `a few large values among many small ones count by their size`() throws {
        let aging = try AgingStore()
        for number in 0..<500 { try aging.put([number], bytes: number % 100 == 0 ? 40_000 : 16) }
        try aging.delete(stride(from: 0, to: 500, by: 100))
        try aging.flush()
        try aging.rig.reopen()
        try aging.reclaim()
        #expect(aging.store.status.diskBytes <= aging.liveBytes * 3 / 2)
        try aging.expectWhole()
    }

    @Test func `tables under a range deletion are dropped unread`() throws {
        let aging = try AgingStore()
        try aging.put(all)
        try aging.flush()
        try aging.deleteRange(all)
        try aging.flush()
        let before = aging.rig.disk.counters.bytesRead
        try aging.reclaim()
        #expect(aging.rig.disk.counters.bytesRead == before)
        #expect(aging.store.status.diskBytes < 1_000)
    }

    @Test func `a tombstone stays while an older table has its value`() throws {
        let aging = try AgingStore()
        try aging.put(0..<200)
        try aging.flush()
        try aging.delete([5])
        try aging.deleteRange(7..<9)
        for _ in 0..<100 { try aging.put([300]) }
        try aging.flush()
        try aging.reclaim()
        #expect(aging.store.status.counters.purges == 1)
        #expect(aging.store.status.garbage.tombstones == 2)
        try aging.expectWhole()
    }

    @Test func `a full purge removes a single value, and rewrites no clean table`() throws {
        let aging = try AgingStore()
        try aging.put(all)
        try aging.flush()
        try aging.delete([500])
        try aging.reclaim()
        let before = aging.store.status.counters.bytesWritten
        aging.store.beginFullPurge()
        #expect(aging.store.status.garbage.purgeBytesLeft == aging.store.status.diskBytes)
        try aging.reclaim()
        let entries = aging.store.levels.tables.joined().map(\.properties.entryCount)
        #expect(entries.reduce(0, +) == all.count - 1)
        #expect(aging.store.status.counters.bytesWritten - before < 70_000)
        #expect(aging.store.status.garbage.purgeBytesLeft == nil)
        try aging.expectWhole()
    }

    @Test(arguments: [false, true])
    func `scans that skip much garbage have it removed`(isReversed: Bool) throws {
        let aging = try AgingStore()
        try aging.put(0..<100, bytes: 0)
        try aging.put([100], bytes: 50_000)
        try aging.flush()
        try aging.delete(0..<100)
        try aging.reclaim()
        func stepsOfScan() throws -> Int {
            let before = aging.store.status.counters.scanSteps
            _ = try aging.rig.scan(
                StoreRange(from: aging.key(0), to: aging.key(100), reversed: isReversed))
            return aging.store.status.counters.scanSteps - before
        }
        for _ in 0..<15 { #expect(try stepsOfScan() >= 100) }
        try aging.reclaim()
        #expect(try stepsOfScan() == 0)
    }

    @Test func `a scan counts no garbage under a range deletion above the floor`() throws {
        let aging = try AgingStore()
        try aging.put(0..<10)
        aging.store.raiseHistoryFloor(to: aging.now)
        try aging.deleteRange(0..<10)
        func garbageOfScan() -> Int {
            var scan = PageScan(
                StoreRange(from: .user("")), at: .newest, of: aging.store, blocks: PinnedBlocks())
            _ = scan.runForward()
            return scan.skipped.count
        }
        #expect(garbageOfScan() == 0)
        aging.store.raiseHistoryFloor(to: aging.now)
        #expect(garbageOfScan() == 10)
    }

    @Test func `constant deletes and flushes do not keep purges from their turn`() throws {
        let aging = try AgingStore(levelZeroTables: 20)
        try aging.put(all)
        try aging.flush()
        for part in 0..<6 {
            try aging.delete(part * 300..<part * 300 + 150)
            try aging.flush()
            try aging.delete(part * 300 + 150..<part * 300 + 300)
            aging.store.raiseHistoryFloor(to: aging.now)
            if case .run(let job) = aging.store.nextReclaimStep() { try aging.rig.runJob(job) }
        }
        #expect(aging.store.status.counters.purges == 3)
    }

    @Test func `a table keeps its samples if a second full purge interrupts the first`() throws {
        let aging = try AgingStore()
        try aging.put(0..<200)
        try aging.flush()
        try aging.reclaim()
        aging.store.beginFullPurge()
        let step = aging.store.nextReclaimStep()
        aging.store.beginFullPurge()
        if case .run(let job) = step { try aging.rig.runJob(job) }
        try aging.reclaim()
        try aging.deleteRange(0..<200)
        try aging.reclaim()
        #expect(aging.store.status.diskBytes < 1_000)
    }

    @Test func `a memtable full of garbage gives its memory back`() throws {
        let aging = try AgingStore()
        try aging.put(0..<150)
        try aging.delete(0..<150)
        try aging.reclaim()
        #expect(aging.store.memtable.isEmpty)
        #expect(aging.store.status.diskBytes == 0)
    }

    @Test func `purges need free space for one table only`() throws {
        let aging = try AgingStore(levelZeroTables: 4)
        try aging.put(scattered)
        try aging.delete(all.filter { $0 % 2 == 0 })
        try aging.flush()
        let disk = aging.rig.disk
        let capacity = disk.usedBytes + aging.store.levels.largestTableBytes
        disk.capacityBytes = capacity
        try aging.reclaim {
            try? disk.syncDirectory(aging.rig.directory)
            aging.store.space.update(
                freeBytes: capacity - disk.usedBytes, flushBytes: 0, isShort: true)
        }
        #expect(aging.store.status.diskBytes <= aging.liveBytes * 5 / 4)
        try aging.expectWhole()
    }

    @Test func `a compaction that does not fit gives way to a smaller one`() throws {
        let aging = try AgingStore(levelZeroTables: 6)
        aging.store.space.update(freeBytes: 0, flushBytes: 0, isShort: false)
        try aging.put(scattered)
        let depth = aging.store.levels.levelZeroDepth
        #expect(aging.store.awaitsSpace && depth >= 6)
        aging.store.space.update(freeBytes: 250_000, flushBytes: 0, isShort: false)
        let piece = try #require(try aging.rig.runJob(aging.store.nextJob()))
        #expect(piece.bytesWritten <= 125_000 && aging.store.levels.levelZeroDepth < depth)
        try aging.expectWhole()
    }

    @Test func `the remains of purged tables do not add up to many files`() throws {
        let aging = try AgingStore()
        for day in 0..<20 {
            try aging.put(day * 200..<day * 200 + 200)
            try aging.flush()
            try aging.deleteRange(day * 200..<day * 200 + 199)
            try aging.reclaim()
        }
        #expect(aging.store.status.tablesPerLevel.dropFirst().reduce(0, +) <= 2)
        try aging.expectWhole()
    }

    @Test func `a power cut at any step of a purge loses no value, and brings none back`() throws {
        for operations in 0... {
            let aging = try AgingStore()
            try aging.put(0..<40)
            try aging.flush()
            try aging.delete(0..<20)
            try aging.deleteRange(25..<35)
            try aging.flush()
            aging.store.raiseHistoryFloor(to: aging.now)
            aging.store.beginFullPurge()
            aging.rig.disk.crashAfter(operations: operations)
            try? aging.reclaim()
            guard aging.rig.disk.isCrashed else { return #expect(operations > 10) }
            aging.rig.disk.cutPower(keeping: .random)
            try aging.rig.reopen()
            try aging.expectWhole()
        }
    }
}
