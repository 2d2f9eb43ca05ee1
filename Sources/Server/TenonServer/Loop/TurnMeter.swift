import TenonCore

/// Measures the processor time of long turns. A reading is a system call, so short turns share one.
struct TurnMeter {
    /// The duration of turns after which a reading is due. The figure of a long turn can include
    /// short turns of this duration.
    private static let unmeasuredMax = TimeSpan.milliseconds(2)

    private var unmeasuredNanoseconds: UInt64 = 0
    private var lastReading: UInt64 = 0

    /// Notes a turn. Returns the thread's processor time since the last reading, in microseconds;
    /// 0 if no reading is due.
    mutating func note(turn span: TimeSpan) -> UInt64 {
        unmeasuredNanoseconds += span.nanoseconds
        guard unmeasuredNanoseconds >= Self.unmeasuredMax.nanoseconds else { return 0 }
        let reading = max(lastReading, ProcessResources.threadCPUMicroseconds)
        defer { (unmeasuredNanoseconds, lastReading) = (0, reading) }
        return reading - lastReading
    }
}
