import TenonCore
import TenonRaft

/// Requests for a pre-vote that have arrived before this node had a replica of their tablet.
///
/// After a split, the fastest node stands for election while the others still link their tables.
/// Each of them answers as soon as its replica is open. For Raft, the request is only delayed.
struct EarlyPreVotes {
    /// The number of requests that wait. A candidate repeats a request that was dropped.
    private static let countMax = 16

    private var waiting: [(message: RaftMessage, sender: NodeID)] = []

    /// Keeps a message if it requests a pre-vote.
    mutating func keep(_ message: RaftMessage, from sender: NodeID) {
        guard case .preVoteRequest = message.body else { return }
        waiting.removeAll { $0.message.tablet == message.tablet }
        waiting = waiting.suffix(EarlyPreVotes.countMax - 1) + [(message, sender)]
    }

    /// Removes and returns the request for a tablet.
    mutating func take(for tablet: TabletID) -> (message: RaftMessage, sender: NodeID)? {
        waiting.firstIndex { $0.message.tablet == tablet }.map { waiting.remove(at: $0) }
    }
}
