import TenonCore
import TenonKV
import TenonStore
import Testing

/// Keys that a tablet completes with the version of their commit (Rule S15).
@Suite struct AppendTests {
    private let first = AppendedKey(prefix: "log/", tieBreaker: 1)
    private let second = AppendedKey(prefix: "log/", tieBreaker: 256)

    private func transaction(_ steps: Operation...) -> Operation {
        .transaction(Transaction(conditions: [], then: steps))
    }

    private func scan(_ range: KeyInterval) -> Operation {
        .transaction(Transaction(conditions: [], scanned: [range], then: []))
    }

    @Test func `keys have the order of versions, then of tie-breakers`() {
        let keys = [(first, 255), (second, 255), (first, 256)].map {
            $0.completed(at: Timestamp($1))
        }
        #expect(keys == keys.sorted() && keys.allSatisfy(first.sequence.contains))
        #expect(keys[0] == Bytes(Array("log/3".utf8) + [0, 0, 0, 0, 0, 0, 0, 255, 0, 0, 0, 1]))
        #expect(AppendedKey(completedAs: keys[1]) == second)
        #expect(AppendedKey(completedAs: "order/3000000000000") == nil)
    }

    @Test func `no text lies between the keys of a sequence and its template`() {
        #expect(first.sequence.contains(first.template))
        #expect(!first.sequence.contains("log/3 ") && first.template < "log/3 ")
    }

    @Test func `open appends do not wait for each other, and take the version of the commit`()
        throws
    {
        let tablet = try TabletHarness()
        let early = try #require(tablet.prepare(1, .append(first, value: "a")).decision)
        let late = try tablet.prepare(2, .append(second, value: "b"))
        try tablet.flush()
        try tablet.restart()
        try tablet.commit(2, late)
        #expect(tablet.state.closedVersion(in: first.sequence) == early.version.previous)
        let decision = Decision(version: tablet.nextVersion.previous, succeeded: true)
        try tablet.apply(.step(.commit(tablet.header(1).id, decision)))
        let version = try #require(late.decision).version
        #expect(try tablet.value(second.completed(at: version)) == "b")
        #expect(try tablet.value(first.completed(at: decision.version)) == "a")
        #expect(try tablet.value(first.completed(at: early.version)) == nil)
        #expect(tablet.state.lowestVote(writingIn: .everything) == nil)
    }

    @Test func `an open append holds off each use of the keys that it could get`() throws {
        let tablet = try TabletHarness()
        let vote = try #require(tablet.prepare(1, .append(first, value: "a")).decision).version
        try tablet.flush()
        try tablet.restart()
        let key = first.completed(at: vote.advanced(by: 9))
        let part = KeyInterval(lower: key, upper: key.successor)
        let locked: [Operation] = [
            .put(key, "1"), .delete(key), .deleteRange(from: part.lower, to: part.upper),
            scan(part),
            transaction(.append(first, value: "b")), transaction(.get(key: key)),
        ]
        for operation in locked { #expect(try tablet.apply(operation) == [.notRun(.locked)]) }
        #expect(
            try tablet.prepare(2, .add(Addition(key: key, amount: 1).shared)) == .notRun(.locked))
        #expect(try tablet.apply(.delete(second.completed(at: vote))) != [.notRun(.locked)])
        #expect(tablet.state.lowestVote(writing: [key]) == vote)
        #expect(tablet.state.lowestVote(writingIn: part) == vote)
        let past = KeyInterval(lower: "log/", upper: first.completed(at: vote))
        #expect(tablet.state.lowestVote(writingIn: past) == nil)
        try tablet.apply(.step(.abort(tablet.header(1).id)))
        for operation in locked { #expect(try tablet.apply(operation) != [.notRun(.locked)]) }
    }

    @Test(arguments: 0..<4)
    func `an append waits for the locks on the keys that it could get`(form: Int) throws {
        let tablet = try TabletHarness()
        let key = first.completed(at: tablet.nextVersion.advanced(by: 1))
        let steps: [Operation] = [
            .put(key, "1"), .get(key: key), .add(Addition(key: key, amount: 1).shared),
            .deleteRange(from: key, to: key.successor),
        ]
        try tablet.prepare(1, steps[form])
        let append = transaction(.append(first, value: "a"))
        #expect(try tablet.apply(append) == [.notRun(.locked)])
        try tablet.apply(.step(.abort(tablet.header(1).id)))
        #expect(try tablet.apply(append) != [.notRun(.locked)])
    }

    @Test func `an append comes after all other steps on its key`() throws {
        let tablet = try TabletHarness()
        let key = first.completed(at: tablet.nextVersion)
        try tablet.apply(
            transaction(
                .append(first, value: "a"), .append(first, value: "b"), .put(key, "c"),
                .deleteRange(from: "log/4", to: nil)))
        #expect(try tablet.value(key) == "b")
    }

    @Test func `an append needs a template`() throws {
        let session = try TabletHarness().header(1).session
        var bytes = Command(operation: transaction(.append(first, value: "")), session: session)
            .encoded()
        let checked = try StateMachine.validate(Bytes(bytes), bounds: .everything)
        #expect(checked.session == session)
        bytes[try #require(bytes.lastIndex(of: 0xFF))] = 0
        #expect(throws: CommandRefusal.malformed(.malformed("the key of an append"))) {
            try StateMachine.validate(Bytes(bytes), bounds: .everything)
        }
    }
}
