import FoundationEssentials
import TenonChecker
import TenonCore

/// Measures of the operations before and during a fault.
struct FaultMeasures: Hashable, Sendable {
    /// See ``RoundsFigures/Round/writeAvailability``.
    var writeAvailability: Double?
    /// See ``RoundsFigures/Round/putP99MillisBefore``.
    var putP99Before: TimeSpan
    var putP99During: TimeSpan
    /// See ``RoundsFigures/Round/putP50MillisDuring``.
    var putP50During: TimeSpan
    /// See ``RoundsFigures/Round/versionErrorSeconds``.
    var versionErrorSeconds = 0.0

    /// The time after the start of a fault that does not count for the availability.
    static let settling = TimeSpan.seconds(8)
    /// The longest latency of an available write. A write with a later answer counts as
    /// unavailable.
    static let patience = TimeSpan.seconds(1)

    /// - Parameters:
    ///   - start: the beginning of the load.
    ///   - wallTime: the wall clock time at `fault`.
    ///   - pauses: subtracted from the latencies. The latency before the fault sets a bound, so it
    ///     stays as measured.
    init(
        _ operations: [HistoryOperation], from start: Instant, fault: Instant, end: Instant,
        wallTime: Date, without pauses: MachinePauses = .none
    ) {
        let writes = operations.filter(\.isWrite)
        // Writes near the end of the fault do not count, because their answers could come after the
        // fault.
        let counted = writes.filter {
            $0.sentAt >= fault + FaultMeasures.settling && $0.sentAt + FaultMeasures.patience < end
        }
        if !counted.isEmpty { writeAvailability = Self.availability(of: counted, without: pauses) }
        let before = FaultMeasures.puts(writes, sentIn: start..<max(start, fault), without: .none)
        let during = FaultMeasures.puts(writes, sentIn: fault..<max(fault, end), without: pauses)
        putP99Before = before.percentile(99)
        putP99During = during.percentile(99)
        putP50During = during.percentile(50)
        for write in writes where write.result == .ok {
            guard let version = write.version, let answered = write.answeredAt else { continue }
            let sinceFault =
                answered > fault
                ? Double(answered.since(fault).nanoseconds) / 1e9
                : -Double(fault.since(answered).nanoseconds) / 1e9
            let claimed = Double(version.wallTime.milliseconds) / 1e3
            let age = wallTime.timeIntervalSince1970 + sinceFault - claimed
            // A pause delays the answer, but cannot explain a version from the future.
            let paused =
                answered.since(write.sentAt).seconds
                - pauses.latency(from: write.sentAt, to: answered).seconds
            let error = max(-age, age - paused)
            versionErrorSeconds = max(versionErrorSeconds, DrillReport.rounded(error))
        }
    }

    /// Returns the share of the operations that succeeded within ``patience``.
    static func availability(of operations: [HistoryOperation], without pauses: MachinePauses)
        -> Double
    {
        let served = operations.count {
            $0.result == .ok && pauses.latency(from: $0.sentAt, to: $0.endsAt) <= patience
        }
        return DrillReport.rounded(Double(served) / Double(max(1, operations.count)))
    }

    /// Returns the latencies of the successful puts in ascending order.
    static func puts(
        _ writes: [HistoryOperation], sentIn range: Range<Instant>, without pauses: MachinePauses
    ) -> [TimeSpan] {
        writes.compactMap { write -> TimeSpan? in
            guard case .put = write.action, range.contains(write.sentAt), write.result == .ok
            else { return nil }
            return write.answeredAt.map { pauses.latency(from: write.sentAt, to: $0) }
        }.sorted()
    }
}
