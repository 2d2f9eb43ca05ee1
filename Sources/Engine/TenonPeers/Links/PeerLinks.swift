import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonWire

/// This node's links to its peers: the state of each link, and the messages that wait for it.
///
/// Each stream of a link has a ``StreamFlow``, so heartbeats pass the data that waits for a full
/// line. A link holds entries only up to ``linkBytesMax``. A tablet with more entries waits in a
/// queue until the link has space again.
struct PeerLinks {
    /// The waiting and unwritten bytes of a link at which entries stay in their tablets.
    static let linkBytesMax = 2 << 20
    /// The length in bytes above which a message without entries waits for the window, too.
    private static let shortBytesMax = 16 << 10

    struct Link {
        let node: NodeID
        let consensus: StreamFlow
        let bulk: StreamFlow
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
        var relayQueue = RelayQueue()

        /// The bytes of entries that the link accepts now.
        var freeBytes: Int {
            PeerLinks.linkBytesMax - unwrittenBytes - outbox.bytes - consensus.weight
        }
        /// The bytes of data per second that the peer has lately confirmed.
        var rate: Int { consensus.rate + bulk.rate }
        /// The bytes of data that wait for the line, or for their confirmation.
        var queuedBytes: Int {
            consensus.isPaced ? consensus.queuedBytes + bulk.queuedBytes : unwrittenBytes
        }
        /// Whether the line has held back data for about a second or longer.
        var isFull: Bool { consensus.isFull || bulk.isFull }
        /// The time at which the peer last confirmed data on the consensus stream.
        var progressedAt: Instant { consensus.progressedAt }
    }

    private(set) var all: [Link]
    /// The number of messages that were dropped as too long for a frame, since the last call of
    /// ``takeDroppedAsTooLong()``.
    private var droppedAsTooLong = 0
    /// The number of all messages for links that were up.
    private(set) var sentCount: UInt64 = 0
    private let nonce: UInt64
    private let compresses: Bool

    /// Creates the links. `nonce` names this boot, and `compresses` concerns entries on full lines.
    init(others: [NodeID], nonce: UInt64, compresses: Bool) {
        all = []
        self.nonce = nonce
        self.compresses = compresses
        setOthers(others)
    }

    /// Updates the list of peers. The links to peers that stay do not change.
    mutating func setOthers(_ others: [NodeID]) {
        all = others.sorted().map {
            self[$0]
                ?? Link(
                    node: $0, consensus: StreamFlow(nonce: nonce, compresses: compresses),
                    bulk: StreamFlow(nonce: nonce, compresses: false))
        }
    }

    private func index(of node: NodeID) -> Int? { all.indices.first { all[$0].node == node } }

    subscript(node: NodeID) -> Link? { index(of: node).map { all[$0] } }

    func flow(of node: NodeID, _ stream: PeerStream = .consensus) -> StreamFlow? {
        index(of: node).map { stream == .consensus ? all[$0].consensus : all[$0].bulk }
    }

    /// Notes that a stream is up.
    mutating func up(_ node: NodeID, _ stream: PeerStream) {
        guard let position = index(of: node) else { return }
        let isOff = isPlanted(.flowControlOff) || isPlanted(.frameUnbounded)
        flow(of: node, stream)?.reset(isPaced: !isOff)
        switch stream {
        case .consensus:
            all[position].isUp = true
            all[position].isUntried = false
            all[position].isGone = false
            all[position].problem = ""
        case .bulk: all[position].isBulkUp = true
        }
    }

    /// Notes that a stream to a peer is down.
    /// - Parameter isReset: whether the peer's host refused or closed the connection.
    mutating func down(_ node: NodeID, _ stream: PeerStream, problem: String, isReset: Bool) {
        guard let position = index(of: node) else { return }
        flow(of: node, stream)?.reset(isPaced: false)
        switch stream {
        case .consensus:
            // If the peer closes a working link, its process may still run.
            all[position].isGone = isReset && !all[position].isUp
            all[position].isUp = false
            all[position].isUntried = false
            all[position].problem = problem
            all[position].outbox = PeerOutbox()
            all[position].unwrittenBytes = 0
        case .bulk: all[position].isBulkUp = false
        }
    }

