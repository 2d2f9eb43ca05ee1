import TenonCore

/// Decides when the job of `tenon lock` gets SIGTERM and SIGKILL.
struct JobDeadlines {
    /// The treatment of the job's processes.
    enum Phase {
        case running
        case terminating
        case killing
    }

    private let lease: TimeSpan
    private let grace: TimeSpan
    /// Nil before the first lease.
    private var leaseStart: Instant?
    /// The time of SIGKILL if renewals continue; nil while the job may run.
    private var graceEnd: Instant?
    /// Whether the end of a lease was the first reason to end the job.
    private(set) var hasExpired = false

    init(lease: TimeSpan, grace: TimeSpan) {
        self.lease = lease
        self.grace = grace
    }

    /// Notes that the lock was taken or renewed. A job that is ending continues to end.
    mutating func leaseBegan(at start: Instant) { leaseStart = start }

    /// Ends the job within its grace, as far as the lease allows.
    mutating func stop(at now: Instant) { end(by: now + grace) }

    /// Ends the job quickly, because another process may already have the lock.
    mutating func lockLost(at now: Instant) { end(by: now + min(grace, lease / 10)) }

    /// Lets the time pass. The last tenth of a lease stays unused, because clocks differ.
    mutating func advance(to now: Instant) -> Phase {
        let tenths = { [leaseStart, lease] (count: Int) in
            leaseStart.map { $0 + lease / 10 * count } ?? .zero
        }
        if graceEnd == nil, now >= tenths(8) {
            hasExpired = true
            stop(at: now)
        }
        if now >= tenths(9) { end(by: now) }
        guard let graceEnd else { return .running }
        return now < graceEnd ? .terminating : .killing
    }

    private mutating func end(by time: Instant) { graceEnd = min(graceEnd ?? time, time) }
}
