internal import TenonCore
internal import TenonDataDirectory
internal import TenonLog
internal import TenonNode
internal import TenonPeerWire
internal import TenonPeers

/// The durable memories of peers in the log of one disk (Rule I2).
///
/// Two comparisons show that a restart forgets nothing: a node with a drained log has the same
/// memories as its disk, and a restarted log returns them.
struct MemoryShadow {
    /// The time between two comparisons of a running node with its disk.
    private static let interval = TimeSpan.milliseconds(50)

    /// The memories and the objections, by their keys in the log.
    private var durable: [UInt64: PeerMemory] = [:]
    private var nextComparison = Instant.zero

    init() {}

    /// The memories that a restart has found.
    init(_ recovery: LogRecovery) {
        for (key, value) in recovery.metadata { apply(.metadata(key: key, value: value)) }
    }

    mutating func apply(_ record: LogRecord) {
        guard case .metadata(let key, let value) = record, key < PeerRegistry.objectionBit << 1
        else { return }
        durable[key] = try? PeerMemory(decoding: value)
    }

    /// Returns a durable memory that `found` lacks; nil if there is none.
    ///
    /// - Parameter doubtful: the records that a crash may have left on the disk or not.
    func loss(in found: MemoryShadow, doubtful: [LogRecord]) -> String? {
        var (possible, lost) = (self, durable.filter { found.durable[$0.key] != $0.value })
        for record in doubtful {
            possible.apply(record)
            lost = lost.filter { found.durable[$0.key] != possible.durable[$0.key] }
        }
        return lost.min { $0.key < $1.key }.map { "the log has lost \($1) under key \($0)" }
    }

    /// Returns a difference between the memories of a node and of its disk; nil if there is none.
    /// Only the log position of a peer may be newer than on the disk.
    mutating func difference(from node: Node, about hosts: [SimulatedHost], now: Instant) -> String?
    {
        let peers = hosts.lazy.map { UInt64($0.nodeID.rawValue) }
        let objections = peers.map { $0 | PeerRegistry.objectionBit }
        guard now >= nextComparison, node.probeIsLogDrained else { return nil }
        nextComparison = now + Self.interval
        for key in Array(peers) + objections {
            let (held, saved) = (node.probeMemory(underKey: key), durable[key])
            var aged = held
            if let held, let saved { aged?.position = min(held.position, saved.position) }
            guard aged != saved else { continue }
            let texts = [held, saved].map { $0.map { "\($0)" } ?? "nothing" }
            return "under key \(key), the node remembers \(texts[0]), and its log has \(texts[1])"
        }
        return nil
    }
}
