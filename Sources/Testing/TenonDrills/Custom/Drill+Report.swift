internal import TenonChecker
public import TenonClient
internal import TenonCore

extension Drill {
    /// The result of a drill.
    ///
    /// A cluster has passed the drill if ``lostWrites`` and ``staleReads`` are empty, and if
    /// ``longestGap`` is short enough for your application.
    public struct Report: Sendable {
        /// The keys whose newest acknowledged write is missing at the end. This list must be empty.
        public let lostWrites: [Bytes]
        /// The keys for which a read returned an older value than a write that had been
        /// acknowledged before. This list must be empty.
        ///
        /// The drill checks the calls `get` and `getMany`, unless they accept old data or read at a
        /// version.
        public let staleReads: [Bytes]
        /// The longest time between two successful writes since the fault, on the worst tablet.
        ///
        /// If no write succeeds after the fault, the gap lasts until the end of the drill. A tablet
        /// to which the load rarely writes has long gaps even without a fault.
        public let longestGap: Duration
        /// The longest gap after subtracting the pauses of this machine's disk and scheduler.
        public let longestGapWithoutPauses: Duration
        /// The number of writes that the nodes acknowledged. A transaction that writes data counts
        /// as one write.
        public let acknowledgedWrites: Int
        /// The number of operations of the load that threw a `TenonError`, for example after a
        /// timeout or a failed condition.
        public let failedOperations: Int

        /// Judges the drill like `tenon drill run`. A lost write or a stale read always fails.
        ///
        /// The drill cannot undo your fault. If the verdict is inconclusive, repeat the drill on a
        /// new cluster.
        ///
        /// - Parameter gapBound: ``longestGap`` must be shorter than this bound.
        public func verdict(gapBound: Duration) -> DrillVerdict {
            guard lostWrites.isEmpty, staleReads.isEmpty else { return .failed }
            if longestGap < gapBound { return .passed }
            return longestGapWithoutPauses < gapBound ? .inconclusive : .failed
        }
    }
}

extension Drill.Report {
    /// Computes the report from the history of a drill.
    ///
    /// - Parameters:
    ///   - operations: The history of the load.
    ///   - contents: The value of each key at the end.
    ///   - span: The time from the start to the end of the load.
    ///   - faultStart: The time at which the fault began.
    ///   - pauses: The pauses of the machine during the load.
    init(
        _ operations: [HistoryOperation], contents: [Bytes: StoredValue?], span: Range<Instant>,
        faultStart: Instant, acknowledgedWrites: Int, failedOperations: Int,
        pauses: MachinePauses = .none
    ) {
        let writes = operations.filter(\.isWrite)
        func gap(without pauses: MachinePauses) -> Duration {
            let load = pauses.unpaused(span)
            let gap = DrillMeasures.worstGap(
                in: pauses.unpaused(writes),
                overlapping: pauses.unpaused(faultStart)..<load.upperBound, from: load.lowerBound,
                to: load.upperBound)
            return .nanoseconds(Int64(clamping: gap.nanoseconds))
        }
        let lost = DrillMeasures.lostWrites(in: operations) { contents[$0] ?? nil }
        let stale = DrillMeasures.staleReads(in: operations)
        self.init(
            lostWrites: lost.compactMap(\.key).sorted(),
            staleReads: Set(stale.compactMap(\.key)).sorted(),
            longestGap: gap(without: .none), longestGapWithoutPauses: gap(without: pauses),
            acknowledgedWrites: acknowledgedWrites, failedOperations: failedOperations)
    }
}
