import TenonCore
import TenonSimulator
import TenonStore
import TenonTestTraits
import Testing

@testable import TenonKV

/// The largest commands that a client may send are taken, applied, flushed and read back.
@Suite("Bounds", .needs(.optimisedEngine))
struct BoundTests {
    private static func bytes(_ count: Int, _ byte: UInt8 = 0x61) -> Bytes {
        Bytes([UInt8](repeating: byte, count: count))
    }

    private static let longestKey = bytes(Limits.keyBytesMax, 0xFF)
    private static let largestValue = bytes(Limits.valueBytesMax)

    private static let operations: [Operation] = [
        .put(longestKey, largestValue),
        .put(longestKey, largestValue, if: .value(largestValue)),
        .delete(longestKey, if: .value(largestValue)),
        .deleteRange(from: longestKey, to: nil), .deleteRange(from: "", to: longestKey),
        .put("", largestValue),
        .transaction(
            Transaction(
                conditions: [], then: [.put(longestKey, largestValue), .get(key: longestKey)])),
        .transaction(
            Transaction(
                conditions: [KeyCondition(key: longestKey, condition: .value(largestValue))],
                then: [.get(key: longestKey)])),
        .transaction(
            Transaction(
                conditions: [],
                then: (0..<Limits.transactionOperationsMax).map { .put(Bytes("\($0)"), "v") })),
    ]

    @Test("The largest commands are taken, applied, flushed and found after a restart")
    func largestCommands() throws {
        let tablet = try TabletHarness()
        var outcomes: [Outcome] = []
        let issue = tablet.nextVersion
        var commands: [Command] = []
        for (place, operation) in Self.operations.enumerated() {
            let command = Command(
                operation: operation, session: .of(UInt64(place), firstIssue: issue),
                taggedFields: Self.bytes(Command.taggedFieldsBytesMax))
            _ = try StateMachine.validate(Bytes(command.encoded()), bounds: .everything)
            outcomes += try tablet.apply([command])
            commands.append(command)
            try tablet.flush()
        }
        #expect(tablet.state.stopped == nil)
        let digest = try tablet.contentDigest()
        try tablet.restart()
        #expect(try tablet.contentDigest() == digest)
        // Their outcomes, some with a value of 4 MiB, were flushed with them.
        for (command, outcome) in zip(commands, outcomes) {
            #expect(try tablet.apply([command]) == [outcome])
        }
    }

    @Test("A transaction's answer keeps its bound, however many of its operations return a value")
    func transactionAnswer() throws {
        let tablet = try TabletHarness()
        let count = Limits.transactionOperationsMax
        let room = tablet.configuration.answerBytesMax / count
        for (size, isTaken) in [(room, true), (room + 1, false)] {
            try tablet.apply(.put("a", Self.bytes(size)))
            let lists: [[Operation]] = [
                (0..<count).map { _ in .get(key: "a") },
                (0..<count).map { _ in .put("a", "b", if: .absent) },
                (0..<count).map { _ in .delete("a", if: .value("b")) },
            ]
            for list in lists {
                let transaction = Transaction(conditions: [], then: list)
                let outcome = try #require(try tablet.apply(.transaction(transaction)).first)
                if case .transaction = outcome {
                    #expect(isTaken)
                } else {
                    #expect(!isTaken)
                }
                #expect(outcome.encoded().count <= Limits.frameBytesMax - (1 << 20))
            }
        }
    }

    @Test("The answers of one entry keep their bound together")
    func entryAnswers() throws {
        var configuration = StateMachine.Configuration()
        configuration.entryAnswerBytesMax = 1 << 20
        let tablet = try TabletHarness(configuration: configuration)
        try tablet.apply(.put("a", Self.bytes(100 << 10)))
        let failing = (0..<40).map { _ in Command(operation: .put("a", "b", if: .absent)) }
        let outcomes = try tablet.apply(failing)
        let answered = outcomes.filter { if case .conditionFailed = $0 { true } else { false } }
        #expect(answered.count == 10)
        #expect(outcomes.count == 40)
        #expect(outcomes.reduce(0) { $0 + $1.encoded().count } < (1 << 20) + 40 * 200)
    }

