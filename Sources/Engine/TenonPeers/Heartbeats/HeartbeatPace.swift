package import TenonCore
import TenonNodeSettings

/// The times of a node's heartbeats to its peers (Rule C9).
///
/// An idle node sends every fourth heartbeat. A node with many peers sends the others only to the
/// peers with which it works, and while it is full, only every other one.
///
/// Timeouts count from the last heartbeat, so the longer pauses delay no failover. They end at round
/// times of the wall clock, so nodes send together, and one turn handles several peers. A wrong clock
/// costs only this saving.
package struct HeartbeatPace {
    private let interval: TimeSpan
    private let idleInterval: TimeSpan
    /// The time of the last heartbeat.
    private(set) var last = Instant.zero
    /// The time of the next heartbeat.
    package private(set) var next = Instant.zero
    /// The time of the next heartbeat, if the node has work until then.
    private var nextIfBusy: Instant
    /// The time from which a heartbeat goes to all peers again.
    private(set) var nextForAll = Instant.zero
    /// The time until which a long pause explains an old round trip.
    private var graceEnd = Instant.zero
    private let silenceMax: TimeSpan
    private let idleSilenceMax: TimeSpan

    init(_ timers: NodeConfiguration.Timers) {
        let tenth = TimeSpan(nanoseconds: timers.electionMin.nanoseconds / 10)
        interval = timers.heartbeat
        idleInterval = min(timers.heartbeat, tenth) * 4
        nextIfBusy = .zero + interval
        silenceMax = tenth * 5
        idleSilenceMax = tenth * 7
    }

    /// Whether the current pause is longer than that of a busy node.
    var isSlow: Bool { next > nextIfBusy }

    /// Returns the latest time of the node's next turn.
    ///
    /// A full node also wakes for the heartbeat that it leaves out. Its lateness would otherwise
    /// miss a processor quota that has the period of its heartbeats (Rule R8).
    package func nextTurn(now: Instant) -> Instant {
        let usual = last + interval
        return nextIfBusy > usual && now < usual ? min(next, usual) : next
    }

    /// Whether the answers to the last heartbeat should have arrived (Rule C1).
    func areAnswersDue(now: Instant) -> Bool { now >= nextIfBusy }

    /// Returns the age of a round trip at which the node looks for a relay (Rule C8). Leaders and
    /// followers act on silence only after an election timeout, so the relay is found before that.
    ///
    /// - Parameter pauseStart: the start of the last long pause that only the peer had.
    func relayAfter(now: Instant, pauseStart: Instant? = nil) -> TimeSpan {
        let end = pauseStart.map { max(graceEnd, $0 + idleSilenceMax) } ?? graceEnd
        return now < end ? idleSilenceMax : silenceMax
    }

    /// Shortens the current pause to the normal interval, because the node is not idle.
    mutating func hurry() { next = min(next, nextIfBusy) }

    /// Makes a heartbeat to all peers due at once.
    mutating func sendSoon() { (next, nextForAll) = (.zero, .zero) }

    /// Notes a heartbeat, and begins a long pause.
    ///
    /// - Parameters:
    ///   - isHalved: whether the node leaves out every other heartbeat while it has work.
    ///   - isForAll: whether all peers get the heartbeat. If not, the long pause continues.
    mutating func sent(
        now: Instant, wallTime: WallTime, isHalved: Bool = false, isForAll: Bool = true
    ) {
        if isHalved || now > last + interval * 2 { graceEnd = last + idleSilenceMax }
        last = now
        nextIfBusy = now + (isHalved ? pause(toMultipleOf: idleInterval / 2, wallTime) : interval)
        if isForAll {
            nextForAll = max(nextIfBusy, now + pause(toMultipleOf: idleInterval, wallTime))
        }
        next = nextForAll
    }

    /// Returns the time until the wall clock shows a multiple of `span`, but at least the interval.
    private func pause(toMultipleOf span: TimeSpan, _ wallTime: WallTime) -> TimeSpan {
        let period = max(1, span.nanoseconds / 1_000_000)
        return max(interval, .milliseconds(Int(period - wallTime.milliseconds % period)))
    }
}
