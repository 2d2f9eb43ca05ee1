package import TenonCore
package import TenonPeerWire
package import TenonWire

/// Decides which peers this node accepts, and remembers these peers (Rule I2).
///
/// The registry refuses a peer for each of these reasons:
///
/// - There is no common protocol version, or the peer lacks this node's cluster version (Rule U1).
/// - The peer belongs to another cluster, or a recovery has ended its epoch (Rule C10).
/// - The peer is not a member, looks for another node, or has other common settings.
/// - The data directory differs from the remembered folder, because the node was wiped.
/// - The folder's `BootHistory` lacks the remembered boot or log position. The folder was then
///   replaced by an older copy, or was cloned.
/// - The folder lacks an *objection*: another node's memory that has exposed an earlier process of
///   the peer (``PeerInquiries``).
///
/// Only a boot that contains this node's memory replaces that memory.
package struct PeerRegistry: Sendable {
    /// Time after which the node writes a changed log position of a peer to its own log.
    static let rememberEvery = TimeSpan.seconds(60)
    /// The same time while this node writes entries, which an old image of the peer would lack.
    static let rememberBusyEvery = TimeSpan.seconds(1)
    /// Number of the peer's new log batches after which the node writes the position earlier. A
    /// batch has at least 4 KiB, so these batches have at least 64 MiB.
    static let rememberPositions: UInt64 = 16_384

    /// The memory of a peer, and its last write to this node's log.
    private struct Record {
        var memory: PeerMemory
        var writtenAt: Instant
        var writtenPosition: UInt64
    }

    private let me: NodeID
    private var members: [NodeID]
    private let memberListDigest: UInt64
    /// The memories by node. Some of these nodes may not be in `members`, because this node's list
    /// of members can be outdated.
    private var records: [NodeID: Record] = [:]
    private var objections: [NodeID: PeerMemory] = [:]
    /// The last hello of each peer that this node's memories did not refuse.
    private var hellos: [NodeID: PeerHello] = [:]
    /// The peers whose last hello an objection has refuted.
    private var refuted: Set<NodeID> = []
    private var nextBusyWrite = Instant.zero

    /// The metadata key of a memory is the node's number. An objection has this bit in addition.
    package static let objectionBit: UInt64 = 1 << 32

    package init(me: NodeID, members: [NodeID], memberListDigest: UInt64) {
        self.me = me
        self.members = members.sorted()
        self.memberListDigest = memberListDigest
    }

    /// Sets the nodes of the cluster.
    package mutating func setMembers(_ members: [NodeID]) { self.members = members.sorted() }

    /// Restores the memory of `node` that the log contains.
    package mutating func restore(_ memory: PeerMemory, of node: NodeID) {
        records[node] = Record(
            memory: memory, writtenAt: .zero, writtenPosition: memory.position)
    }

    /// Restores the memory or the objection that the log has under `key`.
    mutating func restore(_ memory: PeerMemory, underKey key: UInt64) {
        let node = NodeID(UInt32(truncatingIfNeeded: key))
        guard key & Self.objectionBit != 0 else { return restore(memory, of: node) }
        if !isPlanted(.objectionNotRestored) { objections[node] = memory }
    }

    /// Returns the memory or the objection that belongs under `key` in the log.
    func memory(underKey key: UInt64) -> PeerMemory? {
        let node = NodeID(UInt32(truncatingIfNeeded: key))
        return key & Self.objectionBit == 0 ? memory(of: node) : objections[node]
    }

    /// Returns all memories that the folder of `node` must contain.
    func evidence(about node: NodeID) -> [PeerMemory] {
        [memory(of: node), objections[node]].compactMap(\.self)
    }

    package func memory(of node: NodeID) -> PeerMemory? {
        records[node]?.memory
    }

    /// Notes a hello that this node does not refuse. From now on, only its process speaks for the
    /// peer.
    package mutating func greeted(by hello: PeerHello) {
        hellos[hello.identity.node] = hello
        refuted.remove(hello.identity.node)
    }

    /// Returns the hello of the process that speaks for `node`; nil if there is none.
    func speaker(of node: NodeID) -> PeerHello? { isRefuted(node) ? nil : hellos[node] }

    /// Whether an objection has refuted the last hello of `node`.
    func isRefuted(_ node: NodeID) -> Bool { refuted.contains(node) }

    /// Returns the newest cluster version that a peer knows; nil before its first hello.
    func program(of node: NodeID) -> ClusterVersion? { hellos[node]?.clusterVersion }

    /// Returns the reason to refuse `hello`; nil if this node accepts the peer.
    ///
    /// - Parameters:
    ///   - cluster: the cluster of this node; ``ClusterID/none`` before the formation.
    ///   - logic: the cluster version that each member's program must know.
    package func refusal(
        of hello: PeerHello, cluster: ClusterID, epoch: Epoch, logic: ClusterVersion = .oldestLive
    ) -> String? {
        let peer = hello.identity
        guard hello.versions.agreed(with: .current) != nil else {
            return "no common protocol version: it speaks \(hello.versions.oldest) to "
                + "\(hello.versions.newest), this node \(ProtocolRange.current.oldest) to "
                + "\(ProtocolRange.current.newest): install the same release of tenon on all nodes"
        }
        // A replica stops at an entry whose cluster version it does not know.
        guard hello.clusterVersion >= logic else {
            let flag = hello.clusterVersion < .oldestLive ? ", and start it with --migrate" : ""
            return
                "it applies entries up to logic version \(hello.clusterVersion), and the cluster "
                + "needs version \(logic): install a newer release of tenon there\(flag)"
        }
        // This check precedes the check of members. A lost node is no longer a member, and must get
        // this reason.
        if peer.cluster == cluster, peer.epoch < epoch, !isPlanted(.epochFenceOff) {
            return "its epoch \(peer.epoch) was ended by a recovery (now \(epoch)): it joins as a "
                + "new node, with an empty folder"
        }
        if let reason = nonMemberReason(of: hello) { return reason }
        guard peer.cluster == cluster || peer.cluster == .none || cluster == .none else {
            return "it belongs to cluster \(peer.cluster), this node to \(cluster)"
        }
        if isPlanted(.wipedNodeVotes) { return nil }
        return evidence(about: peer.node).compactMap { refusal(of: hello, remembering: $0) }.first
    }

    /// Returns the reason why the sender of `hello` is not another member that looks for this node;
    /// nil if there is none.
    package func nonMemberReason(of hello: PeerHello) -> String? {
        let peer = hello.identity
        guard members.contains(peer.node), peer.node != me else {
            return "node \(peer.node) is not another member of this cluster"
        }
        guard hello.receiver == me else {
            return "it wants node \(hello.receiver), this is \(me): check the addresses"
        }
        guard peer.memberListDigest == memberListDigest else {
            return "its --cluster list, --tablets or session bounds differ from this node's"
        }
        return nil
    }

    private func refusal(of hello: PeerHello, remembering memory: PeerMemory) -> String? {
        let peer = hello.identity
        if peer.folder != memory.folder {
            return "node \(peer.node) comes with another data folder than before: "
                + "wiped: join as a new node"
        }
        return hello.history.contradiction(of: memory.point).map {
            "node \(peer.node) \($0); run it only with its newest folder, or replace it"
        }
    }

    /// Remembers an accepted peer. Returns the memory to write to the log; nil if nothing changed.
    package mutating func remember(_ peer: PeerIdentity, now: Instant) -> PeerMemory? {
        guard members.contains(peer.node) else { return nil }
        var memory = PeerMemory(peer)
        if let old = records[peer.node]?.memory, !isNewBoot(peer) {
            memory.position = max(memory.position, old.position)
            if old == memory { return nil }
        }
        records[peer.node] = Record(
            memory: memory, writtenAt: now, writtenPosition: memory.position)
        return memory
    }

    /// Whether the peer's boot is new to this node.
    package func isNewBoot(_ peer: PeerIdentity) -> Bool {
        guard let memory = records[peer.node]?.memory else { return true }
        return peer.boot != memory.boot || peer.nonce != memory.nonce
    }

    /// Compares the process that speaks for `node` with another node's memory.
    ///
    /// - Returns: the reason to refuse the process, or nil. With a reason, `told` has become an
    ///   objection, which the caller writes to the log.
    package mutating func object(with told: PeerMemory, to node: NodeID) -> String? {
        guard let hello = speaker(of: node), told.folder == memory(of: node)?.folder ?? told.folder,
            !isPlanted(.wipedNodeVotes), let reason = refusal(of: hello, remembering: told)
        else { return nil }
        objections[node] = told
        refuted.insert(node)
        return reason
    }

    /// Returns the memory of `node` if the log lacks its newest position. The caller writes it.
    mutating func takeUnwritten(of node: NodeID) -> PeerMemory? {
        guard let record = records[node], record.writtenPosition < record.memory.position,
            !isPlanted(.refusalNotSaved)
        else { return nil }
        records[node]?.writtenPosition = record.memory.position
        return record.memory
    }

    /// Returns the nodes whose positions the caller writes now, in one batch.
    ///
    /// A peer reports the position of an entry a little later, so two writes follow the last entry.
    /// These writes move positions too, so they must cause no further ones.
    mutating func takeDueNodes(lastEntriesAt: Instant?, now: Instant) -> [NodeID] {
        guard now >= nextBusyWrite, let lastEntriesAt, !isPlanted(.newBootNotSaved) else {
            return []
        }
        nextBusyWrite = now + PeerRegistry.rememberBusyEvery
        return now < lastEntriesAt + PeerRegistry.rememberBusyEvery * 2 ? members : []
    }

    /// Notes a log position that a peer has reported as durable. Returns the memory to write to the
    /// log; nil if no write is due.
    package mutating func advance(
        _ node: NodeID, to position: UInt64, now: Instant
    ) -> PeerMemory? {
        guard members.contains(node), var record = records[node],
            position > record.memory.position
        else { return nil }
        record.memory.position = position
        let isDue =
            now.since(record.writtenAt) >= PeerRegistry.rememberEvery
            || position - record.writtenPosition >= PeerRegistry.rememberPositions
        if isDue {
            record.writtenAt = now
            record.writtenPosition = position
        }
        records[node] = record
        return isDue ? record.memory : nil
    }
}
