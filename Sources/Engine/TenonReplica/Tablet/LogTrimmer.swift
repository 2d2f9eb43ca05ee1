import TenonCore
import TenonRaft

/// Decides which flushed entries of a tablet stay in the log.
///
/// The replica itself no longer needs flushed entries. But a follower that lacks an entry needs a
/// whole snapshot if the leader's log does not have the entry any more.
struct LogTrimmer {
    /// The entries that the next trim keeps.
    enum Mode {
        /// Entries that followers lack, and the newest ``retainedBytes`` of entries. If this
        /// replica becomes leader, it can send these entries to followers that lag.
        case usual
        /// Only entries that followers lack, because the log is half full.
        case forSpace
        /// No flushed entries, because the log is nearly full or damaged.
        case everything
    }

    /// The largest number of entries that one turn trims: a few milliseconds of work (Rule S9).
    private static let entriesPerTurn = 16_384

    /// Set by the node when its log needs space. Returns to `usual` after a complete trim.
    var mode = Mode.usual
    /// Bytes of entries that usually stay in the log after a flush: the tablet's share of the
    /// node's bound.
    var retainedBytes: Int
    /// The last entry in a snapshot that the node is sending. The follower will need the entries
    /// after this entry.
    var snapshotHold: LogIndex?
    /// The last flushed entry that stays in the log for followers; nil if no entry stays for them.
    private var followersHold: LogIndex?
    /// Whether the last trim has left entries for the next turn.
    private(set) var isUnfinished = false

    init(retainedBytes: Int) { self.retainedBytes = retainedBytes }

    var isHeldForFollowers: Bool { followersHold != nil }

    /// Whether the followers have caught up with all entries that the last trim kept for them.
    func haveFollowersCaughtUp(_ raft: borrowing Raft) -> Bool {
        guard let hold = followersHold else { return false }
        return (raft.followersHave ?? hold) >= hold
    }

    /// Returns the last entry that followers and snapshots allow to trim. The caller applies
    /// further limits.
    ///
    /// - Parameter heldBytesMax: the size of the log, in bytes, above which no entry stays for
    ///   followers. A follower that lags then needs a snapshot.
    mutating func bound(flushed: LogIndex, _ raft: borrowing Raft, heldBytesMax: Int) -> LogIndex {
        followersHold = nil
        guard mode != .everything else { return flushed }
        let bound = min(flushed, snapshotHold ?? flushed)
        guard let had = raft.followersHave, had < bound, raft.payloadBytes <= heldBytesMax else {
            return bound
        }
        reached(.trimWaitsForFollower)
        followersHold = bound
        return had
    }

    /// Returns the position through which this turn trims the log; nil if nothing can be trimmed.
    mutating func point(notAbove bound: LogIndex, _ raft: borrowing Raft) -> LogPosition? {
        let isKeeping = mode == .usual && !isPlanted(.witnessDropsEarly)
        let point = raft.trimPoint(
            notAbove: bound, keepingBytes: isKeeping ? retainedBytes : 0,
            entriesMax: LogTrimmer.entriesPerTurn)
        if let point {
            precondition(
                point.index <= bound, "trimming through \(point.index), allowed through \(bound)")
        }
        isUnfinished =
            point.map {
                raft.basePosition.index.distance(to: $0.index) == LogTrimmer.entriesPerTurn
            } ?? false
        if !isUnfinished { mode = .usual }
        return point
    }
}
