import TenonCore
import TenonStore

/// Slows the snapshots that a node sends while the node has many requests (Rule Q4).
///
/// A snapshot restores a lost copy, so it never stops. It also gets twice the speed of the node's
/// log, because the leader keeps all entries that are written during the transfer.
struct SnapshotPace {
    /// The load of a node, each with the bytes per second that snapshots get in any case.
    enum Load: UInt64 {
        /// Many requests are running: 32 MiB.
        case busy = 0x200_0000
        /// Requests wait for space in the window: 8 MiB.
        case full = 0x80_0000
    }

    /// The time for which a load counts after it was last seen.
    private static let memory = TimeSpan.seconds(1)

    private var busyUntil = Instant.zero
    private var fullUntil = Instant.zero
    private var log = (bytes: UInt64(0), at: Instant.zero)
    private var bytesPerSecond: UInt64?
    private var nextChunk = Instant.zero
    /// The chunks after which the transfers have paused.
    private(set) var pacedChunks: UInt64 = 0

    /// Notes the present load, and the bytes that the log has written since the node's start.
    mutating func note(_ load: Load?, logBytes: UInt64, now: Instant) {
        if load != nil { busyUntil = now + Self.memory }
        if load == .full { fullUntil = now + Self.memory }
        let milliseconds = UInt64(max(1, now.since(log.at).wholeMilliseconds))
        let logRate = (logBytes - min(logBytes, log.bytes)) * 1_000 / milliseconds
        log = (logBytes, now)
        let lasting: Load? = now < fullUntil ? .full : now < busyUntil ? .busy : nil
        bytesPerSecond = lasting.map { $0.rawValue + 2 * logRate }
    }

    /// Whether a transfer may load its next chunk.
    func allowsChunk(now: Instant) -> Bool { now >= nextChunk || isPlanted(.snapshotsUnpaced) }

    /// Counts a chunk that leaves the node.
    mutating func sent(_ chunk: SnapshotChunk, now: Instant) {
        guard let bytesPerSecond else { return }
        reached(.snapshotYielded)
        pacedChunks += 1
        nextChunk = max(nextChunk, now) + .seconds(chunk.bytes.count) / Int(bytesPerSecond)
    }
}
