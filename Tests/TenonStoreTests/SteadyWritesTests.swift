import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonStore

@Suite("Keys behind all tables", .needs(.optimisedEngine))
struct AppendedKeysTests {
    private let rig: StoreRig
    private var generator = SeededGenerator(seed: 1)
    private var version: UInt64 = 0

    init() throws {
        var configuration = StoreConfiguration.small
        configuration.memtableBytesMax = 64 << 10
        configuration.blockBytes = 4 << 10
        configuration.levelBytesBase = 1 << 30
        rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
    }

    private static func key(_ number: Int) -> StoreKey { .user(Bytes("\(100_000 + number)")) }

    private mutating func put(_ numbers: some Sequence<Int>) {
        for number in numbers {
            version += 1
            let value = (0..<1_000).map { _ in UInt8(generator.below(256)) }
            rig.store.put(Self.key(number), Bytes(value), at: Timestamp(version))
        }
    }

    /// Clients write beside each other, so each flush has a key from before the end of the last.
    @Test mutating func `an import is written once, and level 0 stays small`() throws {
        for flush in 1...40 {
            rig.store.put(.system("session"), "1", at: Timestamp(version + 1))
            put([64 * flush - 2] + (64 * flush..<64 * flush + 64).filter { $0 % 64 != 62 })
            try rig.flush(index: version)
            try rig.settle()
        }
        let status = rig.store.status
        #expect(status.counters.bytesWritten < status.counters.bytesTaken * 5 / 4)
        #expect(rig.store.levels.bytes(of: 0) < status.diskBytes / 20)
        try rig.reopen()
        for number in 64..<64 * 41 - 2 { #expect(try rig.get(Self.key(number)) != nil) }
    }

    @Test mutating func `a new version of the last key hides the old version`() throws {
        put(0..<64)
        try rig.flush(index: version)
        put(63..<128)
        try rig.flush(index: version)
        #expect(rig.store.status.tablesPerLevel == [1, 2])
        #expect(try rig.get(Self.key(63))?.version == Timestamp(65))
    }

    @Test mutating func `a flush appends its keys beside a compaction into level 1`() throws {
        for _ in 0..<4 {
            put(0..<64)
            try rig.flush(index: version)
        }
        let compaction = try #require(rig.store.nextJob())
        _ = try rig.runSlice(of: compaction)
        put(60..<128)
        try rig.flush(index: version)
        try rig.runJob(compaction)
        #expect(rig.store.levels.bytes(of: 0) < 8_000, "only four keys are in level 0")
        try rig.reopen()
        for number in 60..<128 {
            #expect(try rig.get(Self.key(number))?.version == Timestamp(UInt64(197 + number)))
        }
    }

    @Test mutating func `few keys go to level 0, even with many versions`() throws {
        for _ in 0..<16 { put(0..<4) }
        try rig.flush(index: version)
        #expect(rig.store.status.tablesPerLevel == [1])
    }

    @Test(arguments: [false, true])
    mutating func `keys with a tombstone go to level 0`(isRange: Bool) throws {
        put(0..<64)
        if isRange {
            rig.store.deleteRange(from: Self.key(7), to: Self.key(9), at: Timestamp(100))
        } else {
            rig.store.delete(Self.key(7), at: Timestamp(100))
        }
        try rig.flush(index: 100)
        #expect(rig.store.status.tablesPerLevel == [1])
    }
}

@Suite("A store whose level 0 is over its limit", .needs(.optimisedEngine))
struct OverfullLevelZeroTests {
    /// A follower gets such a store if its merges are slower than those of its leader.
    @Test func `writes go on during the merge, and add less than the merge removes`() throws {
        var configuration = StoreConfiguration.small
        configuration.levelZeroTablesSlow = 4
        configuration.levelZeroTablesStall = 8
        configuration.levelBytesBase = 1 << 30
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        var generator = SeededGenerator(seed: 1)
        for index in UInt64(1)...12 {
            for key in 0..<600 {
                let value = (0..<1_000).map { _ in UInt8(generator.below(256)) }
                rig.store.put(.user(Bytes("\(key)")), Bytes(value), at: Timestamp(index))
            }
            try rig.flush(index: index)
        }
        #expect(!rig.store.mayWrite())
        let merge = try #require(rig.store.nextJob())
        var writtenAfterSlices: [Int] = []
        var written = 0
        while try rig.runSlice(of: merge) == nil {
            rig.store.noteProgress(of: merge)
            while rig.store.mayWrite() {
                rig.store.noteWrite(bytes: 16)
                written += 16
            }
            writtenAfterSlices.append(written)
        }
        #expect(writtenAfterSlices[writtenAfterSlices.count / 2] > 0)
        #expect(written <= 3 * configuration.memtableBytesMax)
    }
}
