import TenonClient
import TenonCore

/// The record of any load: its history, the outcomes of its calls, and the problems that its checks
/// have found. All tasks of the load share a lock, and hold it only for an append.
///
/// The type of the history is the input of the drill's checker.
package final class DrillJournal<History: Sendable>: Sendable {
    private let entries: Locked<History>
    private let sums = Locked(CallTally())

    package init(_ history: History) { entries = Locked(history) }

    /// A copy of the history so far.
    package var history: History { entries.withLock { $0 } }
    /// The outcomes and the problems so far.
    package var tally: CallTally { sums.withLock { $0 } }

    /// Changes the history, or reads a part of it.
    package func record<Value: Sendable>(_ change: @Sendable (inout History) -> Value) -> Value {
        entries.withLock { change(&$0) }
    }

    /// Makes a call, and counts its outcome. Throws all errors but `TenonError`, which a fault can
    /// cause.
    package func attempt(_ call: () async throws -> Void) async throws {
        do {
            try await call()
            sums.withLock { $0.done += 1 }
        } catch let error as TenonError {
            note("\(error)", isOutcomeUnknown: error.outcome == .unknown)
        }
    }

    /// Counts a failed call.
    package func note(_ error: String, isOutcomeUnknown: Bool) {
        sums.withLock { sums in
            if isOutcomeUnknown { sums.unknown += 1 } else { sums.refused += 1 }
            sums.lastError = error
        }
    }

    /// Counts a check, and records `problem` if the check has failed.
    package func check(_ isRight: Bool, _ problem: @autoclosure () -> String) {
        sums.withLock { sums in
            sums.checked += 1
            if !isRight, sums.problems.count < CallTally.problemsMax {
                sums.problems.append(problem())
            }
        }
    }
}

/// The counts of a ``DrillJournal``.
package struct CallTally: Sendable {
    /// The largest number of recorded problems. Further problems would tell nothing new.
    fileprivate static let problemsMax = 20

    /// Calls without an error.
    package var done = 0
    /// Calls that failed without any effect.
    package var refused = 0
    /// Calls with an unknown outcome.
    package var unknown = 0
    /// The newest error of any call, which can explain a wait that does not end.
    package var lastError: String?
    /// Checked sums and values.
    package var checked = 0
    package var problems: [String] = []
}
