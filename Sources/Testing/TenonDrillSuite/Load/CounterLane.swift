import TenonCore

/// A counter of the load, with an exact account of its increments.
///
/// The value of a counter is `COUNT TOKEN`. The token names the increment that wrote the value.
/// Each increment is a compare-and-set on the version that the load has read before.
///
/// The account is exact, even if answers are lost:
///
/// 1. Increments with unknown outcomes are conditional on the same version, so at most one of them
///    is applied.
/// 2. A later read shows the token of the applied increment.
/// 3. So the counter must hold `acknowledged` plus `foundApplied` in the end.
///
/// The client repeats an increment whose answer is lost. If the first attempt was applied, the
/// repetition must return its success, and not a failed condition (Rule S3).
struct CounterLane: Sendable {
    let key: Bytes
    private(set) var acknowledged = 0
    /// Increments without an answer that a later read has shown to be applied.
    private(set) var foundApplied = 0
    /// Observations that contradict earlier answers, for example a refused increment that was
    /// applied.
    private(set) var contradictions: [String] = []
    /// The newest known content of the counter; nil if the load must read the counter first.
    private(set) var known: Reading?
    /// The tokens of increments with an unknown outcome that a later read may show.
    private var pending: Set<Int> = []
    private var nextToken = 1

    /// The content of the counter at one version.
    struct Reading: Hashable, Sendable {
        var count: Int
        /// 0 when the counter has no value yet.
        var token: Int
        /// Nil when the counter has no value yet.
        var version: Timestamp?
    }

    /// An increment to send.
    struct Attempt: Hashable, Sendable {
        var token: Int
        var condition: Condition
        var value: Bytes
        fileprivate var next: Int
    }

    init(key: Bytes) { self.key = key }

    /// Updates the account with the result of a read.
    mutating func observe(_ value: StoredValue?) {
        guard let value else {
            if known != nil, known?.version != nil { contradict("the counter is gone") }
            known = Reading(count: 0, token: 0, version: nil)
            return
        }
        guard let reading = CounterLane.parse(value) else {
            contradict("the counter holds something else")
            return
        }
        if pending.contains(reading.token) {
            foundApplied += 1
            // The other pending increments need the same old version, so they can no longer be
            // applied.
            pending.removeAll()
        } else if reading.count > acknowledged + foundApplied {
            contradict("increment \(reading.token) is applied, but was refused or never sent")
        }
        known = reading
    }

    /// Returns the next increment, which is conditional on the known version.
    ///
    /// - Precondition: ``known`` is not nil.
    mutating func attempt() -> Attempt {
        guard let known else { preconditionFailure("an increment of an unread counter") }
        let token = nextToken
        nextToken += 1
        return Attempt(
            token: token, condition: known.version.map { .version($0) } ?? .absent,
            value: Bytes("\(known.count + 1) \(token)"), next: known.count + 1)
    }

    /// Records that an increment was acknowledged.
    mutating func succeeded(_ attempt: Attempt, version: Timestamp) {
        acknowledged += 1
        pending.removeAll()
        known = Reading(count: attempt.next, token: attempt.token, version: version)
    }

    /// Records that the condition of an increment failed. `current` is the stored value. An earlier
    /// increment wrote this value, but its answer was lost.
    mutating func conditionFailed(_ attempt: Attempt, current: StoredValue?) {
        if let current, CounterLane.parse(current)?.token == attempt.token {
            contradict("increment \(attempt.token) was refused because of itself")
        }
        observe(current)
    }

    /// Records that the outcome of an increment is unknown.
    mutating func becameUnknown(_ attempt: Attempt) {
        pending.insert(attempt.token)
        known = nil
    }

    /// Records that an increment was not applied, and never will be.
    mutating func wasRefused(_ attempt: Attempt) {
        known = nil
    }

    private mutating func contradict(_ what: String) {
        contradictions.append("\(key): \(what)")
    }

    private static func parse(_ value: StoredValue) -> Reading? {
        guard let text = value.bytes.text else { return nil }
        let parts = text.split(separator: " ")
        guard parts.count == 2, let count = Int(parts[0]), let token = Int(parts[1]) else {
            return nil
        }
        return Reading(count: count, token: token, version: value.version)
    }
}
