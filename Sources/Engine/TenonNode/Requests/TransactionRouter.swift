import TenonControl
import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonReplica
import TenonWire

/// The way of messages between the leaders of a transaction's participants (Rule S10).
final class TransactionRouter {
    private let loop: NodeLoop
    private let cluster: ClusterView
    private let peers: Peers
    private let tablets: TabletTable
    private let directoryReplica: DirectoryReplica

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable,
        _ directoryReplica: DirectoryReplica
    ) {
        self.loop = loop
        cluster = loop.cluster
        self.peers = peers
        self.tablets = tablets
        self.directoryReplica = directoryReplica
    }

    /// Sends a message of a tablet that this node leads.
    ///
    /// The first message goes to the last known leader. Repetitions go to each voter in turn, and
    /// a voter forwards the message to its leader.
    func send(_ message: TransactionMessage, now: Instant) {
        var message = message
        message.origin = loop.id
        let replica = tablets.peek(message.to)
        if deliver(message, to: replica, now: now) { return }
        if message.demand != .none, replica == nil || message.repetition > 0,
            cluster.hasLiveDirectory,
            cluster.keyspace(of: message.to) == nil
        {
            guard !answerForDeletedTablet(message, now: now) else { return }
            peers.send(.transaction(message), to: cluster.leader)
        }
        let own = replica?.leaderNode
        let known = own == NodeID(0) || own == loop.id ? nil : own
        if message.repetition == 0, let leader = known ?? cluster.places.leader(of: message.to) {
            return peers.send(.transaction(message), to: leader)
        }
        let voters = (cluster.descriptor(of: message.to)?.voters ?? []).map(\.node)
        let receivers = voters.filter { $0 != loop.id } + (known.map { [$0] } ?? [])
        // Without a known leader, the first message goes to all voters.
        let turn = Int(message.repetition) % max(1, receivers.count)
        for node in message.repetition == 0 ? receivers[...] : receivers.dropFirst(turn).prefix(1) {
            peers.send(.transaction(message), to: node)
        }
    }

    /// Handles a message from another node.
    func received(_ message: TransactionMessage, from node: NodeID, now: Instant) {
        guard peers.isFormed else { return }
        cluster.places.note(leader: message.origin, of: message.from)
        let replica = tablets.peek(message.to)
        guard !deliver(message, to: replica, now: now), !answerForDeletedTablet(message, now: now),
            message.origin == node,
            let leader = replica?.leaderNode, leader != node
        else { return }
        peers.send(.transaction(message), to: leader)
    }

    /// Answers a question to a tablet that has vanished, if this node's replica of the directory
    /// proves that. Returns whether it has answered.
    ///
    /// The source of a merge has left no commit unfinished (Rule M4). But the vote of an abandoned
    /// tablet may have let another participant commit, so the answer is not a no (Rule C10).
    private func answerForDeletedTablet(_ question: TransactionMessage, now: Instant) -> Bool {
        guard question.demand != .none, directoryReplica.isDeleted(question.to),
            !isPlanted(.mergedTabletSilent)
        else { return false }
        let isCommitted = if case .committed = question.standing { true } else { false }
        send(question.answer(isCommitted ? .gone : .deleted), now: now)
        return true
    }

    /// Passes a message to its tablet. Returns false unless this node leads the tablet.
    private func deliver(_ message: TransactionMessage, to tablet: Tablet?, now: Instant) -> Bool {
        guard let tablet, tablet.servesAsLeader else { return false }
        if tablet.receive(message, now: now) {
            tablets.prepareForTraffic(tablet)
            loop.wantTurn()
        }
        return true
    }
}
