package import TenonCore
package import TenonWire

/// The clocks of this machine, with a wall clock that can be wrong on request. The monotonic clock
/// stays correct, so drills find code that wrongly relies on the wall clock.
package final class FaultyClock<Base: Clock>: Clock {
    private let base: Base
    /// The fault, and the time from which its drift counts.
    private let state = Locked<(fault: ClockDisorder, since: Instant)?>(nil)

    package init(_ base: Base) { self.base = base }

    package var now: Instant { base.now }

    /// The fault of the wall clock; nil for none.
    package var fault: ClockDisorder? {
        get { state.withLock { $0?.fault } }
        set {
            let now = base.now
            state.withLock { $0 = newValue.map { ($0, now) } }
        }
    }

    package var wallTime: WallTime {
        let right = base.wallTime
        guard let (fault, since) = state.withLock({ $0 }) else { return right }
        let drift =
            Int64(base.now.since(since).wholeMilliseconds) * Int64(fault.driftPartsPerMillion)
            / 1_000_000
        let wrong = Int64(clamping: right.milliseconds) + fault.shiftMilliseconds + drift
        return WallTime(milliseconds: UInt64(max(0, wrong)))
    }
}
