package import TenonCore

/// The error of a failed call. Programs receive it as a `TenonError`.
package struct CallError: Error, Hashable, Sendable {
    /// The cause of an error. `TenonError.Kind` describes each cause and its remedy.
    package enum Kind: Sendable {
        case unavailable, overloaded, conflict, invalid, tooLarge, diskFull, historyGone, denied
        case quotaExceeded, sessionExpired, cancelled, moved
    }

    /// Whether a failed write may have taken effect.
    package enum Outcome: Sendable {
        case notApplied, unknown
    }

    /// The cause.
    package let kind: Kind
    /// Whether the failed write may have taken effect.
    package internal(set) var outcome: Outcome
    /// An explanation for people.
    package let message: String
    /// For ``Kind/overloaded``: the pause before the next attempt.
    package let retryAfter: TimeSpan?
    /// For ``Kind/historyGone``: whether another cluster has replaced the history.
    package internal(set) var isHistoryReplaced = false

    init(_ kind: Kind, _ outcome: Outcome, _ message: String, retryAfter: TimeSpan? = nil) {
        self.kind = kind
        self.outcome = outcome
        self.message = message
        self.retryAfter = retryAfter
    }
}
