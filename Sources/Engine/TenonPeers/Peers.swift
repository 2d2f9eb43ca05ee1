package import TenonCore
package import TenonDataDirectory
package import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
package import TenonRaft
import TenonStore
package import TenonWire

/// The receiver of the messages that ``Peers`` has accepted during one call. ``Peers`` keeps no
/// listener.
package protocol PeerListener: AnyObject {
    /// Handles a message that is not about identities, relays or flow control.
    func received(_ message: NodeMessage, from node: NodeID, now: Instant)
    /// Handles a part of a snapshot. An error closes the link.
    func receivedBulk(_ body: Bytes, from node: NodeID, now: Instant) throws(DecodingError)
    /// Handles a change of the peers.
    func received(_ news: PeerNews, now: Instant)
}

/// A change of the peers that concerns the replicas.
package enum PeerNews {
    /// A peer, which may have restarted, is accepted. Its messages follow.
    case welcomed(NodeID)
    /// The cluster is formed, so that replicas may vote (Rule I1).
    case clusterFormed
}

/// The other nodes of the cluster: who they are, whether they answer, and the ways to them.
///
///     hello ─▶ handshake ─▶ inquiry ─▶ frames ─▶ listener
///     send ──▶ the direct link, or a relay ─▶ endTurn ─▶ frames for the server
///
/// No message reaches a ``PeerListener`` before the identity of its sender is checked (Rule I2).
package final class Peers {
    /// The bytes that may wait for a link before entries stay in their tablets.
    package static var linkBytesMax: Int { PeerLinks.linkBytesMax }

    let loop: NodeLoop
    let cluster: ClusterView
    let configuration: NodeConfiguration
    let id: NodeID
    /// The changes that no listener has got yet. They precede the next message or turn.
    var news: [PeerNews] = []

    /// The identity in this node's folder.
    package internal(set) var identity: FolderIdentity
    package internal(set) var formation: Formation { didSet { noteFormation() } }
    /// Nil unless the data directory is below the oldest live cluster version.
    var migration: ClusterMigration? { didSet { noteFormation() } }
    var registry: PeerRegistry
    /// Inquiries about peers. Until an inquiry ends, this node does not handle the peer's messages.
    var inquiries = PeerInquiries()
    /// The history of this node's folder, which peers compare with their memories.
    var standing: FolderStanding

    var links: PeerLinks
    /// Heartbeats with other nodes, the routes to them, and the idle groups (Rule C9).
    package var heartbeats: NodeHeartbeats
    /// Consensus messages of this turn that pass through a third node (Rule C8).
    var relays = RelayOutbox()
    /// Messages about the cluster that this node sends to itself.
    var ownMessages: [ClusterMessage] = []

    /// Creates the peers of the directory's first copy.
    ///
    /// - Parameter memories: the log's records about peers.
    package init(
        _ loop: NodeLoop, identity: FolderIdentity, standing: FolderStanding,
        formation: Formation, memories: [(key: UInt64, memory: PeerMemory)]
    ) {
        self.loop = loop
        cluster = loop.cluster
        configuration = loop.configuration
        id = loop.id
        self.identity = identity
        self.standing = standing
        self.formation = formation
        let members = identity.withoutLost(cluster.directory.nodes).map(\.id)
        let others = members.filter { $0 != loop.id }
        registry = PeerRegistry(
            me: id, members: members, memberListDigest: identity.memberListDigest)
        for (key, memory) in memories { registry.restore(memory, underKey: key) }
        links = PeerLinks(
            others: others, nonce: identity.nonce, compresses: configuration.compressesLinks)
        heartbeats = NodeHeartbeats(
            boot: identity.boot, others: others, timers: configuration.timers)
        let oldest = configuration.clusterVersions.lowerBound
        if identity.clusterVersion < oldest {
            let lost = configuration.migratesWithout
            let awaited = cluster.directory.nodes.filter {
                others.contains($0.id) && !lost.contains($0.name)
            }
            migration = ClusterMigration(
                to: oldest, others: awaited, lostCount: others.count - awaited.count,
                ownCopy: cluster.directory.version)
        }
        noteFormation()
    }

    /// Whether the formation is complete, so that members can have data.
    var isFounded: Bool { formation.cluster != nil }

    /// Whether this node votes and serves: the cluster is formed, and no migration waits.
    ///
    /// Each turn asks many times, so the answer is stored.
    package private(set) var isFormed = false

    private func noteFormation() { isFormed = isFounded && migration == nil }

    /// Whether `node` is this node, or has accepted this node's link.
    package func isAnswering(_ node: NodeID) -> Bool { node == id || links[node]?.isUp ?? false }

    /// Whether `node` answers, or a third node relays messages to it.
    package func isReachable(_ node: NodeID) -> Bool {
        isAnswering(node) || heartbeats.via(node) != nil
    }

    /// Whether a recent round trip proves that `node` is alive (Rule C1).
    package func isFresh(_ node: NodeID, now: Instant) -> Bool {
        heartbeats.isFresh(node, now: now, bound: configuration.timers.electionMin)
    }

    /// Whether no process listens at the address of `node`; nil unless `node` is a peer.
    package func isGone(_ node: NodeID) -> Bool? { links[node]?.isGone }

    /// Whether the bulk stream to `node` takes messages.
    package func isBulkUp(_ node: NodeID) -> Bool { links[node]?.isBulkUp ?? false }

    /// Returns the state of each link, for the node's status.
    package func status(now: Instant) -> [NodeStatus.Peer] {
        links.all.map { link in
            let roundTrip = heartbeats[link.node]?.pulse.roundTrip ?? .zero
            var peer = NodeStatus.Peer(
                node: link.node, isConnected: link.isUp,
                roundTripMicroseconds: roundTrip.nanoseconds / 1_000, problem: link.problem)
            peer.isAnswering = isFresh(link.node, now: now)
            peer.relay = heartbeats.via(link.node) ?? NodeID(0)
            peer.bytesPerSecond = UInt64(clamping: link.rate)
            peer.queuedBytes = UInt64(clamping: link.queuedBytes)
            peer.isFull = link.isFull
            return peer
        }
    }

    /// Follows a change of the directory's nodes. Returns the idle groups that may have to wake.
    package func adopt(_ all: [Directory.Node]) -> [TabletID] {
        let nodes = identity.withoutLost(all)
        guard nodes.contains(where: { $0.id == id }) else {
            endAsRemoved()
            return []
        }
        for link in links.all where !nodes.contains(where: { $0.id == link.node }) {
            // The removed node is told at once, because this cluster will not answer that node any
            // more.
            if let frame = links.lastFrame(
                .cluster(.removedNode(cluster.directory.version)), to: link.node,
                logPosition: loop.log.promisedPosition)
            {
                loop.effects.peerOutput.append((link.node, .consensus, frame))
            }
            loop.effects.peersToClose.append((link.node, "it was removed from the cluster"))
        }
        registry.setMembers(nodes.map(\.id))
        let others = nodes.filter { $0.id != id }
        links.setOthers(others.map(\.id))
        inquiries.setOthers(others.map(\.id))

        cluster.addresses.setNodes(nodes)
        loop.effects.peersWanted = cluster.addresses.wanted
        return heartbeats.setOthers(others.map(\.id))
    }

    // MARK: Links

    /// Notes that a link from this node to a peer is up. Both nodes have accepted each other.
    package func linkUp(_ node: NodeID, _ stream: PeerStream) {
        links.up(node, stream)
        if stream == .consensus { cluster.addresses.linkUp(node) }
    }

    /// Notes that a link from this node was closed, or could not be opened.
    ///
    /// - Parameter isReset: whether the peer refused or closed the connection.
    /// - Returns: whether the peer's process has probably ended.
    package func linkDown(_ node: NodeID, _ stream: PeerStream, problem: String, isReset: Bool)
        -> Bool
    {
        // A refusal at one of two addresses does not show that the peer has ended.
        let isReset = isReset && !cluster.addresses.isInDoubt(node)
        if stream == .consensus { updateAddress(of: node) { $0.linkDown(node) } }
        links.down(node, stream, problem: problem, isReset: isReset)
        if links[node]?.isGone == true, !inquiries.isEmpty {
            inquiries.gone(node)
            loop.wantTurn()
        }
        formation.lost(node)
        saveMemory(of: node)
        return isReset && stream == .consensus
    }

    /// Notes how many bytes of the consensus stream the server still holds for a peer.
    package func linkHolds(_ node: NodeID, unwrittenBytes: Int) {
        if links.holds(unwrittenBytes, for: node) { loop.wantTurn() }
    }

    /// Returns the bytes of a tablet's entries that the link to `node` takes in this turn; nil if
    /// the link sets no bound.
    package func freeBytes(for tablet: TabletID, to node: NodeID) -> Int? {
        links.freeBytes(for: tablet, to: node)
    }

    /// Whether the way to `node` takes archived entries of a tablet.
    ///
    /// - Parameter yields: whether they must leave space for the new entries of other tablets.
    package func takesOldEntries(of tablet: TabletID, to node: NodeID, _ yields: Bool) -> Bool {
        links.takesOldEntries(of: tablet, to: entryRelay(to: node) ?? node, yields)
    }

    /// Lets a tablet wait until the way to `node` takes entries again.
    package func wait(_ tablet: TabletID, for node: NodeID) {
        reached(.entriesAwaitedLink)
        links.wait(tablet, for: entryRelay(to: node) ?? node)
    }

    /// Removes and returns the tablets whose links take entries again.
    package func takeResumed() -> [TabletID] { links.takeResumed() }

    /// Lets the flow control of all links make its regular step, before a round of heartbeats.
    package func beat(now: Instant) { links.beat(now: now, wallTime: loop.clock.ownTime) }

    /// Sends the changes of the sets of idle groups that this node leads (Rule C9).
    package func sendIdleChanges() {
        if heartbeats.hasUnsentChanges {
            heartbeats.sendChanges(epoch: identity.epoch, over: &links)
        }
    }

    /// The round trips of the routes to the peers (Rule C1).
    package var roundTrips: RoundTrips { heartbeats.roundTrips }
    /// Whether any peer is reached through a relay (Rule C8).
    package var relaysAny: Bool { heartbeats.relaysAny }
    /// Whether all groups of this node are idle, and no peer owes an answer.
    package var isIdle: Bool { heartbeats.isIdle }

    /// Returns the time of the next heartbeat, or at which a peer has been silent for `patience`.
    package func nextDeadline(patience: TimeSpan) -> Instant {
        heartbeats.nextDeadline(patience: patience)
    }

    /// Tells the flow control of a link the round trip of a heartbeat.
    package func note(roundTrip: TimeSpan, to node: NodeID) {
        links.note(roundTrip: roundTrip, to: node)
    }

    // MARK: Sending

    /// Sends a message on the direct link. The message is lost if the link is down.
    package func send(_ message: NodeMessage, to node: NodeID) { links.send(message, to: node) }

    /// The number of messages that this process has queued for other nodes.
    package var sentMessageCount: UInt64 { links.sentCount }

    /// Sends a message to all other nodes.
    package func sendToAll(_ message: NodeMessage) {
        for link in links.all { links.send(message, to: link.node) }
    }

    /// Sends a message about the cluster to a node, which may be this one.
    package func tell(_ message: ClusterMessage, to node: NodeID) {
        guard node == id else { return links.send(.cluster(message), to: node) }
        ownMessages.append(message)
        loop.schedule.wantRounds()
    }

    /// Removes and returns the messages that this node has sent to itself; nil if there are none.
    package func takeOwnMessages() -> [ClusterMessage]? {
        ownMessages.isEmpty ? nil : exchange(&ownMessages, with: [])
    }

    /// Sends a part of a snapshot on the bulk stream.
    package func sendBulk(_ message: SnapshotMessage, _ key: SnapshotKey) {
        let bytes = if case .chunk(_, let chunk) = message { chunk.bytes.count } else { 0 }
        var writer = ByteWriter(capacity: bytes + 256)
        if let flow = links.flow(of: key.peer, .bulk), flow.isPaced {
            message.encode(tablet: key.tablet, transfer: key.transfer, to: &writer)
            return flow.enqueue(Bytes(writer.take()), from: .snapshot(key.transfer))
        }
        writer.frame(.peerBulk) {
            message.encode(tablet: key.tablet, transfer: key.transfer, to: &$0)
        }
        loop.effects.peerOutput.append((key.peer, .bulk, writer.take()))
    }

    /// Drops the parts of a snapshot that still wait for the line.
    package func dropBulk(_ key: SnapshotKey) {
        links.flow(of: key.peer, .bulk)?.drop(.snapshot(key.transfer))
    }

    /// Returns the time at which the line last moved; nil unless a part of the snapshot waits.
    package func lineProgress(before key: SnapshotKey) -> Instant? {
        links.flow(of: key.peer, .bulk).flatMap {
            $0.holds(.snapshot(key.transfer)) ? $0.progressedAt : nil
        }
    }

    /// Returns the time at which a piece of any snapshot last arrived from `node`.
    package func lastBulkPiece(from node: NodeID) -> Instant {
        links.flow(of: node, .bulk)?.joinedAt ?? .zero
    }

    /// Passes the messages of this turn to the server, as frames.
    package func endTurn(now: Instant) {
        links.takeFrames(logPosition: loop.log.promisedPosition, now: now, into: &loop.effects)
        if links.canResume { loop.wantTurn() }
        let dropped = links.takeDroppedAsTooLong()
        guard dropped > 0 else { return }
        reached(.messageTooLongDropped)
        loop.notice(
            .error, .messageDropped,
            "\(dropped) messages to other nodes were too long to be sent: please report")
    }
}
