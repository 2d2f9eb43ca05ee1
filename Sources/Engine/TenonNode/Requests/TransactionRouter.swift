import TenonCore
import TenonDirectory
import TenonWire

/// The way of messages between the leaders of a transaction's participants (Rule S10).
final class TransactionRouter: NodeComponent {
    /// Sends a message of a tablet that this node leads.
    ///
    /// The first message goes to the last known leader. Repetitions go to each voter in turn, and
    /// a voter forwards the message to its leader.
    func send(_ message: TransactionMessage, now: Instant) {
        var message = message
        message.origin = id
        let replica = tablets.peek(message.to)
        if deliver(message, to: replica, now: now) { return }
        if message.demand != .none, replica == nil || message.repetition > 0,
            logicInForce >= .aging,
            cluster.keyspace(of: message.to) == nil
        {
            guard !answerForDeletedTablet(message, now: now) else { return }
            peers.send(.transaction(message), to: cluster.leader)
        }
        let own = replica?.leaderNode
        let known = own == NodeID(0) || own == id ? nil : own
        if message.repetition == 0, let leader = known ?? cluster.places.leader(of: message.to) {
            return peers.send(.transaction(message), to: leader)
        }
        let voters = (cluster.descriptor(of: message.to)?.voters ?? []).map(\.node)
        let receivers = voters.filter { $0 != id } + (known.map { [$0] } ?? [])
        // Without a known leader, the first message goes to all voters.
        let turn = Int(message.repetition) % max(1, receivers.count)
        for node in message.repetition == 0 ? receivers[...] : receivers.dropFirst(turn).prefix(1) {
            peers.send(.transaction(message), to: node)
        }
    }

    /// Handles a message from another node.
    func received(_ message: TransactionMessage, from node: NodeID, now: Instant) {
        guard isFormed else { return }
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
        guard question.demand != .none, owner.control.controller.state.isDeleted(question.to),
            !isPlanted(.mergedTabletSilent)
        else { return false }
        // Below logic version 4, tablets vanish only with their whole keyspace.
        let vote: TransactionMessage.Standing =
            owner.control.controller.state.directory.logic.inForce >= .aging ? .deleted : .no
        let isCommitted = if case .committed = question.standing { true } else { false }
        send(question.answer(isCommitted ? .gone : vote), now: now)
        return true
    }

    /// Passes a message to its tablet. Returns false unless this node leads the tablet.
    private func deliver(_ message: TransactionMessage, to tablet: Tablet?, now: Instant) -> Bool {
        guard let tablet, tablet.servesAsLeader else { return false }
        if tablet.receive(message, now: now) {
            tablets.prepareForTraffic(tablet)
            wantTurn()
        }
        return true
    }
}