    @Test("A page of a scan and a getMany keep their bounds")
    func reads() throws {
        let tablet = try TabletHarness()
        let size = 1 << 20
        for number in 0..<12 { try tablet.apply(.put(Bytes("\(10 + number)"), Self.bytes(size))) }
        let page = try tablet.scan(TabletScan(.everything)).get()
        #expect(page.items.count == Limits.scanBytesMax / size - 1)
        let keys = (0..<Limits.getManyKeysMax).map { Bytes("\(10 + $0 % 12)") }
        let bound = tablet.configuration.answerBytesMax
        for _ in 0..<2 {
            #expect(try tablet.getMany(keys).get().values.count == bound / size)
            try tablet.flush()
        }
        try tablet.apply(.put(Self.longestKey, Self.largestValue))
        let last = try tablet.scan(TabletScan(KeyInterval(lower: "9"))).get()
        #expect(last.items.map(\.key) == [Self.longestKey])
    }

    @Test("No entry with wrong numbers traps: it stops the tablet and says so")
    func wrongNumbers() throws {
        for base in [Limits.numberBound, .max - 1, .max] {
            let tablet = try TabletHarness()
            var builder = CommandBatchBuilder()
            for key in ["a", "b", "c"] {
                builder.append(Bytes(Command(operation: .put(Bytes(key), "1")).encoded()))
            }
            let payload = builder.finish(base: Timestamp(base))
            #expect(throws: KVError.self) { try tablet.apply(payload: payload) }
            #expect(tablet.state.stopped != nil)
        }
    }
}

/// A snapshot brings records that another node wrote.
@Suite("State from elsewhere", .needs(.optimisedEngine))
struct ForeignStateTests {
    /// A tablet with sessions, split once, as its flush recorded it.
    private func flushed() throws -> TabletHarness {
        let tablet = try TabletHarness()
        let session = Session.of(1, firstIssue: tablet.nextVersion)
        try tablet.apply([Command(operation: .put("a", "1"), session: session)])
        let split = TabletSplit(
            tablet: TabletHarness.tablet, generation: .first, configuration: .first, at: "m",
            newTablet: TabletID(3), members: [Member(replica: ReplicaID(1), node: NodeID(1))])
        try tablet.apply(payload: split.encoded(), kind: .split)
        try tablet.flush()
        return tablet
    }

    @Test("A flush record with extreme numbers is refused, or is one that the tablet goes on from")
    func extremeNumbers() throws {
        let payload = try #require(try flushed().store.flushed).payload.array
        var opened = 0
        for offset in payload.indices.dropLast(8) {
            for byte: UInt8 in [0xFF, 0x7F, 0x3F] {
                var changed = payload
                for place in offset..<offset + 7 { changed[place] = 0xFF }
                changed[offset + 7] = byte
                guard (try? FlushedState(Bytes(changed))) != nil else { continue }
                let tablet = try flushed()
                let record = FlushRecord(
                    index: tablet.state.appliedIndex, term: Term(1), payload: Bytes(changed))
                tablet.store.freezeMemtable(flush: record)
                try tablet.runJobs()
                guard
                    let state = try? StateMachine(
                        store: tablet.store, tablet: TabletHarness.tablet, bounds: .everything)
                else { continue }
                opened += 1
                var builder = CommandBatchBuilder()
                builder.append(Bytes(Command(operation: .put("a", "2")).encoded()))
                let entry = Entry(
                    index: state.appliedIndex.next, term: Term(1), kind: .commands,
                    payload: builder.finish(base: state.lastVersion.next))
                _ = try? TabletHarness.apply(entry, to: state)
            }
        }
        #expect(opened > 0)
    }

    @Test("Tables that are newer than their flush record are refused")
    func newerTables() throws {
        let tablet = try flushed()
        var state = FlushedState(tablet.state, configuration: "members")
        state.lastVersion = Timestamp(1)
        let record = FlushRecord(
            index: tablet.state.appliedIndex, term: Term(1), payload: state.encoded())
        tablet.store.freezeMemtable(flush: record)
        try tablet.runJobs()
        #expect(throws: KVError.self) {
            try StateMachine(store: tablet.store, tablet: TabletHarness.tablet, bounds: .everything)
        }
    }
}
