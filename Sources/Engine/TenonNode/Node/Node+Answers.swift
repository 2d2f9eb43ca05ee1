package import TenonCore
import TenonWire

/// Flow control of answers to clients.
///
/// The node counts the unread answers of each connection in bytes (``ClientMemory``). Above a
/// bound, reads wait in their connection until the client has read other answers.
extension Node {
    /// Notes that the server still holds `bytes` of answers, because the client's socket takes no
    /// more. The server reports this after the output of a turn, and again when the client has
    /// read.
    package func clientUnread(_ connection: ConnectionID, bytes: Int, now: Instant) {
        clients[connection]?.unread(bytes, now: now)
    }

    static let answersUnread = Refusal(
        .overloaded, "this connection has too many unread answers: read them first",
        retryAfterMilliseconds: 100)

    private static let deadlinePassed = Refusal(
        .deadlinePassed, "the client read its other answers only after the deadline")

    private static let tabletChanged = Refusal(
        .staleDescriptor, "the tablet changed while the client read its other answers")

    /// Returns held reads to their tablets, if their clients have read other answers meanwhile.
    func requeueHeldReads(now: Instant) {
        for held in clients.memory.takeHeldReads() {
            let waiter = held.read.waiter
            guard let tablet = scheduleTablet(held.tablet.id), tablet === held.tablet,
                tablet.generation == held.generation, tablet.problem == nil
            else {
                answer(waiter, .refusal(Node.tabletChanged))
                continue
            }
            guard held.read.deadline >= now else {
                answer(waiter, .refusal(Node.deadlinePassed))
                continue
            }
            tablet.reads.enqueue(held.read)
        }
    }

    /// Time without progress after which a client is disconnected, if other clients need the
    /// memory.
    private static let stalledClientTimeout = TimeSpan.seconds(5)

    /// Time without progress after which a client is disconnected in any case.
    private static let deafClientTimeout = TimeSpan.seconds(30)

    /// Disconnects the clients that make no progress. They have less time if the answers of all
    /// clients have reached their bound.
    func closeStalledClients(now: Instant) {
        guard clients.memory.answerBytes > 0 else { return }
        let isFull = clients.memory.isFull
        let timeout = isFull ? Node.stalledClientTimeout : Node.deafClientTimeout
        let stalled = clients.all { $0.unreadBytes > 0 && now.since($0.lastProgress) >= timeout }
        for client in stalled {
            reached(.stalledClientClosed)
            let reason = "it has read next to nothing for \(timeout.wholeMilliseconds / 1_000) s"
            let shortage = ", and the answers of all clients are at their bound"
            effects.clientsToClose.append((client.id, isFull ? reason + shortage : reason))
        }
    }
}
