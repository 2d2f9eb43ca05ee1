package import TenonCore
package import TenonWire

/// A node's memory of a peer, which the node keeps in its log (Rule I2).
package struct PeerMemory: Hashable, Sendable {
    package var folder: FolderID
    package var boot: BootNumber
    package var nonce: UInt64
    /// The highest log position that the peer has reported as durable.
    package var position: UInt64

    static let encodedBytes = 41

    /// Layout: version 1 · folder 16 · boot 8 · nonce 8 · position 8.
    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: PeerMemory.encodedBytes)
        writer.uint8(1)
        writer.identifier(folder)
        writer.identifier(boot)
        writer.uint64(nonce)
        writer.uint64(position)
        return Bytes(writer.take())
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else { throw .unknownKind(field: "version", value: UInt64(version)) }
        folder = try reader.identifier(FolderID.self)
        boot = try reader.identifier(BootNumber.self)
        nonce = try reader.uint64()
        position = try reader.uint64()
        try reader.finish()
    }

    package init(_ identity: PeerIdentity) {
        folder = identity.folder
        boot = identity.boot
        nonce = identity.nonce
        position = identity.logPosition
    }
}

/// Decides which peers this node accepts, and remembers these peers (Rule I2).
///
/// The registry refuses a peer for each of these reasons:
///
/// - There is no common protocol version, or the peer lacks this node's logic version (Rule U1).
/// - The peer belongs to another cluster, or a recovery has ended its epoch (Rule C10).
/// - The peer is not a member, looks for another node, or has other common settings.
/// - The data folder differs from the remembered folder, because the node was wiped.
/// - The boot number is lower than the remembered number, or is equal with another nonce. The
///   folder was then replaced by an older copy, or was cloned.
/// - After a restart, the log position is below the remembered position. The folder was then
///   replaced by an older copy.
///
/// The memories of other nodes count like this node's own memories (``PeerInquiries``).
///
/// Limit: a node does not write each new log position of a peer to its own log. If all peers
/// restart, they forget the newest positions, and can accept an older copy.
package struct PeerRegistry: Sendable {
    /// Time after which the node writes a changed log position of a peer to its own log.
    static let rememberEvery = TimeSpan.seconds(60)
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
    /// The newest logic version of each peer's program, from its last accepted hello.
    private var programs: [NodeID: LogicVersion] = [:]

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

    package func memory(of node: NodeID) -> PeerMemory? {
        records[node]?.memory
    }

    /// Notes the program of a peer that this node has accepted.
    mutating func noteProgram(of hello: PeerHello) {
        programs[hello.identity.node] = hello.logicVersion
    }

    /// Returns the newest logic version that a peer knows; nil before its first hello.
    func program(of node: NodeID) -> LogicVersion? { programs[node] }

    /// Returns the reason to refuse `hello`; nil if this node accepts the peer.
    ///
    /// - Parameters:
    ///   - cluster: the cluster of this node; ``ClusterID/none`` before the formation.
    ///   - logic: the logic version in this node's data folder.
    package func refusal(
        of hello: PeerHello, cluster: ClusterID, epoch: Epoch, logic: LogicVersion = .first
    ) -> String? {
        let peer = hello.identity
        guard hello.versions.agreed(with: .current) != nil else {
            return "no common protocol version: it speaks \(hello.versions.oldest) to "
                + "\(hello.versions.newest), this node \(ProtocolRange.current.oldest) to "
                + "\(ProtocolRange.current.newest): install the same release of tenon on all nodes"
        }
        // A replica stops at an entry whose logic version it does not know.
        guard hello.logicVersion >= logic else {
            return "it applies entries up to logic version \(hello.logicVersion), and the cluster "
                + "needs version \(logic): install a newer release of tenon there"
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
        return records[peer.node].flatMap { refusal(of: peer, remembering: $0.memory) }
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

    private func refusal(of peer: PeerIdentity, remembering memory: PeerMemory) -> String? {
        if peer.folder != memory.folder {
            return "node \(peer.node) comes with another data folder than before: "
                + "wiped: join as a new node"
        }
        if peer.boot < memory.boot {
            return "node \(peer.node) comes with boot \(peer.boot) after boot \(memory.boot): "
                + "its folder was rolled back or cloned"
        }
        if peer.boot == memory.boot && peer.nonce != memory.nonce {
            return "node \(peer.node) runs twice: its folder was cloned"
        }
        // Within one boot, all greetings come from the same process. A greeting can be older than a
        // message on another link, and so show an older position. Only a restart can use older
        // files.
        if peer.boot > memory.boot && peer.logPosition < memory.position {
            return "node \(peer.node) comes with its log at \(peer.logPosition), it was at "
                + "\(memory.position): its folder was rolled back"
        }
        return nil
    }

    /// Remembers an accepted peer. Returns the memory to write to the log; nil if nothing changed.
    package mutating func remember(_ peer: PeerIdentity, now: Instant) -> PeerMemory? {
        guard members.contains(peer.node) else { return nil }
        var memory = PeerMemory(peer)
        if let old = records[peer.node]?.memory {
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

    /// Takes over another node's memory of `node`, if that memory is newer. Returns the memory to
    /// write to the log; nil if there is nothing to write.
    ///
    /// If two processes run with the same boot number, this node keeps its own memory. So this node
    /// makes promises to only one of the two processes.
    package mutating func learn(
        _ told: PeerMemory, of node: NodeID, now: Instant
    ) -> PeerMemory? {
        guard members.contains(node), node != me else { return nil }
        var memory = told
        if let old = records[node]?.memory {
            guard told.folder == old.folder else { return nil }
            if told.boot == old.boot, told.nonce == old.nonce {
                return advance(node, to: told.position, now: now)
            }
            guard told.boot > old.boot else { return nil }
            memory.position = max(told.position, old.position)
        }
        records[node] = Record(
            memory: memory, writtenAt: now, writtenPosition: memory.position)
        return memory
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
