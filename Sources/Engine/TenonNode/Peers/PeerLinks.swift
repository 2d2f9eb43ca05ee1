import TenonCore
import TenonWire

/// This node's links to its peers: the state of each link, and the messages that wait for it.
///
/// Heartbeats use the same connection as log entries, and wait behind all unwritten bytes. So a
/// link accepts entries only up to ``linkBytesMax``. A tablet with more entries waits in a queue
/// until the link has space again.
struct PeerLinks {
    /// The unwritten bytes of a link at which entries have to wait. A higher bound uses a fast
    /// network better, and a lower bound lets heartbeats through sooner.
    static let linkBytesMax = 2 << 20

    struct Link {
        let node: NodeID
        /// Whether the peer has accepted this node's consensus stream.
        var isUp = false
        /// Whether the peer has accepted this node's bulk stream. Messages that this node sends
        /// before are lost.
        var isBulkUp = false
        /// Whether the last connection was refused, or was closed before the link was up. Usually,
        /// no process listens there. But a peer that this node refuses also counts as gone.
        var isGone = false
        /// Whether the first attempt of this process to reach the peer is still under way.
        var isUntried = true
        var outbox = PeerOutbox()
        /// The last problem of the link, for the node's status; empty while the link works.
        var problem = "not connected yet"
        /// Bytes that the server has accepted, but not yet written to the socket.
        var unwrittenBytes = 0
        /// Tablets whose entries for the peer wait for space on the link.
        var waiting = TabletQueue()

        /// The bytes of entries that the link accepts now.
        var freeBytes: Int { PeerLinks.linkBytesMax - unwrittenBytes - outbox.bytes }
    }

    private(set) var links: [Link]
    /// The number of messages that were dropped as too long for a frame, since the last call of
    /// ``takeDroppedAsTooLong()``.
    private var droppedAsTooLong = 0

    init(others: [NodeID]) {
        links = others.sorted().map { Link(node: $0) }
    }

    /// Updates the list of peers. The links to peers that stay do not change.
    mutating func setOthers(_ others: [NodeID]) {
        links = others.sorted().map { self[$0] ?? Link(node: $0) }
    }

    private func index(of node: NodeID) -> Int? { links.firstIndex { $0.node == node } }

    subscript(node: NodeID) -> Link? { index(of: node).map { links[$0] } }

    mutating func up(_ node: NodeID, _ stream: PeerStream) {
        guard let place = index(of: node) else { return }
        switch stream {
        case .consensus:
            links[place].isUp = true
            links[place].isUntried = false
            links[place].isGone = false
            links[place].problem = ""
        case .bulk: links[place].isBulkUp = true
        }
    }

    /// Notes that a stream to a peer is down.
    /// - Parameter isReset: whether the peer's host refused or closed the connection.
    mutating func down(_ node: NodeID, _ stream: PeerStream, problem: String, isReset: Bool) {
        guard let place = index(of: node) else { return }
        switch stream {
        case .consensus:
            // If the peer closes a working link, its process may still run.
            links[place].isGone = isReset && !links[place].isUp
            links[place].isUp = false
            links[place].isUntried = false
            links[place].problem = problem
            links[place].outbox = PeerOutbox()
            links[place].unwrittenBytes = 0
        case .bulk: links[place].isBulkUp = false
        }
    }

    mutating func noteProblem(_ problem: String, of node: NodeID) {
        guard let place = index(of: node) else { return }
        links[place].problem = problem
    }

    /// Queues a message, which leaves at the end of the turn. If the link is down, the message is
    /// dropped, because every sender repeats its messages.
    mutating func send(_ message: NodeMessage, to node: NodeID) {
        guard let place = index(of: node), links[place].isUp else { return }
        if !links[place].outbox.append(message) { droppedAsTooLong += 1 }
    }

    /// Returns the number of messages that were dropped as too long for a frame, since the last
    /// call.
    mutating func takeDroppedAsTooLong() -> Int {
        defer { droppedAsTooLong = 0 }
        return droppedAsTooLong
    }

