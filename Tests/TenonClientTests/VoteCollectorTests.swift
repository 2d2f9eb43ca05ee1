import TenonCore
import TenonWire
import Testing

@testable import TenonClient

/// The results of the prepares of an attempt over tablets 1 to 3 (Rule S10).
struct VoteCollectorTests {
    private let participants = (1...3).map { Participant(tablet: TabletID($0), generation: .first) }

    private func answer(_ outcome: Outcome) -> CallResult {
        .success(.outcome(outcome, at: ReadPoint(tablet: TabletID(1), version: .zero)))
    }

    private func yes(_ place: Int) -> CallResult {
        let vote = Vote(
            tablet: participants[place].tablet, among: Participants(participants),
            Decision(version: Timestamp(5), succeeded: true),
            results: [Vote.Result(place: UInt16(place), result: .value(nil))])
        return answer(.voted(vote))
    }

    /// Returns the actions of the collector after each result.
    private func actions(after results: CallResult...) throws -> [String] {
        let transaction = Transaction(conditions: [], then: (0..<3).map { .get(key: [$0]) })
        let run = try TransactionRun(transaction, age: .zero) { participants[Int($0[0])] }
        let log = Locked("")
        let collector = VoteCollector(run) {
            log.withLock { $0 += "cancel" }
        } finish: { end in
            let text =
                switch end {
                case .success(.committed): "committed"
                case .success(let ending): "\(ending)"
                case .failure(let error): error.message
                }
            log.withLock { $0 += text }
        }
        return zip(participants, results).map { participant, result in
            Waiter(collector, voter: participant.tablet).resume(result)
            return log.withLock { exchange(&$0, with: "") }
        }
    }

    @Test func `the first decisive result counts, and the last result ends the wait`() throws {
        let silent = CallResult.failure(TenonError(.unavailable, .unknown, "silent"))
        let refused = CallResult.failure(TenonError(.overloaded, .notApplied, "refused"))
        #expect(try actions(after: yes(0), yes(1), yes(2)) == ["", "", "committed"])
        #expect(try actions(after: answer(.declined), refused, silent) == ["cancel", "", "lost"])
        #expect(try actions(after: yes(0), refused, silent) == ["", "cancel", "refused"])
        #expect(try actions(after: silent, yes(1), yes(2)) == ["", "", "silent"])
        #expect(try actions(after: silent, yes(1), answer(.declined)) == ["", "", "lost"])
    }
}
