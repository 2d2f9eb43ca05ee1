package import TenonCore
import TenonPeers
import TenonReplica
import TenonRequestGate
import TenonStore

/// Slows the snapshots that a node sends and receives while the node serves clients (Rule Q4).
///
/// A snapshot restores a lost copy, so it never stops. It also gets twice the speed of the node's
/// log, because the leader keeps all entries that are written during the transfer.
package final class SnapshotPace {
    typealias Load = RequestAdmission.Load

    /// The work of the node since its start.
    struct Work {
        /// Served requests, plus syncs of the log.
        var events = 0
        var logBytes = 0
    }

    /// The time for which a load counts after it was last seen.
    private static let memory = TimeSpan.seconds(1)
    private static let lightEventsPerSecondMin = 50
    /// The speeds that snapshots get in any case. A receiver has space for two senders.
    private static let bytesPerSecond = (sent: 32 << 20, sentIfFull: 8 << 20, received: 64 << 20)
    /// Under light load, a chunk has the bytes of this time. A request waits for a whole chunk, on
    /// the event loop and on the disk.
    private static let chunkSpan = TimeSpan.milliseconds(4)
    /// A smaller chunk ends a file, and is worth a pause only on a busy sender.
    private static let pausedBytesMin = 64 << 10

    private var until = (light: Instant.zero, busy: Instant.zero, full: Instant.zero)
    private var last = (work: Work(), at: Instant.zero)
    private var load: Load?
    private var logBytesPerSecond = 0
    /// The ends of the present pauses.
    private var nextSend: Instant?
    private var nextWrite: Instant?
    /// The chunks after which the transfers have paused.
    package private(set) var pacedChunks: UInt64 = 0

    /// False if no snapshot is wanted or under way, so that most turns look no further.
    var mayHaveWork = false

    /// Whether a transfer may load its next chunk.
    var allowsSend: Bool { nextSend == nil }
    /// Whether a transfer may write its next chunk. The sender waits for the confirmation.
    var allowsWrite: Bool { nextWrite == nil }
    /// The time for the next call of ``endPauses(now:)``.
    package var nextDeadline: Instant {
        min(nextSend ?? .distantFuture, nextWrite ?? .distantFuture)
    }

    private var sendRate: Int {
        (load == .full ? Self.bytesPerSecond.sentIfFull : Self.bytesPerSecond.sent)
            + 2 * logBytesPerSecond
    }

    /// Notes the pressure on the node's admission window, and the node's work.
    func note(_ pressure: Load?, _ work: Work, now: Instant) {
        let milliseconds = Int(max(1, now.since(last.at).wholeMilliseconds))
        logBytesPerSecond = max(0, work.logBytes - last.work.logBytes) * 1_000 / milliseconds
        let events = (work.events - last.work.events) * 1_000 / milliseconds
        last = (work, now)
        guard !isPlanted(.snapshotsUnpaced) else { return }
        if events >= Self.lightEventsPerSecondMin { until.light = now + Self.memory }
        if pressure != nil { until.busy = now + Self.memory }
        if pressure == .full { until.full = now + Self.memory }
        load =
            now < until.full ? .full : now < until.busy ? .busy : now < until.light ? .light : nil
    }

    /// Returns the size of the next chunk. Few chunks are in flight, so a distant peer needs large
    /// chunks. So does a busy node, on which each chunk waits for a thread and a turn.
    func chunkBytes(roundTrip: TimeSpan) -> Int {
        guard load == .light else { return SnapshotChunk.bytesMax }
        let milliseconds = Int(max(Self.chunkSpan, roundTrip / 2).wholeMilliseconds)
        return min(SnapshotChunk.bytesMax, (sendRate >> 10) * milliseconds)
    }

    /// Counts a chunk that leaves the node.
    func sent(_ bytes: Int, now: Instant) {
        guard let load, load != .light || bytes >= Self.pausedBytesMin else { return }
        nextSend = pause(after: nextSend, for: .seconds(bytes) / sendRate, now: now)
    }

    /// Counts bytes that leave for a replica on `node`. If the quorum needs this replica, a pause
    /// would only prolong the wait of all writes.
    func sent(_ bytes: Int, of tablet: Tablet, to node: NodeID, among peers: Peers, now: Instant) {
        guard tablet.hasQuorum(on: { $0 != node && peers.isAnswering($0) }) else { return }
        sent(bytes, now: now)
    }

    /// Counts a chunk that the node has written.
    func wrote(_ bytes: Int, now: Instant) {
        guard load != nil, bytes >= Self.pausedBytesMin else { return }
        let rate = Self.bytesPerSecond.received + 2 * logBytesPerSecond
        nextWrite = pause(after: nextWrite, for: .seconds(bytes) / rate, now: now)
    }

    /// Ends the pauses that are over. The caller then continues all transfers, so that none
    /// starves.
    func endPauses(now: Instant) {
        if let end = nextSend, end <= now { nextSend = nil }
        if let end = nextWrite, end <= now { nextWrite = nil }
    }

    private func pause(after end: Instant?, for span: TimeSpan, now: Instant) -> Instant {
        reached(.snapshotYielded)
        pacedChunks += 1
        return max(end ?? now, now) + span
    }
}