    // MARK: Space on a link

    /// Returns the bytes of entries that the link to a node accepts now. A link that is down
    /// accepts any number, because it drops them.
    func freeBytes(to node: NodeID) -> Int {
        guard !isPlanted(.frameUnbounded), let place = index(of: node) else { return .max }
        return links[place].isUp ? links[place].freeBytes : .max
    }

    /// Notes the number of bytes for a node that the server has not yet written to the socket.
    /// - Returns: whether tablets that wait for the link can continue.
    mutating func holds(_ bytes: Int, for node: NodeID) -> Bool {
        precondition(bytes >= 0, "\(bytes) unwritten bytes for node \(node)")
        guard let place = index(of: node) else { return false }
        links[place].unwrittenBytes = bytes
        return hasRoomForWaiting(links[place])
    }

    private func hasRoomForWaiting(_ link: Link) -> Bool {
        !link.waiting.isEmpty && (!link.isUp || link.freeBytes >= PeerLinks.linkBytesMax / 2)
    }

    mutating func wait(_ tablet: TabletID, for node: NodeID) {
        guard let place = index(of: node) else { return }
        links[place].waiting.append(tablet)
    }

    /// The largest number of waiting tablets that continue in a turn, for each link.
    private static let resumedPerTurn = 16

    /// Removes and returns the tablets that have waited longest for links that now have space.
    mutating func takeResumed() -> [TabletID] {
        var resumed: [TabletID] = []
        for place in links.indices where hasRoomForWaiting(links[place]) {
            for _ in 0..<PeerLinks.resumedPerTurn {
                guard let tablet = links[place].waiting.takeFirst() else { break }
                resumed.append(tablet)
            }
        }
        return resumed
    }

    /// Whether tablets can continue on links that now have space, so that another turn should
    /// follow at once.
    var canResume: Bool { links.contains(where: hasRoomForWaiting) }

    // MARK: Frames

    /// Returns a frame with a single message, which does not wait in the outbox. Returns nil if the
    /// link is down.
    func lastFrame(_ message: NodeMessage, to node: NodeID, logPosition: UInt64) -> [UInt8]? {
        guard let link = self[node], link.isUp else { return nil }
        var outbox = PeerOutbox()
        var frame: [UInt8]?
        if outbox.append(message) { outbox.take(logPosition: logPosition) { frame = $0 } }
        return frame
    }

    /// Removes and returns the frames of this turn. Each frame begins with this node's durable log
    /// position (Rule I2).
    mutating func takeFrames(logPosition: UInt64) -> [(NodeID, PeerStream, [UInt8])] {
        var frames: [(NodeID, PeerStream, [UInt8])] = []
        for place in links.indices where !links[place].outbox.isEmpty {
            precondition(
                links[place].isUp,
                "\(links[place].outbox.bytes) B of messages wait for node \(links[place].node), "
                    + "whose link is down")
            let node = links[place].node
            var bytes = 0
            frames.reserveCapacity(links.count)
            links[place].outbox.take(logPosition: logPosition) { frame in
                bytes += frame.count
                frames.append((node, .consensus, frame))
            }
            links[place].unwrittenBytes += bytes
        }
        return frames
    }
}

/// A queue of tablets in order of arrival, without duplicates.
struct TabletQueue {
    private var order = FIFO<TabletID>()
    private var members: Set<TabletID> = []

    var isEmpty: Bool { order.isEmpty }

    mutating func append(_ tablet: TabletID) {
        if members.insert(tablet).inserted { order.append(tablet) }
    }

    mutating func takeFirst() -> TabletID? {
        guard !order.isEmpty else { return nil }
        let first = order.removeFirst()
        members.remove(first)
        precondition(
            members.count == order.count,
            "\(order.count) tablets wait in order, but \(members.count) are members")
        return first
    }
}
