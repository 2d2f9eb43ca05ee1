/// The memory that the memtables and the log entries of all tablets share.
///
/// Each tablet bounds its own memtable, but a node can have thousands of tablets. So the node also
/// bounds the sum:
///
///     0 ───────────────── 3/4 ─────────────────────── bound ─────────────────────────▶ bytes
///       nothing happens       large tablets flush           their writes wait
///
/// A tablet is *large* above half of an equal share. All other tablets together use at most half of
/// the bound, so they never need to flush or to wait. Above the bound, followers pause, too
/// (``PausedFollowers``).
struct WriteMemory {
    /// The bound, which ``MemoryShares`` can lower.
    var bytesMax: Int
    /// Whether the node exceeds its budget although the bound is at its lowest (Rule Q7).
    var isOverBudget = false
    /// Bytes of all memtables, and of all log entries in memory.
    private(set) var bytes = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Whether large tablets must flush before their memtables are full.
    var wantsFlushes: Bool { bytes >= bytesMax / 4 * 3 }

    /// Whether the writes of large tablets must wait until flushes have freed memory.
    var isFull: Bool { bytes >= bytesMax }

    /// Whether a tablet with `tabletBytes` is large on a node with `tabletCount` tablets.
    func isLarge(_ tabletBytes: Int, among tabletCount: Int) -> Bool {
        tabletBytes > bytesMax / (2 * max(1, tabletCount))
    }

    /// Notes that a tablet uses `tabletBytes`, not `before`.
    mutating func note(_ tabletBytes: Int, before: Int) {
        bytes += tabletBytes - before
        precondition(bytes >= 0, "\(bytes) B of memtables and entries")
    }
}
