import TenonCore
import TenonKV
import Testing

extension TabletHarness {
    static let participants = [2, 3].map { Participant(tablet: TabletID($0), generation: .first) }

    /// The header of the transaction with this sequence number.
    func header(_ sequence: UInt64, mark: UInt64 = 0) -> TransactionHeader {
        TransactionHeader(
            session(sequence, mark: mark), age: Timestamp(1),
            participants: Participants(Self.participants))
    }

    private func session(_ sequence: UInt64, mark: UInt64) -> Session {
        .of(sequence, firstIssue: Timestamp(WallTime(milliseconds: 1_000_000)), answeredBelow: mark)
    }

    @discardableResult
    func prepare(
        _ sequence: UInt64, mark: UInt64 = 0, if conditions: [KeyCondition] = [],
        _ then: Operation..., else otherwise: [Operation] = []
    ) throws -> Outcome {
        let prepare = Prepare(
            age: Timestamp(1), participants: Self.participants,
            part: Transaction(conditions: conditions, then: then, else: otherwise),
            places: (0..<then.count + otherwise.count).map(UInt16.init))
        return try apply([
            Command(operation: .step(.prepare(prepare)), session: session(sequence, mark: mark))
        ])[0]
    }

    /// Commits a transaction at the version of its vote.
    func commit(_ sequence: UInt64, _ vote: Outcome, succeeded: Bool = true) throws {
        let decision = Decision(version: try #require(vote.decision).version, succeeded: succeeded)
        try apply(.step(.commit(header(sequence).id, decision)))
    }
}

extension Outcome {
    var decision: Decision? { if case .voted(let vote) = self { vote.decision } else { nil } }
}

/// One tablet's part in transactions over tablets (Rule S10).
@Suite struct VoteTests {
    @Test func `a commit writes at the decided version, below later writes of other keys`() throws {
        let tablet = try TabletHarness()
        let vote = try tablet.prepare(1, .put("a", "1"))
        let version = try #require(vote.decision).version
        try tablet.apply(.put("b", "2"))
        try tablet.flush()
        #expect(try tablet.value("a") == nil)
        #expect(tablet.state.closedVersion(in: .everything) == version.previous)
        try tablet.commit(1, vote)
        #expect(try tablet.get("a").get().value == StoredValue(bytes: "1", version: version))
        #expect(try tablet.value("a", at: version.previous) == nil)
    }

    @Test func `each list of a vote may answer as much as a transaction on one tablet`() throws {
        var configuration = StateMachine.Configuration()
        configuration.answerBytesMax = 100
        let tablet = try TabletHarness(configuration: configuration)
        try tablet.apply(.put("a", Bytes([UInt8](repeating: 1, count: 60))))
        let get = Operation.get(key: "a")
        #expect(try tablet.prepare(1, get, else: [get]).decision != nil)
        let refusal = Outcome.refused(reason: "the transaction's answers are over 100 B")
        #expect(try tablet.prepare(2, get, get) == refusal)
        #expect(try tablet.prepare(3, get, else: [get, get]) == refusal)
    }

    @Test func `locks hold off writers, and a written key also holds off readers`() throws {
        let tablet = try TabletHarness()
        try tablet.prepare(1, if: [KeyCondition(key: "r", condition: .absent)], .put("w", "1"))
        func read(_ key: Bytes) -> Operation {
            .transaction(Transaction(conditions: [], then: [.get(key: key)]))
        }
        let locked = [
            .put("r", "1"), .put("w", "1"), .delete("r"), .deleteRange(from: "a", to: "s"),
            read("w"),
        ]
        for operation in locked { #expect(try tablet.apply(operation) == [.notRun(.locked)]) }
        #expect(try tablet.prepare(2, .put("r", "1")) == .notRun(.locked))
        #expect(try tablet.apply(read("r")) != [.notRun(.locked)])
        try tablet.apply(.step(.abort(tablet.header(1).id)))
        #expect(try tablet.prepare(2, .put("r", "1")).decision != nil)
        #expect(try tablet.value("w") == nil)
    }

    @Test func `a failed condition of another tablet runs the other list here`() throws {
        let tablet = try TabletHarness()
        let vote = try tablet.prepare(1, .put("a", "then"), else: [.put("a", "else")])
        #expect(vote.decision?.succeeded == true)
        try tablet.commit(1, vote, succeeded: false)
        #expect(try tablet.value("a") == "else")
    }

    @Test func `a prepare that is repeated gets the first vote, and takes no second lock`() throws {
        let tablet = try TabletHarness()
        let vote = try tablet.prepare(1, .put("a", "1"))
        #expect(try tablet.prepare(1, .put("a", "1")) == vote)
        try tablet.commit(1, vote)
        try tablet.apply(.step(.forget(tablet.header(1).id)))
        #expect(try tablet.prepare(1, .put("a", "1")) == vote)
        #expect(tablet.state.transactionCounts == (0, 0))
    }

    @Test func `if refuse and prepare cross, the first in the log counts`() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.step(.refuse(tablet.header(1))))
        #expect(tablet.state.events == [.declined(tablet.header(1))])
        #expect(try tablet.prepare(1, .put("a", "1")) == .declined)
        let vote = try tablet.prepare(2, .put("a", "1"))
        try tablet.apply(.step(.refuse(tablet.header(2))))
        #expect(tablet.state.events.isEmpty)
        #expect(try tablet.prepare(2, .put("a", "1")) == vote)
    }

