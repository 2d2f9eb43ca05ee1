package import TenonCore
package import TenonLog
package import TenonNodeLoop

/// Observes every step of a simulated cluster, and changes nothing.
package protocol ClusterObserver: AnyObject {
    /// A process has opened its log and recovered `recovery`. The host has no running process yet.
    func opened(_ host: SimulatedHost, _ recovery: LogRecovery)
    /// The process of `host` has started, before its first turn.
    func started(_ host: SimulatedHost)
    /// A turn has ended. Its effects are not performed yet.
    func turned(_ host: SimulatedHost, _ effects: Effects)
    /// The log thread begins a piece of work.
    func logBegins(_ work: LogWork, on host: SimulatedHost)
    /// A piece of log work has succeeded or failed. The node does not know the result yet.
    func logEnded(_ work: LogWork, on host: SimulatedHost, _ result: LogResult)
    /// A job of a lane with several threads has run.
    func ran(_ job: BackgroundJob, changing paths: [String], on host: SimulatedHost)
    /// A node holds `bytes` bytes of answers for a client that does not read.
    func held(_ bytes: Int, on host: SimulatedHost)
    /// A client has ended a call as not applied. `openAttempts` of its writes may have run.
    func reportedAsNotApplied(_ message: String, openAttempts: Int)
    /// The process of `host` has ended. The disk shows the state after the crash or the power cut.
    func ended(_ host: SimulatedHost, isPowerCut: Bool)
}

/// The wall clock and the monotonic clock of a host, as differences from the simulation's time.
package struct HostClock: Sendable {
    /// The lead of the wall clock in milliseconds; negative if the clock is behind.
    package private(set) var wallOffset: Int64 = 0
    /// The error of the monotonic clock's pace, in millionths; positive if the clock is too fast.
    package private(set) var driftPerMillion: Int64 = 0
    /// The start of the present drift, in the simulation's time and in this clock's time.
    private var anchor = Instant.zero
    private var localAnchor = Instant.zero

    package init() {}

    /// Moves the wall clock by `step` milliseconds.
    package mutating func jump(byMilliseconds step: Int64) { wallOffset += step }

    /// Changes the pace of the monotonic clock from `now` on.
    package mutating func drift(perMillion: Int64, from now: Instant) {
        localAnchor = local(at: now)
        anchor = now
        driftPerMillion = perMillion
    }

    /// The time of the monotonic clock at `moment` of the simulation.
    package func local(at moment: Instant) -> Instant {
        guard driftPerMillion != 0 || localAnchor != anchor else { return moment }
        let passed = Int64(moment.since(anchor).nanoseconds)
        return localAnchor
            + TimeSpan(nanoseconds: UInt64(passed + passed / 1_000_000 * driftPerMillion))
    }

    /// The simulation's time at which the monotonic clock shows `local`, rounded up by at most 1
    /// ms. The result is never before the start of the drift.
    package func moment(at local: Instant) -> Instant {
        guard driftPerMillion != 0 || localAnchor != anchor else { return local }
        guard local != .distantFuture else { return local }
        let passed = Int64(local.since(localAnchor).nanoseconds)
        let pace = 1_000_000 + driftPerMillion
        return anchor
            + TimeSpan(nanoseconds: UInt64((passed / pace + 1) * 1_000_000))
    }
}
