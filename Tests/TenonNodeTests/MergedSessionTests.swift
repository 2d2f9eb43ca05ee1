import TenonCore
import TenonDispatch
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

/// Writes with parts in several tablets, which are repeated after splits and merges (Rule M4).
@Suite(.needs(.optimisedEngine)) struct MergedSessionTests {
    private let transfer = Transaction(
        conditions: [],
        then: [.deleteRange(from: "b", to: "y")]
            + (["a", "n", "z"] as [Bytes]).map { .add(Addition(key: $0, amount: 1)) })

    /// Sends the transfer as a client with an idempotency key does, but at most `countMax` prepares.
    private func send(on stage: MergeStage, issuedAt time: Timestamp, countMax: Int = .max) throws
        -> TransactionRun.Ending?
    {
        var directory = Directory(nodes: [], keyspaces: [], tablets: stage.tablets)
        directory.logic = ClusterLogic(.newest)
        func outcome(_ operation: Operation) -> Outcome {
            stage.outcome(of: stage.lone(operation, issuedAt: time)) ?? .sessionExpired
        }
        var attempt = TransactionAttempt(transfer, age: time, mayBeRepeated: true)
        let tablets = try #require(TabletMap(of: .default, in: directory))
        guard case .vote(var run) = attempt.nextStep(among: tablets) else {
            return TransactionRun.ending(of: transfer, answeredBy: outcome(.transaction(transfer)))
        }
        for (voter, prepare) in run.prepares.prefix(countMax) {
            if let end = run.take(outcome(.step(.prepare(prepare))), from: voter.tablet) {
                return end
            }
        }
        return nil
    }

    /// Removes the border at `key`, or makes one.
    private func toggle(_ key: Bytes, on stage: MergeStage) throws {
        guard let source = stage.tablets.first(where: { $0.lower == key }) else {
            return try stage.split(at: key)
        }
        try stage.merge(source.id)
        try stage.wait("the source is removed") { stage.records.isEmpty }
    }

    @Test func `a transaction over three tablets keeps its outcome`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let time = try stage.put("c", "old")
        let first = try send(on: stage, issuedAt: time)
        guard case .committed = first else { throw BrokenPromise(promise: "the transfer runs") }
        try stage.put("o", "new")
        for key in ["p", "m", "x", "f", "p", "f"] as [Bytes] {
            try toggle(key, on: stage)
            if key == "x" { stage.restartAfterFlush() }
            try stage.check(send(on: stage, issuedAt: time) == first, "the outcome stays")
        }
        let values = (["a", "c", "n", "o", "z"] as [Bytes]).map { stage.value(of: $0) }
        try stage.check(values == ["1", nil, "1", "new", "1"], "the transfer runs once")
    }

    @Test func `a transaction whose third tablet has vanished without a vote is lost`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let time = try stage.put("c", "old")
        _ = try send(on: stage, issuedAt: time, countMax: 2)
        for key in ["x", "m"] as [Bytes] {
            try toggle(key, on: stage)
            try stage.check(send(on: stage, issuedAt: time) == .lost, "the attempt is lost")
        }
        try stage.check(stage.value(of: "c") == "old", "a lost attempt deletes nothing")
    }

    @Test(arguments: [false, true])
    func `each part of a range is deleted once`(isHalfDone: Bool) throws {
        let stage = try MergeStage()
        try stage.split()
        let time = try stage.put("z", "old")
        func delete(from: Bytes, to: Bytes?) -> Outcome? {
            stage.outcome(of: stage.lone(.deleteRange(from: from, to: to), issuedAt: time))
        }
        _ = delete(from: "a", to: "m")
        if !isHalfDone { _ = delete(from: "m", to: nil) }
        for key in ["b", "y"] as [Bytes] { try stage.put(key, "new") }
        try stage.merge()
        let whole = delete(from: "a", to: nil)
        guard case .written = whole else { throw BrokenPromise(promise: "the outcome is known") }
        try stage.put("x", "new")
        stage.restartAfterFlush()
        try stage.check(delete(from: "a", to: nil) == whole, "the outcome stays")
        let values = (["b", "x", "y", "z"] as [Bytes]).map { stage.value(of: $0) }
        try stage.check(
            values == ["new", "new", isHalfDone ? nil : "new", nil], "a part runs once")
    }

    #if PLANTED_FAULTS
        private func findFault() {
            unsafe plantedFault = .mergeKeepsOwnOutcome
            let ends = [
                Result { try `a transaction over three tablets keeps its outcome`() },
                Result { try `each part of a range is deleted once`(isHalfDone: false) },
            ]
            for end in ends {
                guard case .failure(let error as BrokenPromise) = end,
                    error.promise == "the outcome stays"
                else { preconditionFailure("the fault is not found: \(end)") }
            }
        }

        @Test func `the scenarios find their planted fault`() async {
            await #expect(processExitsWith: .success) { MergedSessionTests().findFault() }
        }
    #endif
}
