import TenonCore
import TenonKV
import TenonStore
import Testing

/// Values with a lifetime (Rule S12).
@Suite struct ExpiryTests {
    private func put(_ keys: [Bytes], forSeconds seconds: Int, in tablet: TabletHarness) throws {
        let puts = keys.map {
            Operation.putExpiring(key: $0, value: "v", lifetime: .seconds(seconds))
        }
        try tablet.apply(.transaction(Transaction(conditions: [], then: puts)))
    }

    /// Lets time pass, and does the work of a leader. Returns the number of due expiries.
    @discardableResult
    private func expire(afterSeconds seconds: UInt64, _ tablet: TabletHarness) throws -> Int {
        tablet.wallMilliseconds += seconds * 1_000 + 1
        let blocks = PinnedBlocks()
        while true {
            switch try tablet.state.dueExpiries(at: tablet.nextVersion, blocks: blocks) {
            case .needs(let read): blocks.add(try read.run())
            case .ready(let due):
                try tablet.apply(.expire(due))
                return due.count
            }
        }
    }

    @Test func `a value ends after its lifetime, also after a restart, and old reads still see it`()
        throws
    {
        let tablet = try TabletHarness()
        try put(["a"], forSeconds: 10, in: tablet)
        let version = tablet.state.lastVersion
        try tablet.flush()
        try tablet.restart()
        #expect(try expire(afterSeconds: 9, tablet) == 0)
        #expect(try expire(afterSeconds: 1, tablet) == 1)
        #expect(try tablet.value("a") == nil && tablet.value("a", at: version) == "v")
        #expect(try expire(afterSeconds: 0, tablet) == 0)
        #expect(tablet.state.nextExpiry == nil)
    }

    @Test(arguments: [(ClusterVersion.backups, 2), (.ttlRows, 1)])
    func `a newer value stays`(logic: ClusterVersion, dueCount: Int) throws {
        let tablet = try TabletHarness()
        tablet.logic = logic
        try put(["a", "b"], forSeconds: 1, in: tablet)
        try tablet.apply(.put("a", "for good"))
        try put(["b"], forSeconds: 5, in: tablet)
        #expect(try expire(afterSeconds: 1, tablet) == dueCount)
        #expect(try tablet.value("a") == "for good" && tablet.value("b") == "v")
    }

    @Test func `a locked key expires when its transaction has ended`() throws {
        let tablet = try TabletHarness()
        try put(["a"], forSeconds: 1, in: tablet)
        let vote = try tablet.prepare(1, .get(key: "a"))
        try expire(afterSeconds: 1, tablet)
        #expect(try tablet.value("a") == "v")
        try tablet.commit(1, vote)
        try expire(afterSeconds: 0, tablet)
        #expect(try tablet.value("a") == nil)
    }

    @Test func `locked values do not delay other values`() throws {
        let tablet = try TabletHarness()
        let locked = (0..<Expiry.countMax).map { Bytes("k\($0)") }
        try put(locked, forSeconds: 1, in: tablet)
        try put(["z"], forSeconds: 1, in: tablet)
        for (number, key) in locked.enumerated() {
            _ = try tablet.prepare(UInt64(number + 1), .get(key: key))
        }
        for _ in 0..<3 { try expire(afterSeconds: 1, tablet) }
        #expect(try tablet.value("z") == nil && tablet.state.nextExpiry == nil)
    }

    @Test func `many values expire in several commands`() throws {
        let tablet = try TabletHarness()
        try put((0..<2_500).map { Bytes("k\($0)") }, forSeconds: 1, in: tablet)
        var counts: [Int] = []
        while tablet.state.nextExpiry != nil, counts.count < 10 {
            counts.append(try expire(afterSeconds: 1, tablet))
        }
        #expect(counts.reduce(0, +) == 2_500 && counts.max() == Expiry.countMax)
        #expect(try tablet.scanAll(TabletScan(.everything)).isEmpty)
    }
}
