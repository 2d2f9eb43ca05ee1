import TenonCore
import TenonSimulator
import TenonStore
import Testing

@testable import TenonKV

@Suite("Splits")
struct SplitTests {
    private static let members = [
        Member(replica: ReplicaID(1), node: NodeID(1)),
        Member(replica: ReplicaID(2), node: NodeID(2)),
    ]

    private func split(at key: Bytes = "m", generation: Generation = .first) -> TabletSplit {
        TabletSplit(
            tablet: TabletHarness.tablet, generation: generation, configuration: .first, at: key,
            newTablet: TabletID(3), members: SplitTests.members)
    }

    /// The half of `tablet`, whose next entry is the split, opened from a folder of its own.
    private func newTablet(of tablet: TabletHarness, _ split: TabletSplit) throws -> StateMachine {
        let record = tablet.state.newTabletFlushRecord(
            of: split, at: tablet.state.appliedIndex.next, tablet.term, configuration: "half's")
        let job = try #require(tablet.store.splitJob(to: "/data/half", record: record))
        try tablet.run(job)
        // The folders above the store are the caller's.
        try tablet.disk.syncDirectory("/")
        tablet.disk.cutPower(keeping: .nothing)
        let store = try Store.open(
            fileSystem: tablet.disk, directory: "/data/half",
            configuration: StoreConfiguration(), cache: BlockCache(bytesMax: 1 << 20))
        return try StateMachine(store: store, tablet: split.newTablet, bounds: .everything)
    }

    private func value(_ key: Bytes, of state: StateMachine) throws -> Bytes? {
        let blocks = PinnedBlocks()
        let answer = try TabletHarness.load(blocks) { state.get(key, at: nil, blocks: blocks) }
        return try answer.get().value?.bytes
    }

