package import TenonCore
internal import TenonWire

/// The retries of one call: its earlier failures, the pauses between attempts, and the final error.
///
/// ``Dispatch`` reports each failed attempt and gets the next step. This type has no socket and no
/// clock.
struct Attempts {
    /// The next step after a refusal.
    enum Decision: Hashable {
        /// Try again immediately, because the refusal named the leader.
        case again
        /// Try again after a pause.
        case pause(TimeSpan)
        /// Try again after a pause, and request the directory meanwhile, because the route was
        /// wrong.
        case reroute(TimeSpan)
        /// Return this error to the caller.
        case fail(CallError)
    }

    /// The largest number of redirections in a row without a pause. The bound prevents a busy loop
    /// between two nodes that name each other as leader.
    static let redirectionsMax = 3
    /// The number of short pauses while no leader is known. They cover a normal election.
    private static let pausesOfElection = 16

    let isWrite: Bool
    /// Whether an attempt of a write may have run. This value never returns to false, because a
    /// later refusal says nothing about an earlier attempt that was lost.
    private(set) var mayHaveBeenApplied = false
    private var pauses = 0
    private var redirections = 0
    /// The problem of the last failed attempt, for the error message at the deadline.
    private(set) var lastProblem = "no node was reached"
    /// The last refusal of a node, for the error message at the deadline. A refusal often explains
    /// more than a later failure to connect.
    private var lastAnswer: String?
    /// The pause that an overloaded node asked for, if its refusal was the last event.
    private var overload: TimeSpan?
    /// Whether the last refusal came from the lock of an open transaction.
    private var isLocked = false

    init(isWrite: Bool) { self.isWrite = isWrite }

    /// The outcome that an error states if the call fails now.
    var outcome: CallError.Outcome { isWrite && mayHaveBeenApplied ? .unknown : .notApplied }

    /// Records that the connection was lost or went silent after the attempt was sent. Returns the
    /// pause before the next attempt.
    mutating func lost(
        _ problem: String, pausing policy: PausePolicy, _ random: inout SeededGenerator
    )
        -> TimeSpan
    {
        mayHaveBeenApplied = mayHaveBeenApplied || isWrite
        overload = nil
        lastProblem = problem
        return nextPause(policy, &random)
    }

    /// Records a problem without a pause: the call waits for a scout, or goes to another replica.
    mutating func held(_ problem: String) { lastProblem = problem }

    /// Records that the attempt could not be sent, or certainly did not run. Returns the pause
    /// before the next attempt.
    mutating func unsent(
        _ problem: String, pausing policy: PausePolicy, _ random: inout SeededGenerator
    ) -> TimeSpan {
        overload = nil
        lastProblem = problem
        return nextPause(policy, &random)
    }

    /// Returns the next step after a refusal. `isLeaderKnown` states whether the refusal named
    /// another node that the client can ask.
    mutating func refused(
        _ refusal: Refusal, isLeaderKnown: Bool, pausing policy: PausePolicy,
        _ random: inout SeededGenerator
    ) -> Decision {
        if refusal.isOutcomeUnknown { mayHaveBeenApplied = mayHaveBeenApplied || isWrite }
        lastProblem = refusal.message.isEmpty ? "\(refusal.reason)" : refusal.message
        lastAnswer = lastProblem
        overload = nil
        isLocked = refusal.reason == .locked
        switch refusal.reason {
        case .notLeader where isLeaderKnown && redirections < Attempts.redirectionsMax:
            redirections += 1
            return .again
        case .notLeader where pauses < Attempts.pausesOfElection:
            return .pause(min(nextPause(policy, &random), max(policy.shortest, policy.longest / 2)))
        case .notLeader, .unavailable, .notPrimary:
            return .pause(nextPause(policy, &random))
        case .overloaded:
            let asked = TimeSpan.milliseconds(Int(min(refusal.retryAfterMilliseconds, 10_000)))
            overload = asked
            // One to two times the node's time: an earlier attempt would meet the same queue.
            return .pause(max(policy.jittered(asked * 2, &random), nextPause(policy, &random)))
        case .locked:
            let asked = TimeSpan.milliseconds(Int(min(refusal.retryAfterMilliseconds, 10_000)))
            return .pause(policy.jittered(max(asked, policy.shortest), &random))
        case .staleDescriptor, .wrongEpoch:
            if isPlanted(.rerouteForgetsAttempts) { mayHaveBeenApplied = false }
            return .reroute(nextPause(policy, &random))
        case .deadlinePassed: return .fail(error(.unavailable))
        case .invalid: return .fail(error(.invalid))
        case .tooLarge: return .fail(error(.tooLarge))
        case .diskFull: return .fail(error(.diskFull))
        case .quotaExceeded: return .fail(error(.quotaExceeded))
        case .historyGone: return .fail(error(.historyGone))
        case .denied: return .fail(error(.denied))
        }
    }

    /// Returns an error with the last problem as its message.
    func error(_ kind: CallError.Kind) -> CallError { CallError(kind, outcome, lastProblem) }

    /// Returns the error of a call whose deadline has passed: ``CallError/Kind/overloaded`` if the last
    /// node was overloaded, otherwise ``CallError/Kind/unavailable``. `isUnderWay` states whether an
    /// attempt is still unanswered.
    func expired(isUnderWay: Bool) -> CallError {
        let outcome: CallError.Outcome = isWrite && isUnderWay ? .unknown : self.outcome
        guard !isUnderWay else {
            return CallError(.unavailable, outcome, "no answer before the deadline")
        }
        var message = "not possible before the deadline; the last attempt: \(lastProblem)"
        if let lastAnswer, lastAnswer != lastProblem {
            message += "; the last answer of a node: \(lastAnswer)"
        }
        guard let overload else {
            return CallError(isLocked ? .conflict : .unavailable, outcome, message)
        }
        return CallError(.overloaded, outcome, message, retryAfter: overload)
    }

    private mutating func nextPause(
        _ policy: PausePolicy, _ random: inout SeededGenerator
    ) -> TimeSpan {
        redirections = 0
        let pause = policy.pause(after: pauses, &random)
        pauses += 1
        return pause
    }
}

/// The pauses between retries. They grow exponentially up to a bound, and have a random part.
package struct PausePolicy: Hashable, Sendable {
    var shortest: TimeSpan
    var longest: TimeSpan

    /// Creates pauses that grow from `shortest` to `longest`.
    package init(shortest: TimeSpan, longest: TimeSpan) {
        self.shortest = shortest
        self.longest = longest
    }

    /// Returns the pause after `failures` earlier pauses. The result is between half and all of
    /// ``shortest`` · 2^failures, or of ``longest`` if that is shorter.
    package func pause(after failures: Int, _ random: inout SeededGenerator) -> TimeSpan {
        let doubled = shortest * (1 << min(failures, 20))
        return jittered(min(doubled, longest), &random)
    }

    /// Returns a random time between half of `span` and `span`, so that clients do not retry at the
    /// same moment.
    func jittered(_ span: TimeSpan, _ random: inout SeededGenerator) -> TimeSpan {
        guard span.nanoseconds > 1 else { return span }
        let half = span.nanoseconds / 2
        return TimeSpan(nanoseconds: half + random.below(half + 1))
    }
}
