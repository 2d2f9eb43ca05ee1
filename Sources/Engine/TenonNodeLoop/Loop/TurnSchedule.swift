package import TenonCore

/// The times of the node's periodic work.
package struct TurnSchedule {
    /// Time between two rounds of upkeep, of the node and of a tablet with waiting requests.
    package static let upkeepInterval = TimeSpan.milliseconds(100)
    private static let upkeepIntervalMin = TimeSpan.milliseconds(60)
    /// Time by which an idle node puts its upkeep off, to share the turn of its next heartbeat.
    private static let idleSlack = TimeSpan.milliseconds(120)
    /// Time for which turns skip the rounds of the control plane, unless these have news.
    private static let roundsPause = TimeSpan.milliseconds(10)
    /// Time after which a formation repeats messages that may be lost.
    private static let reminderInterval = TimeSpan.milliseconds(200)

    /// When this process created the node.
    package let started: Instant
    /// Whether work is left for another turn.
    package internal(set) var wantsTurn = false
    private var nextUpkeep = Instant.zero
    private var nextRounds = Instant.zero
    private var heartbeat = Instant.zero
    private var nextReminder = Instant.zero

    init(started: Instant) { self.started = started }

    package func nextDeadline(isFormed: Bool, isIdle: Bool) -> Instant {
        guard isFormed else { return nextReminder }
        return isIdle ? nextUpkeep + TurnSchedule.idleSlack : nextUpkeep
    }

    /// Lets the next turn run the rounds of the control plane.
    package mutating func wantRounds() { nextRounds = .zero }

    /// Begins a turn, and returns whether it runs the rounds of the control plane.
    ///
    /// Each requested turn and each upkeep runs them. So a missing ``wantRounds()`` delays work by
    /// at most one upkeep, and loses none.
    package mutating func beginTurn(now: Instant) -> Bool {
        guard exchange(&wantsTurn, with: false) || now >= min(nextRounds, nextUpkeep) else {
            return false
        }
        nextRounds = now + TurnSchedule.roundsPause
        return true
    }

    /// Whether upkeep is due. Returning true starts the interval anew.
    package mutating func beginUpkeepIfDue(now: Instant) -> Bool {
        guard now >= nextUpkeep else { return false }
        nextUpkeep = now + TurnSchedule.upkeepInterval
        // A slightly shorter interval saves an idle node a wake-up.
        if heartbeat >= now + TurnSchedule.upkeepIntervalMin {
            nextUpkeep = min(nextUpkeep, heartbeat)
        }
        return true
    }

    /// Notes the time of the next heartbeat, whose turn the upkeep can share.
    package mutating func expectHeartbeat(at time: Instant) { heartbeat = time }

    /// Whether the formation should repeat its messages. Returning true starts the interval anew.
    package mutating func beginReminderIfDue(now: Instant) -> Bool {
        guard now >= nextReminder else { return false }
        nextReminder = now + TurnSchedule.reminderInterval
        return true
    }
}
