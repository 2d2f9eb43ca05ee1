import TenonChecker
import TenonClient
import TenonCore
import TenonTestTraits
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

/// The load and the journal that all drills share.
@Suite(.waits) struct DrillLoadTests {
    private let journal = DrillJournal<[Int]>([])

    private func note(_ turn: DrillLoad.Turn) { journal.record { $0.append(turn.serial) } }

    @Test func `the clients of a closed loop make each call once`() async throws {
        try await DrillLoad.closed(clients: 3, callsMax: 10) { note($0) }.run()
        #expect(journal.history.sorted() == Array(0..<10))
    }

    @Test func `an open loop starts calls while earlier calls wait, and awaits them all`()
        async throws
    {
        let answers = StopFlag()
        let load = DrillLoad.open(clients: 2, seed: 1, perSecond: { 1_000 }) { turn in
            note(turn)
            _ = try? await Polling.holds(within: .seconds(600)) { answers.isSet }
            journal.check(true, "")
        }
        try await load.run {
            defer { answers.set() }
            let hasStarted = try await Polling.holds(within: .seconds(300)) {
                journal.history.count >= 10
            }
            #expect(hasStarted)
        }
        #expect(Set(journal.history).count == journal.tally.checked)
    }

    @Test func `an error of the cluster is counted, and any other error ends the load`() async {
        let endless = DrillLoad.closed(clients: 1, pace: .pausing(.seconds(3_600))) { _ in }
        let failing = DrillLoad.closed(clients: 1) { turn in
            try await journal.attempt {
                if turn.number < 2 { throw TenonError(.unavailable, .unknown, "no leader") }
                throw DrillError("a defect")
            }
        }
        await #expect(throws: DrillError.self) { try await (endless + failing).run() }
        #expect(journal.tally.unknown == 2 && journal.tally.done == 0)
    }

    @Test(arguments: [true, false])
    func `a tablet that is not served hides no loss of another`(isLost: Bool) async {
        let history = ["a", "z"].map { (key: String) in
            HistoryOperation(
                worker: 0, sentAt: .zero, answeredAt: .zero,
                action: .put(key: Bytes(key), value: "1"), result: .ok, version: Timestamp(5))
        }
        let readBack = await PartialReadBack(of: history, borders: ["", "m"]) { keys in
            guard keys == ["z"] else { throw TenonError(.unavailable, .notApplied, "no leader") }
            return ["z": isLost ? nil : StoredValue(bytes: "1", version: Timestamp(5))]
        }
        var report = DrillReport()
        report.acknowledged = history.count
        report.check(readBack)
        #expect(report.lost == (isLost ? 1 : 0) && report.checkedWrites == 1)
        #expect(report.verdict == .failed && report.recoveryPoint == nil)
    }

    @Test func `a value that no write explains counts as lost`() {
        func put(_ value: Bytes, at version: Timestamp?) -> HistoryOperation {
            HistoryOperation(
                worker: 0, sentAt: .zero, answeredAt: .zero, action: .put(key: "k", value: value),
                result: version == nil ? .unknown : .ok, version: version)
        }
        let history = [put("acknowledged", at: Timestamp(5)), put("unknown", at: nil)]
        func isLost(_ value: Bytes, _ version: UInt64) -> Bool {
            let found = StoredValue(bytes: value, version: Timestamp(version))
            return !history.lostWrites(given: ["k": found]).isEmpty
        }
        #expect(!isLost("acknowledged", 5) && !isLost("unknown", 6))
        #expect(isLost("unknown", 4) && isLost("unknown", 5) && isLost("foreign", 6))
    }
}
