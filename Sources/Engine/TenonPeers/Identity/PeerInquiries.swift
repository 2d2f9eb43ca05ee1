package import TenonCore
package import TenonWire

/// Questions to the other nodes about a peer whose boot is new to this node (Rule I2).
///
/// An operator can replace a peer's data directory by an older copy. A node that remembers a later
/// boot of the peer refuses this copy. But a node that was away during the later boot would accept
/// the copy. These two nodes could then elect a leader that lacks acknowledged writes.
///
/// So if a process begins to speak for a peer, this node takes these steps:
///
/// 1. The node asks all other nodes for their memories of the peer.
/// 2. Until they have answered, the node holds the peer's messages.
/// 3. The node then accepts the peer, or refuses the peer because of an answer.
///
/// The node does not wait for nodes that refuse the connection. It waits a few seconds for a node
/// that has just fallen silent, and for any other silent node only the shortest election timeout.
/// Otherwise, two of three nodes could not start while the third is down.
/// But the inquiry lasts while a node deals with a *rival*: another process of the same peer
/// (Docs/Design/Membership.md).
package struct PeerInquiries: Sendable {
    /// Maximum bytes that this node holds for a peer during an inquiry.
    package static let heldBytesMax = 8 << 20
    /// The number of ended inquiries that this node remembers.
    private static let endedMax: Int = 2 * Directory.nodesMax

    /// A frame that a peer sent before this node had decided whether to accept the peer.
    package struct HeldFrame: Sendable {
        package var frame: Frame
        package var stream: PeerStream
    }

    /// The question about a boot of a peer, with the frames that wait for the answers.
    package struct Inquiry: Sendable {
        /// The peer's last greeting, from any of its links.
        package fileprivate(set) var hello: PeerHello
        /// The nodes that have not answered yet.
        fileprivate var waitingFor: Set<NodeID>
        /// The time at which the inquiry ends, even without all answers.
        fileprivate var until: Instant
        /// The time before which an answer may belong to an earlier inquiry about this process.
        fileprivate var answersCountFrom: Instant
        package fileprivate(set) var held: [HeldFrame] = []
        fileprivate var heldBytes = 0
    }

    private var inquiries: [NodeID: Inquiry] = [:]
    /// Peers for which another node may have accepted a rival. They need a new inquiry.
    private var doubted: Set<NodeID> = []
    /// The processes of the last ended inquiries, with the time until which answers may follow.
    private var ended: [(nonce: UInt64, until: Instant)] = []

    package init() {}

    package var isEmpty: Bool { inquiries.isEmpty }
    /// The peers under inquiry, sorted, each with the nodes that have not answered yet.
    package var questions: [(peer: PeerIdentity, to: [NodeID])] {
        inquiries.values.map { ($0.hello.identity, $0.waitingFor.sorted()) }
            .sorted { $0.0.node < $1.0.node }
    }

    /// Whether an inquiry about `node` is under way, so that its frames must wait.
    package func isOpen(about node: NodeID) -> Bool { inquiries[node] != nil }

    /// Whether `node` needs a new inquiry before this node handles its next message.
    func isDoubted(_ node: NodeID) -> Bool { doubted.contains(node) }

    /// Demands a new inquiry about `node`.
    mutating func doubt(_ node: NodeID) { doubted.insert(node) }

    /// Lets `asker` go on with a rival of the process `own`, which speaks for a peer here. That
    /// process then needs a new answer of `asker`.
    ///
    /// - Returns: false if `own` goes first, because it is under inquiry and has the higher nonce.
    mutating func giveWay(
        _ own: PeerIdentity, toRival nonce: UInt64, of asker: NodeID, until: Instant
    ) -> Bool {
        guard isOpen(about: own.node) else {
            doubted.insert(own.node)
            return true
        }
        guard own.nonce < nonce else { return false }
        wait(for: asker, about: own.node, until: until)
        return true
    }

    /// Keeps the inquiries open that lack the answer of a node which `isAwaited`.
    mutating func prolong(until: Instant, isAwaited: (NodeID) -> Bool) {
        for (peer, others) in questions where others.contains(where: isAwaited) {
            inquiries[peer.node]?.until = until
        }
    }

    /// Keeps the inquiry about `peer` open for another answer of `node`.
    mutating func wait(for node: NodeID, about peer: NodeID, until: Instant) {
        inquiries[peer]?.waitingFor.insert(node)
        inquiries[peer]?.until = until
    }

    /// Ends the inquiry about a refused peer, and drops its frames.
    mutating func cancel(about peer: NodeID) { end(about: peer) }

    private mutating func end(about peer: NodeID) {
        guard let inquiry = inquiries.removeValue(forKey: peer) else { return }
        ended = ended.suffix(Self.endedMax - 1) + [(inquiry.hello.identity.nonce, inquiry.until)]
    }

    /// Begins an inquiry about a peer whose boot is new to this node. Several links of the same
    /// boot share an inquiry. A newer boot replaces the inquiry about the previous boot.
    ///
    /// - Returns: whether this node must wait for answers.
    package mutating func begin(
        _ hello: PeerHello, asking others: Set<NodeID>, until: Instant
    ) -> Bool {
        let peer = hello.identity
        doubted.remove(peer.node)
        if let old = inquiries[peer.node]?.hello.identity, old.nonce == peer.nonce {
            inquiries[peer.node]?.hello = hello
            return true
        }
        end(about: peer.node)
        guard !others.isEmpty else { return false }
        let earlier = ended.last { $0.nonce == peer.nonce && !isPlanted(.answerOutlivesInquiry) }
        inquiries[peer.node] = Inquiry(
            hello: hello, waitingFor: others, until: until,
            answersCountFrom: earlier?.until ?? .zero)
        return true
    }

    /// Holds a frame of a peer until the inquiry ends.
    ///
    /// - Returns: false if the peer has sent more than ``heldBytesMax`` bytes. The caller then
    ///   closes the peer's links.
    package mutating func hold(_ frame: Frame, _ stream: PeerStream, of node: NodeID) -> Bool {
        guard var inquiry = inquiries.removeValue(forKey: node) else { return true }
        inquiry.heldBytes += frame.body.count + Frame.headerBytes
        let fits = inquiry.heldBytes <= PeerInquiries.heldBytesMax
        if fits { inquiry.held.append(HeldFrame(frame: frame, stream: stream)) }
        inquiries[node] = inquiry
        return fits
    }

    /// Notes that `node` has answered the question about the boot of `peer` with this nonce.
    /// An answer that may be older than the inquiry does not count, so the question is repeated.
    package mutating func answered(by node: NodeID, of peer: NodeID, nonce: UInt64, now: Instant) {
        guard let inquiry = inquiries[peer], inquiry.hello.identity.nonce == nonce,
            now >= inquiry.answersCountFrom
        else { return }
        inquiries[peer]?.waitingFor.remove(node)
    }

    /// Stops waiting for `node`, because no process listens at its address.
    package mutating func gone(_ node: NodeID) { waitOnly { $0 != node } }

    private mutating func waitOnly(for isThere: (NodeID) -> Bool) {
        inquiries = inquiries.mapValues { inquiry in
            var inquiry = inquiry
            inquiry.waitingFor = inquiry.waitingFor.filter(isThere)
            return inquiry
        }
    }

    /// Removes and returns the inquiries that are over, because all nodes have answered or the time
    /// has passed.
    package mutating func takeFinished(now: Instant) -> [Inquiry] {
        let finished = inquiries.values
            .filter { $0.waitingFor.isEmpty || $0.until <= now }
            .sorted { $0.hello.identity.node < $1.hello.identity.node }
        for inquiry in finished { end(about: inquiry.hello.identity.node) }
        return finished
    }

    /// Sets the other nodes of the cluster. Ends inquiries about removed nodes, and stops waiting
    /// for their answers.
    package mutating func setOthers(_ others: [NodeID]) {
        let others = Set(others)
        inquiries = inquiries.filter { others.contains($0.key) }
        waitOnly(for: others.contains)
    }
}
