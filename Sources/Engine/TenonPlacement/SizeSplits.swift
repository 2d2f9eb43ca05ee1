package import TenonCore

/// A request to split a tablet that has grown too large. The tablet's leader sends the request to
/// the directory.
package struct SplitRequest: Hashable, Sendable {
    package var tablet: TabletID
    /// The generation of the key range in which the leader measured the sizes.
    package var generation: Generation
    /// The first key of the new tablet.
    package var at: Bytes
    /// Bytes on disk of the keys below ``at``.
    package var bytesBelow: UInt64
    /// Bytes on disk of the keys from ``at`` on.
    package var bytesFrom: UInt64

    package init(
        tablet: TabletID, generation: Generation, at: Bytes, bytesBelow: UInt64, bytesFrom: UInt64
    ) {
        self.tablet = tablet
        self.generation = generation
        self.at = at
        self.bytesBelow = bytesBelow
        self.bytesFrom = bytesFrom
    }
}

/// Decides when a tablet is split because of its size.
///
/// Only small tablets merge again, so a needless split can stay. A split also stops the writes of
/// the tablet for a short time, and gives the nodes another Raft group.
package struct SizeSplits: Sendable {
    /// The limit of concurrent splits. While the cluster has this many splits, no split by size
    /// begins. Each split flushes a memtable and links files on all nodes of the tablet.
    package static let underWayMax = 2
    /// The shortest time between two attempts to split a tablet, even if the first attempt failed.
    /// Splits for operators and homes do not wait.
    package static let pause = TimeSpan.seconds(30)
    /// Each part must have at least this fraction of the size limit: an eighth. If a single key has
    /// nearly all bytes, a split does not help, and the next split would soon follow.
    package static let smallestPartDivisor: UInt64 = 8

    /// The start of the latest split of each tablet. Starts that are older than ``pause`` are
    /// removed.
    private var begun: [TabletID: Instant] = [:]

    package init() {}

    /// Returns the size within `bounds` above which a split buys space.
    ///
    /// Each node of the tablet must be able to take a snapshot beside its own copy. One other node
    /// must be able to take a copy, unless even the smallest tablets are too large for all of them.
    ///
    /// - Parameters:
    ///   - ownSpaces: the bytes that the nodes with a copy can still take.
    ///   - otherSpaces: the same for the other nodes.
    package static func bound(
        within bounds: ClosedRange<UInt64>, ownSpaces: [Int], otherSpaces: [Int]
    ) -> UInt64 {
        var bound = UInt64(clamping: ownSpaces.min() ?? .max)
        let copy = UInt64(clamping: PlacementJudge.largestCopy(in: otherSpaces.max() ?? 0))
        if copy >= bounds.lowerBound { bound = min(bound, copy) }
        return min(max(bound, bounds.lowerBound), bounds.upperBound)
    }

    /// Whether a tablet is larger than `bound` bytes, and the requested split makes two parts of
    /// useful size. If `bound` is 0, tablets are never split by size.
    package static func isWorthIt(_ request: SplitRequest, above bound: UInt64) -> Bool {
        let (bytes, overflow) = request.bytesBelow.addingReportingOverflow(request.bytesFrom)
        guard bound > 0, !overflow, bytes > bound else { return false }
        return min(request.bytesBelow, request.bytesFrom) >= bound / smallestPartDivisor
    }

    /// Whether a split of the tablet may begin now. If so, the start is recorded.
    package mutating func beginIfAllowed(_ tablet: TabletID, now: Instant) -> Bool {
        begun = begun.filter { now < $0.value + SizeSplits.pause }
        guard begun[tablet] == nil else { return false }
        begun[tablet] = now
        return true
    }
}
