import TenonCore

/// Whether the node's log lacks space, and whether waiting will help (Rule L6).
///
/// After many writes, the log is short until flushes have freed space. New writes wait for these
/// flushes, and the leaders stay. If the node cannot write tables, for example because the disk is
/// full, the shortage lasts. A node with log space then takes over the leadership.
struct LogShortage {
    /// Whether only records that free space may be proposed.
    private(set) var isShort = false
    /// Whether waiting will not help, because the node cannot write tables, or has been short of
    /// log space for too long.
    private(set) var isLasting = false
    /// Whether the log is short although the node writes tables. The disk is then slow, not full.
    private(set) var isBacklog = false
    private var since = Instant.zero

    /// The time that a log may be short while its node writes tables.
    private static let patience = TimeSpan.seconds(10)
    /// The time in which only the tablets with the oldest entries flush.
    private static let oldestFirst = TimeSpan.seconds(1)

    /// Whether the flushes of the tablets with the oldest entries have not ended the shortage.
    func needsAllTablets(now: Instant) -> Bool {
        isShort && now.since(since) >= LogShortage.oldestFirst
    }

    /// Updates the shortage.
    ///
    /// - Parameter canFlush: whether the node's stores can write their files.
    /// - Returns: whether the shortage has changed.
    mutating func note(isShort: Bool, canFlush: Bool, now: Instant) -> Bool {
        let before = (self.isShort, isLasting, isBacklog)
        if isShort, !self.isShort { since = now }
        self.isShort = isShort
        isLasting = isShort && (!canFlush || now.since(since) >= LogShortage.patience)
        isBacklog = isShort && canFlush
        return before != (self.isShort, isLasting, isBacklog)
    }
}
