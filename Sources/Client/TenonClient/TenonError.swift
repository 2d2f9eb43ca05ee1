public import FoundationEssentials
public import TenonCore

/// The error of a failed call.
///
/// ``kind`` names the cause. ``outcome`` states whether a write may have happened although the call
/// failed: see <doc:UnknownOutcomes>.
public struct TenonError: Error, Hashable, Sendable {
    /// The cause of an error. Later versions can add kinds.
    public struct Kind: Hashable, Sendable, CustomStringConvertible {
        /// The name of the kind. `tenon pipe` returns this name as `error`.
        public let description: String

        /// The condition did not hold. ``TenonError/current`` is the value of the key.
        public static let conditionFailed = Kind(description: "conditionFailed")
        /// No answer came before the timeout, for example because a majority is missing.
        public static let unavailable = Kind(description: "unavailable")
        /// The client or a node is overloaded: try again after ``TenonError/retryAfter``.
        public static let overloaded = Kind(description: "overloaded")
        /// Other transactions locked or changed the keys until the timeout: try again.
        public static let conflict = Kind(description: "conflict")
        /// The holder of a lock could not renew the lock in time. Another process may have it now.
        public static let lockLost = Kind(description: "lockLost")
        /// The request is invalid. A repetition fails as well.
        public static let invalid = Kind(description: "invalid")
        /// A key, a value or a transaction is too large.
        public static let tooLarge = Kind(description: "tooLarge")
        /// The disk of the node is full. Reads and deletes still work.
        public static let diskFull = Kind(description: "diskFull")
        /// The keyspace has as much data as its quota allows. Reads and deletes still work.
        public static let quotaExceeded = Kind(description: "quotaExceeded")
        /// The tablet no longer knows whether the write happened. It will not happen later.
        public static let sessionExpired = Kind(description: "sessionExpired")
        /// The requested version is too old: its history has been deleted.
        public static let historyGone = Kind(description: "historyGone")
        /// A stored value is not of the type that the caller asked for.
        public static let malformedValue = Kind(description: "malformedValue")
        /// Another record of a table has this ID, or this value of a unique index.
        public static let notUnique = Kind(description: "notUnique")
        /// Another request has already run under the key of a transaction that runs once.
        public static let keyReused = Kind(description: "keyReused")
        /// The client lacks a valid certificate, or the right for this request.
        public static let denied = Kind(description: "denied")
        /// The calling task was cancelled.
        public static let cancelled = Kind(description: "cancelled")
        /// The tablet's key range has changed since a call was clipped to this range. ``Keyspace``
        /// handles this error: it clips the call to the current tablets and sends it again.
        static let moved = Kind(description: "moved")
    }

    /// Whether a failed write may have taken effect.
    public enum Outcome: String, Hashable, Sendable {
        /// The write did not happen, and will not happen later. Failed reads have this outcome,
        /// too.
        case notApplied
        /// The write may have happened, or may happen later: read the key to find out.
        case unknown
    }

    /// A cause within a ``Kind``, to which Tenon's own programs react.
    package enum Reason: Hashable, Sendable {
        /// For ``Kind/invalid``: a tablet has refused the idempotency key.
        case keyConflict(WriteFingerprint.Conflict)
        /// For ``Kind/historyGone``: a recovery, a restore or a drop has replaced the history.
        case historyReplaced
    }

    private struct Details: Hashable, Sendable {
        let kind: Kind
        let outcome: Outcome
        let message: String
        let current: StoredValue?
        let at: Point?
        let retryAfter: Duration?
        var failedKey: Bytes?
        var reason: Reason?
    }

    /// The details lie on the heap. Otherwise each call that can fail would need space for several
    /// copies of them, in the memory of its task.
    private indirect enum Box: Hashable, Sendable {
        case of(Details)
    }

    private var box: Box
    private var details: Details {
        get {
            switch box {
            case .of(let details): details
            }
        }
        set { box = .of(newValue) }
    }

    /// The cause.
    public var kind: Kind { details.kind }
    /// Whether the failed write may have taken effect.
    public var outcome: Outcome { details.outcome }
    /// An explanation for people.
    public var message: String { details.message }
    /// For ``Kind/conditionFailed``: the value that the key had; nil if it had none.
    public var current: StoredValue? { details.current }
    /// For ``Kind/conditionFailed``: the tablet, and a version that it had reached at the answer.
    /// After a retry, this version can be above the version at which the condition was checked.
    public var at: Point? { details.at }
    /// For ``Kind/overloaded``: the pause before the next attempt.
    public var retryAfter: Duration? { details.retryAfter }
    /// The key whose condition, bound or unique rule has stopped a transaction's closure, or a call
    /// of ``Keyspace/apply(if:then:timeout:)``; nil for other errors.
    public var failedKey: Bytes? {
        get { details.failedKey }
        set { details.failedKey = newValue }
    }
    /// The more exact cause; nil for most errors.
    package var reason: Reason? { details.reason }

    /// Creates an error, for example in a test.
    public init(
        _ kind: Kind, _ outcome: Outcome, _ message: String, current: StoredValue? = nil,
        at: Point? = nil, retryAfter: Duration? = nil
    ) {
        box = .of(
            Details(
                kind: kind, outcome: outcome, message: message, current: current, at: at,
                retryAfter: retryAfter))
    }

    /// Creates the error for a write that a tablet has refused with `text`. The text of a conflict
    /// is part of the stored outcome, so nodes of all releases send the same one.
    package init(refusal text: String) {
        self.init(.invalid, .notApplied, text)
        details.reason = WriteFingerprint.Conflict(rawValue: text).map(Reason.keyConflict)
    }

    /// Returns this error with its ``reason``.
    package func because(_ reason: Reason?) -> TenonError {
        var error = self
        error.details.reason = reason
        return error
    }

    /// Returns this error with its ``failedKey``.
    package func naming(_ key: Bytes?) -> TenonError {
        var error = self
        error.failedKey = key
        return error
    }

    package static let cancellation = TenonError(
        .cancelled, .notApplied, "the calling task was cancelled")

    /// The same error after an attempt that may have taken effect.
    var withUnknownOutcome: TenonError {
        TenonError(kind, .unknown, message, current: current, at: at, retryAfter: retryAfter)
            .because(reason)
    }
}

extension TenonError: CustomStringConvertible {
    /// The kind, the message, and a note if the outcome is unknown.
    public var description: String {
        let warning = outcome == .unknown ? " (the write may have taken effect)" : ""
        return "\(kind): \(message)\(warning)"
    }
}

extension TenonError: LocalizedError {
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}
