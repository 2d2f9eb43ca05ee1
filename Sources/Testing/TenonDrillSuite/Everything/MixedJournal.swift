import TenonClient
import TenonCore

/// Something that each round of the drill `everything` must complete at least once.
enum MixedActivity: String, CaseIterable, Sendable {
    case transfer, get, scan, reversedScan, scanAtVersion, pausedScan, rangeDeletion
    case rangeTransaction, lifetime, expiry, lock, unknownOutcome, watch, resumedWatch, restore
    case kill, pause, split, merge, keyRotation, replacement
}

/// Collects the history of a round from all its tasks.
final class MixedJournal: Sendable {
    /// The errors that a fault or a slow machine can cause. Any other error is a wrong answer.
    private static let passing: Set<TenonError.Kind> = [
        .unavailable, .overloaded, .conflict, .lockLost, .sessionExpired, .cancelled,
    ]

    private struct State {
        var history = MixedHistory()
        var tick = 0
        var counts: [MixedActivity: Int] = [:]
        var lastError = "none"
        var wrongError: String?
    }

    private let state = Locked(State())

    var history: MixedHistory { state.withLock { $0.history } }
    /// The number of completions of each activity.
    var counts: [MixedActivity: Int] { state.withLock { $0.counts } }
    /// The newest error of any call, which can explain a wait that does not end.
    var lastError: String { state.withLock { $0.lastError } }
    /// The first error that no fault explains.
    var wrongError: String? { state.withLock { $0.wrongError } }

    /// Returns a number above all earlier results.
    func nextTick() -> Int {
        state.withLock {
            $0.tick += 1
            return $0.tick
        }
    }

    func record(_ change: @Sendable (inout MixedHistory) -> Void) {
        state.withLock { change(&$0.history) }
    }

    func count(_ activity: MixedActivity) {
        state.withLock { $0.counts[activity, default: 0] += 1 }
    }

    /// Notes the error of a call.
    func note(_ error: any Error, of work: String) {
        let kind = error is CancellationError ? .cancelled : (error as? TenonError)?.kind
        let isWrong = !(kind.map(MixedJournal.passing.contains) ?? false)
        state.withLock {
            $0.lastError = "\(work): \(error)"
            if isWrong, $0.wrongError == nil { $0.wrongError = $0.lastError }
        }
    }
}
