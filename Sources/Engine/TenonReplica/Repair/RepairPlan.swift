import TenonCore
import TenonLog
import TenonNodeLoop
import TenonRaft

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