    @Test func `a prepare that comes after its session has gone never runs`() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.step(.refuse(tablet.header(1))))
        try tablet.prepare(2, mark: 2, .put("b", "1"))
        #expect(try tablet.prepare(1, .put("a", "1")) == .duplicate)
        tablet.wallMilliseconds += 3_600_000
        #expect(try tablet.prepare(1, .put("a", "1")) == .sessionExpired)
        // An open transaction outlasts its session.
        try tablet.apply(.step(.refuse(tablet.header(2))))
        #expect(tablet.state.events.isEmpty && tablet.state.transactionCounts == (1, 0))
    }

    @Test(arguments: [false, true])
    func `a transaction that outlasts its session gets no second vote`(isCommitted: Bool) throws {
        let tablet = try TabletHarness()
        let vote = try tablet.prepare(1, .put("a", "1"))
        if isCommitted { try tablet.commit(1, vote) }
        tablet.wallMilliseconds += 3_600_000
        #expect(try tablet.prepare(1, .put("a", "1")) == .sessionExpired)
        let prepare = Prepare(
            age: Timestamp(1), participants: TabletHarness.participants,
            part: Transaction(conditions: [], then: [.put("b", "2")]), places: [0])
        let again = Command(
            operation: .step(.prepare(prepare)), session: .of(1, firstIssue: tablet.nextVersion))
        #expect(try tablet.apply([again]) == [.notRun(.locked)])
        #expect(tablet.state.transactionCounts == (isCommitted ? (0, 1) : (1, 0)))
    }

    @Test func `open transactions and commits survive a flush and a restart`() throws {
        let tablet = try TabletHarness()
        let open = try tablet.prepare(1, .putExpiring(key: "a", value: "1", lifetime: .seconds(1)))
        try tablet.commit(2, tablet.prepare(2, .delete("b")))
        let before = tablet.state.standingEvents
        try tablet.flush()
        try tablet.restart()
        #expect(tablet.state.standingEvents == before && before.count == 2)
        #expect(try tablet.apply(.put("a", "2")) == [.notRun(.locked)])
        try tablet.commit(1, open)
        for sequence: UInt64 in 1...2 {
            try tablet.apply(.step(.forget(tablet.header(sequence).id)))
        }
        try tablet.flush()
        try tablet.restart()
        #expect(tablet.state.standingEvents.isEmpty && tablet.state.nextExpiry != nil)
        #expect(try tablet.value("a") == "1")
    }

    @Test(arguments: [("5", -6, nil), ("5", -5, "0"), ("x", 1, nil), ("\(Int64.max)", 1, nil)])
    func `an addition that fails counts as a failed condition`(
        old: String, amount: Int64, new: String?
    ) throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("a", Bytes(old)))
        let addition = Addition(key: "a", amount: amount, lowest: 0)
        try tablet.apply(
            .transaction(Transaction(conditions: [], then: [.put("b", "paid"), .add(addition)])))
        #expect(try tablet.value("a") == Bytes(new ?? old))
        #expect(try tablet.value("b") == (new == nil ? nil : "paid"))
    }

    @Test func `each new command decodes to itself, and no part of it does`() throws {
        let header = try TabletHarness().header(1)
        let part = Transaction(
            conditions: [], then: [.add(Addition(key: "a", amount: -1))],
            else: [.putExpiring(key: "a", value: "1", lifetime: .seconds(1))])
        let prepare = Prepare(
            age: .zero, participants: Array(header.participants), part: part, places: [3, 9])
        let expiry = Expiry(due: .zero, recordedAt: .zero, place: 1, key: "a", version: .zero)
        let steps: [CommitStep] = [
            .prepare(prepare), .commit(header.id, Decision(version: Timestamp(7), succeeded: true)),
            .abort(header.id), .refuse(header), .forget(header.id),
        ]
        for operation in steps.map(Operation.step) + [.expire([expiry])] {
            let bytes = Command(operation: operation).encoded()
            var reader = ByteReader(bytes)
            #expect(try Command(from: &reader).operation == operation)
            for length in 0..<bytes.count {
                var cut = ByteReader(bytes, in: 0..<length)
                #expect(throws: DecodingError.self) { try Command(from: &cut) }
            }
        }
    }
}
