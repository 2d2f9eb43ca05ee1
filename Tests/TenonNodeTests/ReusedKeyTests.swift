import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// Idempotency keys that are used for two different writes (Rule S3).
struct ReusedKeyTests {
    /// The sender of one write. All senders with the same time have the same key.
    private struct Sender {
        let stage: MergeStage
        let time: Timestamp
        /// The digest of the write; nil for the form from before logic version 6.
        let digest: UInt64?

        func request(_ operation: Operation) -> RequestBody {
            let sequence = digest.map { WriteFingerprint(digest: $0 << 32).firstSequence }
            let session = Session(
                client: ClientID(high: 7, low: time.rawValue),
                sequence: sequence ?? SequenceNumber(1), firstIssue: time,
                lowWaterMark: WriteFingerprint.mark)
            return .write(command: Bytes(Command(operation: operation, session: session).encoded()))
        }

        func pay(to key: Bytes) -> Outcome? {
            stage.outcome(of: request(.transaction(payment(to: key))))
        }

        /// Sends all prepares of a payment, and returns their outcomes.
        func pay(to first: Bytes, and second: Bytes) throws -> [Outcome?] {
            try TransactionRun(payment(to: first, second), age: time) { key in
                stage.tablets.last { $0.lower <= key }.map {
                    Participant(tablet: $0.id, generation: $0.generation)
                }
            }.prepares.map { stage.outcome(of: request(.step(.prepare($0.prepare)))) }
        }

        private func payment(to keys: Bytes...) -> Transaction {
            Transaction(conditions: [], then: keys.map { .add(Addition(key: $0, amount: 1)) })
        }
    }

    private let otherWrite = Outcome.refused(reason: WriteFingerprint.Conflict.otherWrite.rawValue)
    private let otherForm = Outcome.refused(reason: WriteFingerprint.Conflict.otherForm.rawValue)

    private func senders(on stage: MergeStage, _ first: UInt64? = 1, _ second: UInt64? = 2) throws
        -> (Sender, Sender)
    {
        let time = try stage.put("time", "")
        return (
            Sender(stage: stage, time: time, digest: first),
            Sender(stage: stage, time: time, digest: second)
        )
    }

    @Test func `another write is refused after a split, a restart and a merge`() throws {
        let stage = try MergeStage()
        let (first, second) = try senders(on: stage)
        let outcome = first.pay(to: "z")
        let events: [() throws -> Void] = [
            {}, { try stage.split() }, { stage.restartAfterFlush() }, { try stage.merge() },
        ]
        for event in events {
            try event()
            let others = [second.pay(to: "a"), second.pay(to: "z")]
            try stage.check(others == [otherWrite, otherWrite], "another write is refused")
            try stage.check(first.pay(to: "z") == outcome, "the outcome stays")
        }
        #expect([stage.value(of: "a"), stage.value(of: "z")] == [nil, "1"])
    }

    @Test func `writes to two tablets both run, and keep their outcomes after a merge`() throws {
        let stage = try MergeStage()
        try stage.split()
        let (first, second) = try senders(on: stage)
        let outcomes = [first.pay(to: "a"), second.pay(to: "z")]
        try stage.merge()
        #expect([first.pay(to: "a"), second.pay(to: "z")] == outcomes)
        #expect(Sender(stage: stage, time: first.time, digest: 3).pay(to: "b") == otherWrite)
        #expect([stage.value(of: "a"), stage.value(of: "z")] == ["1", "1"])
    }

    @Test func `a transaction that shares one tablet with the first changes no tablet`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let (first, second) = try senders(on: stage)
        let votes = try first.pay(to: "a", and: "n")
        for _ in 0..<2 { #expect(try second.pay(to: "o", and: "z").first == otherWrite) }
        #expect(try first.pay(to: "a", and: "n") == votes)
        let values = (["a", "n", "o", "z"] as [Bytes]).map { stage.value(of: $0) }
        #expect(values == ["1", "1", nil, nil])
    }

    @Test func `a write runs in only one form`() throws {
        let stage = try MergeStage()
        // A migrated cluster has sessions without a fingerprint.
        let (old, new) = try senders(on: stage, nil, 1)
        let outcome = old.pay(to: "a")
        stage.restartAfterFlush()
        #expect([new.pay(to: "a"), old.pay(to: "a")] == [otherForm, outcome])
        // The form without a fingerprint does not run a newer write again, either.
        let (informed, uninformed) = try senders(on: stage, 1, nil)
        let later = informed.pay(to: "b")
        #expect([uninformed.pay(to: "b"), informed.pay(to: "b")] == [otherForm, later])
        #expect([stage.value(of: "a"), stage.value(of: "b")] == ["1", "1"])
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.keyRunsOtherWrite, breaking: "another write is refused") {
                    try ReusedKeyTests()
                        .`another write is refused after a split, a restart and a merge`()
                }
            }
        }
    #endif
}
