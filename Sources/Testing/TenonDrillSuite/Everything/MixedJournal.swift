import TenonClient
import TenonCore

/// Something that each round of the drill `everything` must complete at least once.
enum MixedActivity: String, CaseIterable, Sendable {
    case transfer, get, scan, reversedScan, scanAtVersion, pausedScan, rangeDeletion
    case rangeTransaction, lifetime, expiry, lock, unknownOutcome, watch, resumedWatch, restore
    case kill, pause, split, merge, keyRotation, replacement
}

/// The journal of a round. Its first problem is the first error that no fault explains.
typealias MixedJournal = DrillJournal<MixedHistory>

extension MixedJournal {
    /// The number of completions of each activity.
    var counts: [MixedActivity: Int] { record { $0.counts } }
    var wrongError: String? { tally.problems.first }

    /// Returns a number above all earlier results.
    func nextTick() -> Int {
        record {
            $0.lastTick += 1
            return $0.lastTick
        }
    }

    func count(_ activity: MixedActivity) { record { $0.counts[activity, default: 0] += 1 } }

    /// Notes the error of a call.
    func note(_ error: any Error, of work: String) {
        note("\(work): \(error)", isOutcomeUnknown: (error as? TenonError)?.outcome == .unknown)
        // A fault or a slow machine can cause these errors. Any other error is a wrong answer.
        let passing: [TenonError.Kind?] = [
            .unavailable, .overloaded, .conflict, .lockLost, .sessionExpired, .cancelled,
        ]
        let kind = error is CancellationError ? .cancelled : (error as? TenonError)?.kind
        check(passing.contains(kind), "\(work): \(error)")
    }
}
