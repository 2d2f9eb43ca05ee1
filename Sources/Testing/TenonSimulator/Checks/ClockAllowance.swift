import TenonCore

/// The highest allowed lead of versions over the right time (Rule S2). The lead is allowed if a
/// majority of clocks was ahead, or if an operator accepted such clocks.
struct ClockAllowance {
    /// How long a clock reading counts. Nodes use a reading for 5 s; the rest is a margin.
    private static let memory = TimeSpan.seconds(6)
    /// The largest step, in milliseconds, that counts without an operator. Nodes follow steps of up
    /// to 10 s; the rest is a margin.
    private static let stepMax: Int64 = 12_000

    /// The greatest recent offset of a host's clock, in milliseconds, and its time.
    private struct Recent {
        var offset: Int64
        var at: Instant
    }

    private var hosts: [Recent] = []
    /// The allowed lead in milliseconds. The value never decreases.
    private(set) var milliseconds: Int64 = 0

    /// Notes the present clocks, and raises the allowance if a majority of clocks is ahead.
    ///
    /// - Parameter offsets: each host's wall clock minus the right time, in milliseconds.
    mutating func note(_ offsets: [Int64], at now: Instant) {
        while hosts.count < offsets.count { hosts.append(Recent(offset: .min, at: now)) }
        for (place, offset) in offsets.enumerated() {
            let isForgotten = now.since(hosts[place].at) > ClockAllowance.memory
            if offset >= hosts[place].offset || isForgotten {
                hosts[place] = Recent(offset: offset, at: now)
            }
        }
        if abs(majority - milliseconds) <= ClockAllowance.stepMax {
            milliseconds = max(milliseconds, majority)
        }
    }

    /// Notes that an operator accepted the time of most clocks, however large the step is.
    mutating func accept() { milliseconds = max(milliseconds, majority) }

    /// An upper bound for the offset of the agreed clock, in milliseconds. A single fast clock
    /// cannot move the agreed clock, so the bound is the second-highest offset.
    private var majority: Int64 {
        let offsets = hosts.map(\.offset).sorted(by: >)
        return offsets.isEmpty ? 0 : offsets[min(1, offsets.count - 1)]
    }
}
