import TenonCore

/// The time by which a busy node lengthens its timeouts (Rule C16).
///
/// A node that lacks processor time sends and answers heartbeats late. Fixed timeouts would then
/// start elections, which need further processor time. So the timeouts follow the delays that the
/// node has lately seen. A dead peer causes no delay, because it does not answer at all.
struct SlackMeter {
    /// A delay counts for one or two periods.
    private static let period = TimeSpan.seconds(5)
    /// The delay that the fixed timers allow for.
    private static let allowance = TimeSpan.milliseconds(25)
    /// A round trip waits for two loops, and the next delay may be twice as long.
    private static let factor = 4
    /// The bound of the slack, for each replica and in all. The elections of few replicas cost
    /// less than a late failover.
    private static let (perReplica, slackMax) = (TimeSpan.milliseconds(2), TimeSpan.seconds(5))

    /// The longest delays of a period: of this node's own heartbeats, and of any answer.
    private typealias Delays = (own: TimeSpan, answer: TimeSpan)

    private var current: Delays = (.zero, .zero)
    private var previous: Delays = (.zero, .zero)
    private var periodEnd = Instant.zero
    private var lastTurn = Instant.zero
    /// The time to add to each timeout.
    private(set) var slack = TimeSpan.zero

    /// The part of any measured duration that this node's own loop may have caused.
    var ownDelay: TimeSpan { max(current.own, previous.own) * Self.factor }

    /// Notes by how much an answer was later than the distance of its node explains.
    mutating func note(answerDelay delay: TimeSpan) { current.answer = max(current.answer, delay) }

    /// Computes the slack of a turn. `due` is the time of the node's next heartbeat.
    mutating func beginTurn(due: Instant, replicas: Int, now: Instant) {
        if now >= periodEnd {
            previous = current
            current = (.zero, .zero)
            periodEnd = now + Self.period
        }
        // The last turn may have moved the heartbeat into the past.
        let lateness = due == .zero ? .zero : now.since(max(due, lastTurn))
        current.own = max(current.own, min(lateness, Self.slackMax))
        let delay = max(current.own, previous.own, current.answer, previous.answer)
        let needed = isPlanted(.timersIgnoreLoad) ? .zero : delay.less(Self.allowance) * Self.factor
        // A sudden end of the slack would end all running timeouts at once.
        let fading = slack.less(now.since(lastTurn) / 2)
        slack = max(fading, min(needed, Self.perReplica * replicas, Self.slackMax))
        lastTurn = now
    }
}

extension TimeSpan {
    /// Returns this span without `part`; zero if `part` is longer.
    func less(_ part: TimeSpan) -> TimeSpan {
        TimeSpan(nanoseconds: nanoseconds - min(self, part).nanoseconds)
    }
}