    mutating func noteProblem(_ problem: String, of node: NodeID) {
        guard let position = index(of: node) else { return }
        all[position].problem = problem
    }

    /// Queues a message, which leaves at the end of the turn. If the link is down, the message is
    /// dropped, because every sender repeats its messages.
    mutating func send(_ message: NodeMessage, to node: NodeID) {
        guard let position = index(of: node), all[position].isUp else { return }
        sentCount += 1
        switch message {
        case .relayed(let relayed):
            if all[position].consensus.admits(relayed.bytesEstimate, from: .relay) {
                if !all[position].outbox.append(message) { droppedAsTooLong += 1 }
                return
            }
            let (passing, waiting) = relayed.dividedForFullLine()
            if !passing.messages.isEmpty { _ = all[position].outbox.append(.relayed(passing)) }
            let queued = all[position].consensus.count(of: .relay)
            guard let waiting = all[position].relayQueue.admit(waiting, behind: queued) else {
                return
            }
            send(.relayed(waiting), of: waiting.bytesEstimate, from: .relay, at: position)
        case .cluster, .repairAnswer, .transaction:
            guard all[position].consensus.isPaced else { fallthrough }
            if let long = all[position].outbox.append(message, ifAtMost: Self.shortBytesMax) {
                enqueue(long, from: .other, at: position)
            }
        default: if !all[position].outbox.append(message) { droppedAsTooLong += 1 }
        }
    }

    /// Queues an append, which leaves when the window has space.
    mutating func send(append: RaftMessage, to node: NodeID) {
        guard let position = index(of: node), all[position].isUp else { return }
        sentCount += 1
        send(
            .raft(append), of: append.encodedBytesEstimate, from: .tablet(append.tablet),
            at: position)
    }

    private mutating func send(
        _ message: NodeMessage, of bytes: Int, from source: LinkBacklog.Source, at index: Int
    ) {
        if all[index].consensus.admits(bytes, from: source) {
            if !all[index].outbox.append(message) { droppedAsTooLong += 1 }
        } else {
            var writer = ByteWriter(capacity: bytes + 1)
            message.encode(to: &writer)
            enqueue(Bytes(writer.take()), from: source, at: index)
        }
    }

    private mutating func enqueue(_ message: Bytes, from source: LinkBacklog.Source, at index: Int)
    {
        guard message.count <= PeerOutbox.messageBytesMax else { return droppedAsTooLong += 1 }
        all[index].consensus.enqueue(message, from: source)
    }

    /// Returns the number of messages that were dropped as too long for a frame, since the last
    /// call.
    mutating func takeDroppedAsTooLong() -> Int {
        defer { droppedAsTooLong = 0 }
        return droppedAsTooLong
    }

    // MARK: Space on a link

    /// Returns the bytes of a tablet's entries that the link to a node accepts now; nil if the link
    /// is down, and drops them.
    func freeBytes(for tablet: TabletID, to node: NodeID) -> Int? {
        guard !isPlanted(.frameUnbounded), let position = index(of: node), all[position].isUp
        else { return nil }
        let flow = all[position].consensus
        return flow.holds(.tablet(tablet)) ? 0 : min(flow.space, all[position].freeBytes)
    }

    /// Whether a link takes an append of `tablet`. If it `yields`, waiting tablets must still be
    /// able to continue after it.
    func takesOldEntries(of tablet: TabletID, to node: NodeID, _ yields: Bool) -> Bool {
        guard let position = index(of: node), all[position].isUp else { return false }
        return !all[position].consensus.holds(.tablet(tablet))
            && all[position].freeBytes > (yields ? PeerLinks.linkBytesMax / 4 * 3 : 0)
    }