    @Test("The half begins with data, versions, floors and bounds as they were")
    func halfBegins() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("a", "1"), .put("m", "2"), .put("x", "3"))
        try tablet.apply(.raiseHistoryFloor(to: tablet.state.lastVersion))
        try tablet.flush()
        let newTablet = try newTablet(of: tablet, split())
        #expect(newTablet.bounds == KeyInterval(lower: "m", upper: nil))
        #expect(newTablet.generation == Generation(2))
        #expect(newTablet.appliedIndex == tablet.state.appliedIndex.next)
        #expect(newTablet.appliedTerm == tablet.term)
        #expect(newTablet.lastVersion == tablet.state.lastVersion)
        #expect(newTablet.historyFloor == tablet.state.historyFloor)
        #expect(newTablet.flushedConfiguration == "half's")
        #expect(newTablet.lastSplit == nil)
        #expect(newTablet.logDigest != tablet.state.logDigest)
        #expect(try value("m", of: newTablet) == "2")
        #expect(try value("x", of: newTablet) == "3")
        #expect(throws: ReadError.outsideTablet) { try value("a", of: newTablet) }
    }

    @Test("A write that ran before the split is answered by the half, one that did not runs there")
    func sessions() throws {
        let tablet = try TabletHarness()
        let issue = tablet.nextVersion
        let done = Command(operation: .put("x", "1"), session: .of(1, firstIssue: issue))
        let first = try tablet.apply([done])
        try tablet.flush()
        let newTablet = try newTablet(of: tablet, split())
        #expect(newTablet.sessionFloor == tablet.state.sessionFloor)
        var builder = CommandBatchBuilder()
        builder.append(Bytes(done.encoded()))
        let fresh = Command(operation: .put("x", "2"), session: .of(2, firstIssue: issue))
        builder.append(Bytes(fresh.encoded()))
        let entry = Entry(
            index: newTablet.appliedIndex.next, term: tablet.term, kind: .commands,
            payload: builder.finish(base: newTablet.lastVersion.next))
        let outcomes = try TabletHarness.apply(entry, to: newTablet)
        #expect(outcomes[0] == first[0])
        #expect(outcomes[1] == .written(version: newTablet.lastVersion))
    }

    @Test("The tablet keeps the lower keys, and a restart finds that again, flushed or replayed")
    func lowerKeys() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("a", "1"), .put("x", "3"))
        try tablet.flush()
        try tablet.apply(payload: split().encoded(), kind: .split)
        func expectLower() throws {
            #expect(tablet.state.bounds == KeyInterval(lower: "", upper: "m"))
            #expect(tablet.state.generation == Generation(2))
            let last = try #require(tablet.state.lastSplit)
            #expect(last.split == split() && last.index == LogIndex(2) && last.upper == nil)
            #expect(try tablet.value("a") == "1")
            #expect(throws: ReadError.outsideTablet) { try tablet.get("x").get() }
            #expect(try tablet.scanAll(TabletScan(.everything)).map(\.key) == ["a"])
        }
        try expectLower()
        try tablet.restart()
        try expectLower()
        let digest = try tablet.contentDigest()
        try tablet.flush()
        try tablet.restart()
        try expectLower()
        #expect(try tablet.contentDigest() == digest)
        let record = try #require(tablet.store.flushed)
        #expect(try StateMachine.lastSplit(in: record) == tablet.state.lastSplit)
    }

    @Test("A split that does not fit changes nothing, and all replicas agree that it does not")
    func withoutEffect() throws {
        let tablet = try TabletHarness(bounds: KeyInterval(lower: "b", upper: "y"))
        let other = try TabletHarness(bounds: KeyInterval(lower: "b", upper: "y"))
        for order in [
            split(at: "b"), split(at: "y"), split(at: "a"), split(at: "z"),
            split(generation: Generation(2)),
        ] {
            #expect(!tablet.state.canSplit(order))
            try tablet.apply(payload: order.encoded(), kind: .split)
            try other.apply(payload: order.encoded(), kind: .split)
        }
        #expect(tablet.state.bounds == KeyInterval(lower: "b", upper: "y"))
        #expect(tablet.state.generation == .first && tablet.state.lastSplit == nil)
        #expect(tablet.state.logDigest == other.state.logDigest)
    }

    @Test("What a split left behind is dropped by merges, but not before a flush says so")
    func leftBehind() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("a", "1"), .put("x", "3"))
        try tablet.flush()
        try tablet.apply(payload: split().encoded(), kind: .split)
        func isThere() throws -> Bool {
            let blocks = PinnedBlocks()
            return try TabletHarness.load(blocks) {
                tablet.store.get(.user("x"), at: .newest, blocks: blocks)
            } != nil
        }
        // Merged before a flush of the new bounds: a restart would begin before the split.
        for number in 0..<8 {
            try tablet.apply(.put("a", Bytes("\(number)")))
            if number == 0 { #expect(try isThere()) }
            try tablet.flush()
        }
        #expect(try !isThere())
        #expect(try tablet.value("a") == "7")
    }

    /// Operations of which at least one key lies behind "m".
    private static let strays: [Operation] = [
        .put("x", "1"), .put("m", "1", if: .absent), .delete("x"), .deleteRange(from: "c", to: "n"),
        .deleteRange(from: "c", to: nil), .deleteRange(from: "m", to: "n"),
        .transaction(Transaction(conditions: [], then: [.put("a", "2"), .put("x", "1")])),
        .transaction(Transaction(conditions: [], then: [.put("a", "2")], else: [.get(key: "x")])),
        .transaction(
            Transaction(
                conditions: [KeyCondition(key: "x", condition: .absent)], then: [.put("a", "2")])),
        .transaction(Transaction(conditions: [], then: [.deleteRange(from: "a", to: "n")])),
    ]

    @Test("A write behind a split to a key of the half does not run, and the tablet goes on")
    func behind() throws {
        let tablet = try TabletHarness()
        let other = try TabletHarness()
        for replica in [tablet, other] {
            try replica.apply(.put("a", "1"))
            try replica.apply(payload: split().encoded(), kind: .split)
            for stray in SplitTests.strays {
                let outcomes = try replica.apply(stray, .put("b", "1"))
                let written = Outcome.written(version: replica.state.lastVersion)
                #expect(outcomes == [.notRun(.outsideTablet), written], "\(stray)")
            }
            #expect(try replica.value("a") == "1")
            #expect(replica.state.stopped == nil)
        }
        #expect(tablet.state.logDigest == other.state.logDigest)
        #expect(try tablet.contentDigest() == other.contentDigest())
        let last = tablet.state.logDigest
        try tablet.restart()
        #expect(tablet.state.logDigest == last)
    }

    @Test("A write that a tablet did not run behind a split runs in the half, once")
    func behindSplitThenInHalf() throws {
        let tablet = try TabletHarness()
        let issue = tablet.nextVersion
        try tablet.apply(.put("a", "1"))
        try tablet.flush()
        let newTablet = try newTablet(of: tablet, split())
        try tablet.apply(payload: split().encoded(), kind: .split)
        let write = Command(
            operation: .put("x", "1", if: .absent), session: .of(1, firstIssue: issue))
        #expect(try tablet.apply([write]) == [.notRun(.outsideTablet)])
        let version = newTablet.lastVersion.next
        for _ in 0..<2 {
            var builder = CommandBatchBuilder()
            builder.append(Bytes(write.encoded()))
            let entry = Entry(
                index: newTablet.appliedIndex.next, term: tablet.term, kind: .commands,
                payload: builder.finish(base: newTablet.lastVersion.next))
            let outcomes = try TabletHarness.apply(entry, to: newTablet)
            #expect(outcomes == [.written(version: version)])
        }
        #expect(try value("x", of: newTablet) == "1")
    }

    @Test("A split of rules that are not known stops the tablet (Rule S6)")
    func unknownRules() throws {
        let tablet = try TabletHarness()
        var order = split()
        order.clusterVersion = ClusterVersion.newest.next
        #expect(throws: KVError.unknownLogicVersion(ClusterVersion.newest.next, at: LogIndex(1))) {
            try tablet.apply(payload: order.encoded(), kind: .split)
        }
        #expect(tablet.state.generation == .first)
    }

    @Test("A split survives its encoding, and no part of it is one")
    func codec() throws {
        let bytes = split().encoded()
        #expect(try TabletSplit(payload: bytes) == split())
        for count in bytes.indices {
            #expect(throws: DecodingError.self) { try TabletSplit(payload: Array(bytes[..<count])) }
        }
        #expect(throws: DecodingError.self) { try TabletSplit(payload: bytes + [0]) }
        let empty = TabletSplit(
            tablet: TabletID(2), generation: .first, configuration: .first, at: "m",
            newTablet: TabletID(2), members: SplitTests.members)
        #expect(throws: DecodingError.self) { try TabletSplit(payload: empty.encoded()) }
        for members in [
            [], SplitTests.members.reversed(), [SplitTests.members[0]] + SplitTests.members,
        ] {
            var order = split()
            order.members = Array(members)
            #expect(throws: DecodingError.self) { try TabletSplit(payload: order.encoded()) }
        }
    }

    @Test("A flush record of the first format is a tablet that was never split")
    func firstFormat() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("a", "1"))
        var state = FlushedState(tablet.state, configuration: "members")
        state.extent = nil
        #expect(try FlushedState(state.encoded()).extent == nil)
        let record = FlushRecord(index: LogIndex(1), term: Term(1), payload: state.encoded())
        tablet.store.freezeMemtable(flush: record)
        try tablet.runJobs()
        let bounds = KeyInterval(lower: "", upper: "k")
        let opened = try StateMachine(
            store: tablet.store, tablet: TabletHarness.tablet, bounds: bounds,
            generation: Generation(5))
        #expect(opened.bounds == bounds && opened.generation == Generation(5))
        #expect(try value("a", of: opened) == "1")
    }
}
