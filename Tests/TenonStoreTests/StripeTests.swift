import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonStore

/// A store that is much larger than its largest compaction.
private final class LargeStore {
    let rig: StoreRig
    /// The most bytes that one job has written, and the largest table so far.
    private(set) var largest = (job: 0, table: 0)
    private var draws = SeededGenerator(seed: 1)
    private var clock: UInt64 = 0
    private var model: [Int: Bytes] = [:]

    init(levelBytesBase: Int = 16 << 10) throws {
        var configuration = StoreConfiguration()
        configuration.memtableBytesMax = 8 << 10
        configuration.tableBytesMax = 8 << 10
        configuration.levelZeroTablesToCompact = 4
        configuration.levelBytesBase = levelBytesBase
        rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
    }

    var store: Store { rig.store }

    func key(_ number: Int) -> StoreKey { .user(Bytes("k\(10_000 + number)")) }

    func randomKeys(_ count: Int, below end: UInt64) -> [Int] {
        (0..<count).map { _ in Int(draws.below(end)) }
    }

    /// Writes values of 1,000 bytes that do not shrink, and keeps no history.
    func put(_ numbers: some Sequence<Int>, compacts: Bool = true) throws {
        for number in numbers {
            var writer = ByteWriter()
            for _ in 0..<125 { writer.uint64(draws.next()) }
            let value = Bytes(writer.take())
            model[number] = value
            clock += 1
            store.put(key(number), value, at: Timestamp(clock))
            guard store.wantsFlush else { continue }
            try flush()
            if compacts { try settle() }
        }
    }

    func deleteRange(_ range: Range<Int>) {
        for number in range { model[number] = nil }
        clock += 1
        store.deleteRange(
            from: key(range.lowerBound), to: key(range.upperBound), at: Timestamp(clock))
    }

    func flush() throws {
        store.raiseHistoryFloor(to: Timestamp(clock))
        try rig.flush(index: clock)
    }

    /// Merges the memtable and all of level 0 into level 1.
    func sinkLevelZero(cutEvery bytes: Int = 1 << 30) throws {
        try flush()
        let levels = store.levels
        let plan = CompactionPlan(
            sinking: levels.tables[0][...], onto: levels.tables[1][...],
            borders: levels.stripeBorders(every: bytes))
        try rig.runJob(store.start(plan))
    }

    func settle() throws {
        while let result = try rig.runJob(store.nextJob()) {
            largest.job = max(largest.job, result.bytesWritten)
            largest.table = max(largest.table, store.levels.largestTableBytes)
        }
    }

    func expectWhole() throws {
        let expected = model.sorted { $0.key < $1.key }
        let found = try rig.content()
        #expect(found.map(\.key) == expected.map { key($0.key) })
        #expect(found.map(\.stored.bytes).elementsEqual(expected.map(\.value)) as Bool)
    }
}

@Suite("The stripes of a large store", .needs(.optimisedEngine))
struct StripeTests {
    @Test func `compactions and tables stay small, and rewrite a byte few times`() throws {
        let large = try LargeStore()
        try large.put(0..<600)
        try large.put(large.randomKeys(1_500, below: 600))
        let (status, bound) = (large.store.status, large.store.configuration.mergeBytesMax)
        #expect(status.diskBytes > 4 * bound && status.diskBytes < 2 * 650_000)
        #expect(large.largest.job <= bound && large.largest.table <= 16 << 10)
        #expect(status.counters.bytesWritten < 6 * status.counters.bytesTaken)
        try large.expectWhole()
    }

    @Test func `a range deletion joins no stripes, even where no key lies beside it`() throws {
        let large = try LargeStore()
        try large.put(0..<300)
        large.deleteRange(20..<280)
        try large.put(Array(repeating: 299, count: 40))
        #expect(large.store.levels.tables[0].allSatisfy { $0.tombstones.isEmpty })
        let largest = large.store.levels.stripes.map(\.bytes).max() ?? 0
        #expect(largest <= 2 * large.store.configuration.stripeBytes)
        try large.expectWhole()
    }

    @Test func `level 0 and the stripes take turns if all stripes are due`() throws {
        let large = try LargeStore()
        try large.put(stride(from: 0, to: 6_000, by: 20))
        try large.put(stride(from: 0, to: 6_000, by: 10).reversed(), compacts: false)
        try large.sinkLevelZero(cutEvery: large.store.configuration.stripeBytes)
        var jobsOfStripes: [Int] = []
        for first in [0, 60] {
            try large.put(first..<first + 60, compacts: false)
            var count = 0
            while try large.rig.runJob(large.store.nextJob())?.kind == .compaction(fromLevel: 1) {
                count += 1
            }
            jobsOfStripes.append(count)
        }
        #expect(jobsOfStripes[0] == 0 && jobsOfStripes[1] > 0)
        #expect(large.store.levels.stripeBytesWaiting > 0)
        try large.expectWhole()
    }

    /// Earlier releases ended the tables of each level anywhere.
    @Test func `levels without borders fall into stripes by small compactions`() throws {
        let large = try LargeStore(levelBytesBase: 1 << 30)
        try large.put(stride(from: 0, to: 600, by: 2))
        try large.sinkLevelZero()
        let older = CompactionPlan(merging: [large.store.levels.tables[1]], to: 2, borders: [])
        try large.rig.runJob(large.store.start(older))
        try large.put(stride(from: 7, to: 590, by: 2), compacts: false)
        try large.sinkLevelZero()
        large.rig.configuration.levelBytesBase = 16 << 10
        try large.rig.reopen()
        func largestStripe() -> Int { large.store.levels.stripes.map(\.bytes).max() ?? 0 }
        let bound = large.store.configuration.mergeBytesMax
        #expect(largestStripe() > bound)
        try large.put(large.randomKeys(700, below: 600))
        #expect(largestStripe() <= bound && large.largest.job <= bound)
        try large.expectWhole()
    }
}
