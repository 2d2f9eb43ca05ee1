import TenonCore
import TenonDirectory

/// Measures the ``Vitals`` of this node by the lateness of its heartbeats (Rule R8).
///
///     meter.beginTurn(now: now) … meter.expectTurn(by: nextHeartbeat, now: now)
///     if let vitals = meter.endPeriodIfDue(logBusySince: …, now: now) { … }
struct VitalsMeter {
    /// The lateness that timers and schedulers cause on a healthy machine.
    private static let latenessMin = TimeSpan.milliseconds(20)
    /// A turn explains a delay of this many times its processor time, because a busy node may
    /// share its core.
    private static let workFactor = 4
    /// The number of periods that the figures cover.
    private static let periodsMax = 6
    /// The time for which a freeze counts, and the most freezes that count.
    private static let freezeLife = TimeSpan.seconds(30)
    private static let freezesMax = 64
    /// The loss of time in a period from which the node measures closely, in percent.
    private static let strainPercent = 10

    private let freezeMin: TimeSpan
    private var due = Instant.distantFuture
    private var periodStart: Instant?
    private var lost = TimeSpan.zero
    /// The lost share of each of the last periods, in percent, oldest first.
    private var percents = [Int](repeating: 0, count: periodsMax)
    private var freezes: [Instant] = []
    private var logWait = TimeSpan.zero
    /// Whether the last period has lost time. The rare heartbeats of an idle node would then miss
    /// most delays.
    private(set) var isStrained = false

    /// - Parameter freezeMin: the shortest pause that counts as a freeze.
    init(freezeMin: TimeSpan) { self.freezeMin = freezeMin }

    /// Notes the latest time of the next turn.
    mutating func expectTurn(by deadline: Instant, now: Instant) {
        due = max(deadline, now) + Self.latenessMin
    }

    /// Notes the processor time of the last turn. A node that computes is busy, and not sick.
    mutating func note(work: TimeSpan) {
        if due != .distantFuture { due = due + work * Self.workFactor }
    }

    /// Notes the start of a turn.
    mutating func beginTurn(now: Instant) {
        guard now > due else { return }
        let lateness = now.since(due) + Self.latenessMin
        lost = lost + lateness
        due = .distantFuture
        if lateness >= freezeMin, freezes.count < Self.freezesMax { freezes.append(now) }
    }

    /// Returns the figures at the end of each period, and nil in between.
    ///
    /// - Parameter logBusySince: the start of the log's write; nil while the log is idle.
    mutating func endPeriodIfDue(logBusySince: Instant?, now: Instant) -> Vitals? {
        let start = periodStart ?? now
        periodStart = start
        let length = now.since(start)
        guard length >= Vitals.period else { return nil }
        let percent = Int(min(lost, length).nanoseconds / (length.nanoseconds / 100))
        percents = percents.dropFirst() + [percent]
        periodStart = now
        lost = .zero
        isStrained = percent >= Self.strainPercent
        freezes.removeAll { now >= $0 + Self.freezeLife }
        // After a pause of the whole process, the result of the write may still be on its way.
        logWait = min(now.since(logBusySince ?? now), logWait + Vitals.period * 2)
        return Vitals(
            logWait: logWait, lostPercent: percents.reduce(0, +) / Self.periodsMax,
            lastingPercent: percents.sorted()[1], freezes: freezes.count)
    }
}
