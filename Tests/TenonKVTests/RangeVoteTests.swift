import TenonCore
import TenonKV
import TenonStore
import Testing

/// Range deletions in transactions over tablets (Rule S10).
@Suite struct RangeVoteTests {
    @Test func `a deleted range holds off all uses of its keys, also after a restart`() throws {
        let tablet = try TabletHarness()
        let vote = try #require(tablet.prepare(1, .deleteRange(from: "c", to: "f")).decision)
        try tablet.flush()
        try tablet.restart()
        let scan = Transaction(conditions: [], scanned: [KeyInterval(lower: "e")], then: [])
        let steps: [Operation] = [.get(key: "d"), .add(Addition(key: "d", amount: 1).shared)]
        let locked: [Operation] =
            [.put("c", "1"), .delete("e"), .deleteRange(from: "a", to: "d"), .transaction(scan)]
        for operation in locked { #expect(try tablet.apply(operation) == [.notRun(.locked)]) }
        for step in steps { #expect(try tablet.prepare(2, step) == .notRun(.locked)) }
        #expect(try tablet.apply(.put("f", "1")) != [.notRun(.locked)])
        #expect(tablet.state.lowestVote(writing: ["a", "d"]) == vote.version)
        #expect(tablet.state.closedVersion(in: KeyInterval(lower: "e")) == vote.version.previous)
        #expect(tablet.state.lowestVote(writingIn: KeyInterval(lower: "f")) == nil)
        try tablet.apply(.step(.abort(tablet.header(1).id)))
        for operation in locked { #expect(try tablet.apply(operation) != [.notRun(.locked)]) }
    }

    @Test(arguments: [false, true])
    func `a commit deletes at its version, below later deletions`(succeeded: Bool) throws {
        let tablet = try TabletHarness()
        let others = (0..<9).map { Bytes("m\($0)") }
        for key in ["a", "b", "z"] + others { try tablet.apply(.put(key, "old")) }
        let vote = try tablet.prepare(
            1, .put("a", "new"), .deleteRange(from: "a", to: "c"), .put("b", "new"),
            else: [.deleteRange(from: "x", to: nil)])
        let version = try #require(vote.decision).version
        try tablet.flush()
        try tablet.restart()
        for key in others { try tablet.apply(.deleteRange(from: key, to: key.successor)) }
        try tablet.commit(1, vote, succeeded: succeeded)
        func values(at version: Timestamp) throws -> [Bytes?] {
            try (["a", "b", "z"] as [Bytes]).map { try tablet.value($0, at: version) }
        }
        let expected: [Bytes?] = succeeded ? [nil, "new", "old"] : ["old", "old", nil]
        for isFlushed in [false, true] {
            if isFlushed { try tablet.flush() }
            #expect(try values(at: version) == expected)
            #expect(try values(at: version.previous) == ["old", "old", "old"])
            for key in others {
                #expect(try [tablet.value(key, at: version), tablet.value(key)] == ["old", nil])
            }
        }
    }

    @Test func `a value in a deleted range does not expire before the end`() throws {
        let tablet = try TabletHarness()
        let put = Operation.putExpiring(key: "d", value: "1", lifetime: .seconds(1))
        try tablet.apply(.transaction(Transaction(conditions: [], then: [put])))
        try tablet.prepare(1, .deleteRange(from: "c", to: "f"))
        tablet.wallMilliseconds += 2_000
        func dueCount() throws -> Int? {
            let read = try tablet.state.dueExpiries(at: tablet.nextVersion, blocks: PinnedBlocks())
            guard case .ready(let due) = read else { return nil }
            return due.count
        }
        #expect(try dueCount() == 0)
        try tablet.apply(.step(.abort(tablet.header(1).id)))
        #expect(try dueCount() == 1)
    }

    @Test func `a prepare with a range counts as a delete`() throws {
        let part = Transaction(conditions: [], then: [], else: [.deleteRange(from: "a", to: nil)])
        let prepare = Prepare(
            age: Timestamp(1), participants: TabletHarness.participants, part: part, places: [0])
        let command = Command(
            operation: .step(.prepare(prepare)), session: try TabletHarness().header(1).session)
        let checked = try StateMachine.validate(Bytes(command.encoded()), bounds: .everything)
        #expect(checked.deletesRange)
        #expect(command.operation.mayDelete)
    }
}