    /// Notes the number of bytes for a node that the server has not yet written to the socket.
    /// - Returns: whether tablets that wait for the link can continue.
    mutating func holds(_ bytes: Int, for node: NodeID) -> Bool {
        precondition(bytes >= 0, "\(bytes) unwritten bytes for node \(node)")
        guard let position = index(of: node) else { return false }
        all[position].unwrittenBytes = bytes
        return hasRoomForWaiting(at: position)
    }

    private func hasRoomForWaiting(at index: Int) -> Bool {
        !all[index].waiting.isEmpty
            && (!all[index].isUp || all[index].freeBytes >= PeerLinks.linkBytesMax / 2)
    }

    mutating func wait(_ tablet: TabletID, for node: NodeID) {
        guard let position = index(of: node) else { return }
        // A tablet with a waiting append joins the queue when that append has left.
        if !all[position].consensus.holds(.tablet(tablet)) { all[position].waiting.append(tablet) }
    }

    /// The largest number of waiting tablets that continue in a turn, for each link.
    private static let resumedPerTurn = 16

    /// Removes and returns the tablets that have waited longest for links that now have space.
    mutating func takeResumed() -> [TabletID] {
        var resumed: [TabletID] = []
        for index in all.indices where hasRoomForWaiting(at: index) {
            for _ in 0..<PeerLinks.resumedPerTurn {
                guard let tablet = all[index].waiting.takeFirst() else { break }
                resumed.append(tablet)
            }
        }
        return resumed
    }

    /// Whether tablets can continue on links that now have space, so that another turn should
    /// follow at once.
    var canResume: Bool { all.indices.contains { hasRoomForWaiting(at: $0) } }

    /// Lets the time of all windows pass.
    func beat(now: Instant, wallTime: WallTime) {
        for index in all.indices {
            all[index].consensus.beat(now: now, wallTime: wallTime)
            all[index].bulk.beat(now: now, wallTime: wallTime)
        }
    }

    func note(roundTrip: TimeSpan, to node: NodeID) {
        flow(of: node, .consensus)?.note(roundTrip: roundTrip)
        flow(of: node, .bulk)?.note(roundTrip: roundTrip)
    }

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

    /// Adds the frames of this turn to `effects`. Each frame begins with this node's durable log
    /// position (Rule I2).
    mutating func takeFrames(logPosition: UInt64, now: Instant, into effects: inout Effects) {
        for index in all.indices {
            if !all[index].outbox.isEmpty || all[index].consensus.hasNext {
                if effects.peerOutput.isEmpty { effects.peerOutput.reserveCapacity(all.count) }
                all[index].takeFrames(of: .consensus, logPosition, now: now, into: &effects)
            }
            if all[index].bulk.hasNext {
                all[index].takeFrames(of: .bulk, logPosition, now: now, into: &effects)
            }
        }
    }
}

extension PeerLinks.Link {
    /// Empties the outbox, and adds the data that the window of `stream` allows.
    fileprivate mutating func takeFrames(
        of stream: PeerStream, _ logPosition: UInt64, now: Instant, into effects: inout Effects
    ) {
        precondition(
            stream == .bulk ? isBulkUp && outbox.isEmpty : isUp,
            "\(outbox.bytes) B of messages wait for node \(node), whose link is down")
        let node = node
        let flow = stream == .consensus ? consensus : bulk
        var bytes = 0
        repeat {
            // The peer handles only whole frames, so a mark ends its frame.
            while flow.hasNext, let message = flow.takeNext(now: now, resuming: &waiting) {
                _ = outbox.append(.flow(message))
                if case .mark = message { break }
            }
            outbox.take(logPosition: logPosition) { frame in
                bytes += frame.count
                effects.peerOutput.append((node, stream, frame))
            }
        } while flow.hasNext
        if stream == .consensus { unwrittenBytes += bytes }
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
