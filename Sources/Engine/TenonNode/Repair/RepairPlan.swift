package import TenonCore
import TenonLog
package import TenonRaft

/// A record in the node's log which says that a replica has lost entries (Rule L7).
///
/// The log also marks the lost entries themselves, but entries from a leader replace these marks.
/// So this record stays until the replica is whole again. If the log has no vote and no entry of
/// the replica, all of them may be lost, and the replica stays closed.
package struct RepairNote: Hashable, Sendable {
    /// The replica that has lost entries. The record does not apply to a later replica of the
    /// tablet.
    package var replica: ReplicaID
    /// The end of the replica's log before the loss.
    package var last: LogPosition
    /// The replica's term before the loss. No lost entry has a newer term.
    package var term: Term

    package init(replica: ReplicaID, last: LogPosition, term: Term) {
        self.replica = replica
        self.last = last
        self.term = term
    }

    /// The highest bit in the metadata keys of these records. ``ReplicaRecord`` uses another bit.
    private static let keyBit: UInt64 = 1 << 62

    /// Returns the metadata key of a tablet's record.
    package static func key(of tablet: TabletID) -> UInt64 { keyBit | tablet.rawValue }

    /// Returns the tablet of a metadata key; nil if the key does not belong to such a record.
    package static func tablet(ofKey key: UInt64) -> TabletID? {
        key >> 62 == 1 ? TabletID(key & ~keyBit) : nil
    }

    /// Layout: version 1 · replica 8 · last index 8 · last term 8 · term 8.
    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 33)
        writer.uint8(1)
        writer.identifier(replica)
        writer.identifier(last.index)
        writer.identifier(last.term)
        writer.identifier(term)
        return Bytes(writer.take())
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else {
            throw .unknownKind(field: "repair note version", value: UInt64(version))
        }
        replica = try reader.identifier(ReplicaID.self)
        let index = try reader.identifier(LogIndex.self)
        last = LogPosition(index: index, term: try reader.identifier(Term.self))
        term = try reader.identifier(Term.self)
        try reader.finish()
    }
}

/// Divides a recovered log into the part that the replica can use, and the entries that are lost.
///
/// Damage below the store's last flush costs the replica nothing, because the store has the data.
/// But the replica can no longer send these entries to other replicas.
struct RepairPlan {
    /// The log in memory starts after this position.
    var base: LogPosition
    /// The usable entries, without a gap.
    var entries: [Entry]
    /// The loss that Raft must repair; nil if no entry is lost.
    var lost: Raft.Lost?
    /// The number of lost entries after the flush.
    var lostCount = 0

    init(_ recovered: RecoveredTablet, flushed: LogPosition, note: RepairNote?) {
        base = LogPosition(index: recovered.baseIndex, term: recovered.baseTerm)
        entries = recovered.entries
        var term = recovered.hardState?.term ?? .zero
        var last = LogPosition(index: recovered.last, term: recovered.lastTerm)
        if case .damaged(let ranges) = recovered.verdict {
            let isDamagedBelow = ranges.contains { $0.lowerBound <= flushed.index }
            if isDamagedBelow { skip(through: flushed, logEnd: last.index) }
        }
        let end = base.index.advanced(by: RepairPlan.contiguousCount(entries, after: base.index))
        let aside = entries.filter { $0.index > end }
        entries.removeAll { $0.index > end }
        if let note {
            let newest = entries.last?.term ?? base.term
            let isOver = aside.isEmpty && (end >= note.last.index || newest > note.term)
            if !isOver {
                term = max(term, note.term)
                if note.last.index > last.index { last = note.last }
            }
            guard !isOver || last.index > end else { return }
        }
        // A snapshot can bring the store ahead of the log. The entries up to the flush are then not
        // lost.
        guard last.index > max(end, flushed.index), !isPlanted(.damagedSuffixDropped) else {
            return
        }
        lostCount = end.distance(to: last.index) - aside.count
        lost = Raft.Lost(last: last, term: term, aside: aside)
    }

    /// Moves the start of the log to the flush. The entries after the flush are usable only if the
    /// log still has the entry at the flush: this entry proves that they follow the flushed data.
    /// Otherwise, they count as lost.
    private mutating func skip(through flushed: LogPosition, logEnd: LogIndex) {
        guard flushed.index > base.index else { return }
        let held = entries.first { $0.index == flushed.index }
        // This log does not lead up to the flush, so Raft resets the log when the group starts.
        // With the flush as its base, the log would seem to lead there. Raft would then not reset
        // the log, and a gap would remain on disk.
        let isOtherBranch = held.map { $0.term != flushed.term } ?? false
        if isOtherBranch || logEnd < flushed.index { return entries.removeAll() }
        reached(.damageBelowFlushPassed)
        base = flushed
        entries.removeAll { $0.index <= flushed.index || held == nil }
    }

    /// Returns the number of entries that follow `base` without a gap.
    private static func contiguousCount(_ entries: [Entry], after base: LogIndex) -> Int {
        var count = 0
        for entry in entries where entry.index > base {
            guard entry.index == base.advanced(by: count + 1) else { break }
            count += 1
        }
        return count
    }
}
