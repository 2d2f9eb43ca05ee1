package import TenonCore

/// Trimmed entries that the node keeps, and sends instead of a snapshot (Rule C17).
///
/// Trimmed entries are committed, so every later leader has them, too. Any leader may send them.
extension Raft {
    /// Consecutive entries of a log.
    package struct Stretch: Sendable {
        /// The position before the first entry.
        package let previous: LogPosition
        package let entries: [Entry]

        package init(previous: LogPosition, entries: [Entry]) {
            (self.previous, self.entries) = (previous, entries)
        }

        package var last: LogIndex { previous.index.advanced(by: entries.count) }

        /// Returns parts of at most `bytesMax` bytes, or of a single entry.
        package func divided(bytesMax: Int) -> [Stretch] {
            var (parts, start, bytes) = ([Stretch](), 0, 0)
            for end in entries.indices.map({ $0 + 1 }) {
                bytes += entries[end - 1].encodedBytes
                guard end == entries.count || bytes + entries[end].encodedBytes > bytesMax else {
                    continue
                }
                let before = start == 0 ? previous : entries[start - 1].position
                parts.append(Stretch(previous: before, entries: Array(entries[start..<end])))
                (start, bytes) = (end, 0)
            }
            return parts
        }
    }

    /// A leader's knowledge of a follower that waits for a snapshot.
    package struct Lag: Sendable {
        /// The follower has the leader's log on disk through this index.
        package let match: LogIndex
        /// The last index through which the logs may agree.
        package let possibleMatch: LogIndex
        package let applied: LogIndex
        package let isLogFull: Bool
    }

    /// Returns the entries that ``trim(through:)`` would remove.
    package func stretch(through index: LogIndex) -> Stretch {
        Stretch(
            previous: log.base,
            entries: log.entries(from: log.firstIndex, through: index, bytesMax: .max))
    }

    /// The last index that all other voters with data have acknowledged; nil unless this replica
    /// leads. The receiver of a snapshot counts with the snapshot's index, also if it is a learner.
    package var slowestCopy: LogIndex? {
        guard role == .leader else { return nil }
        return leadership.progress.reduce(log.lastIndex) { slowest, progress in
            let counts = membership.isVoter(progress.replica) || progress.snapshotIndex != nil
            guard counts, !progress.member.isWitness else { return slowest }
            return min(slowest, max(progress.match, progress.snapshotIndex ?? .zero))
        }
    }

    /// Reports that a snapshot through `index` is on its way to `follower`.
    package mutating func snapshotBegan(to follower: ReplicaID, at index: LogIndex) {
        guard role == .leader, let position = leadership.position(of: follower) else { return }
        leadership.progress[position].snapshotIndex = index
    }

    /// Returns nil unless this replica leads, and `follower` waits for a snapshot.
    package func lag(of follower: ReplicaID) -> Lag? {
        guard role == .leader, let position = leadership.position(of: follower),
            case let progress = leadership.progress[position], progress.state == .snapshot
        else { return nil }
        return Lag(
            match: progress.match,
            possibleMatch: max(progress.match, progress.lastHint ?? log.lastIndex),
            applied: progress.applied, isLogFull: progress.isLogFull)
    }

    /// Returns the append of trimmed entries; nil if this replica must send none.
    package func append(of stretch: Stretch, to follower: ReplicaID) -> RaftMessage? {
        guard role == .leader, !leadership.isMuted, stretch.last <= log.base.index else {
            return nil
        }
        let append = RaftMessage.Append(
            previous: stretch.previous, commit: commit, entries: stretch.entries)
        return message(.append(append), to: follower)
    }
}
