import TenonCore
import TenonKV
import TenonStore
import Testing

/// The two sources of a watch's changes (Rule S11).
@Suite struct ChangeTests {
    private let interval = KeyInterval(lower: "k2", upper: "k7")

    private func scan(_ tablet: TabletHarness, after: Timestamp) throws -> ChangeBatch? {
        var scan = ChangeScan(
            of: tablet.state, interval: interval, after: after, through: tablet.state.lastVersion)
        var blocks = PinnedBlocks()
        while true {
            switch scan.step(tablet.state, blocks: blocks) {
            case .needs(let read): blocks.add(try read.run())
            case .more: blocks = PinnedBlocks()
            case .done(let batch): return batch
            case .historyGone: return nil
            }
        }
    }

    @Test(arguments: UInt64(1)...8)
    func `the store and the recent changes report the same changes`(seed: UInt64) throws {
        let tablet = try TabletHarness()
        var (random, recent) = (SeededGenerator(seed: seed), RecentChanges(after: .zero))
        var versions: [Timestamp] = []
        tablet.state.collectsChanges = true
        for number in 0..<400 {
            let key = Bytes("k\(random.below(9))")
            switch random.below(12) {
            case 0: try tablet.apply(.delete(key))
            case 1: try tablet.apply(.deleteRange(from: key, to: key.successor))
            case 2:
                let steps: [Operation] = [.put(key, "first"), .put(key, "second")]
                try tablet.apply(.transaction(Transaction(conditions: [], then: steps)))
            default: try tablet.apply(.put(key, Bytes("\(number)")))
            }
            recent.append(tablet.state.changes, bytesMax: 1 << 20)
            versions.append(tablet.state.lastVersion)
            if random.below(60) == 0 { try tablet.flush() }
        }
        for after in [.zero, versions[100], versions[380]] {
            let expected = recent.batch(
                in: interval, after: after, through: tablet.state.lastVersion)
            #expect(try scan(tablet, after: after) == expected)
            #expect(expected?.changes.isEmpty == false)
        }
    }

    @Test func `deletions of ranges that overlap are one change each`() throws {
        let tablet = try TabletHarness()
        for number in 100..<200 {
            try tablet.apply(.deleteRange(from: "k3", to: Bytes("k3/\(number)")))
        }
        #expect(try scan(tablet, after: .zero)?.changes.count == 100)
    }

    @Test func `a large backlog comes in several batches, without a gap`() throws {
        let tablet = try TabletHarness()
        let value = Bytes([UInt8](repeating: 1, count: 1 << 20))
        var versions: [Timestamp] = []
        for number in 0..<14 {
            try tablet.apply(.put(Bytes("k\(6 - number % 5)"), value))
            versions.append(tablet.state.lastVersion)
        }
        var (found, after): ([[Timestamp]], Timestamp) = ([], .zero)
        while after < tablet.state.lastVersion, let batch = try scan(tablet, after: after) {
            found.append(batch.changes.map(\.version))
            after = batch.through
        }
        #expect(found.count == 4 && Array(found.joined()) == versions)
    }

    @Test func `the recent changes tell whether keys may have changed`() {
        var recent = RecentChanges(after: Timestamp(5))
        let changes = [
            VersionedChange(.deleteRange(from: "c", to: "e"), at: Timestamp(7)),
            VersionedChange(.put(key: "k3", value: ""), at: Timestamp(9)),
        ]
        recent.append(changes, bytesMax: 500)
        func changed(_ keys: [Bytes], _ ranges: [KeyInterval] = []) -> [Bool] {
            let read = LockRequest(reads: keys, writes: [], scanned: ranges)
            return [4, 5, 7, 9].map { recent.mayHaveChanged(read, after: Timestamp($0)) }
        }
        #expect(changed(["e", "b"]) == [true, false, false, false])
        #expect(changed(["z", "d"]) == [true, true, false, false])
        #expect(changed([], [KeyInterval(lower: "a", upper: "d")]) == [true, true, false, false])
        #expect(changed(["k3"]) == [true, true, true, false])
        #expect(changed([], [interval]) == [true, true, true, false])
    }

    @Test func `no source reports changes that it has lost`() throws {
        let tablet = try TabletHarness()
        var recent = RecentChanges(after: .zero)
        tablet.state.collectsChanges = true
        for _ in 0..<10 {
            try tablet.apply(.put("k3", "v"))
            recent.append(tablet.state.changes, bytesMax: 500)
        }
        try tablet.apply(.raiseHistoryFloor(to: recent.start))
        #expect(recent.batch(in: interval, after: recent.start.previous, through: .newest) == nil)
        #expect(try scan(tablet, after: recent.start.previous) == nil)
        #expect(try scan(tablet, after: recent.start)?.changes.count == 3)
    }
}
