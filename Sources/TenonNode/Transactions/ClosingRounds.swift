import TenonCore
import TenonKV

/// The rounds of shared locks for whose end a linearizable read waits (Rule S14).
///
/// Additions that arrive after the read wait for the next round. Earlier additions still join, so
/// steady reads cannot reduce each round to one transaction.
struct ClosingRounds {
    private var rounds: [Bytes: (since: Timestamp, closedAt: Instant)] = [:]

    mutating func close(_ round: SharedRound, of key: Bytes, now: Instant) {
        if rounds[key]?.since != round.since { rounds[key.compacted()] = (round.since, now) }
    }

    /// Whether an addition to `key` that has arrived at `arrival` must wait for the next round.
    func excludes(_ key: Bytes, arrivedAt arrival: Instant) -> Bool {
        rounds[key].map { $0.closedAt < arrival } ?? false
    }

    mutating func removeEnded(in machine: StateMachine) {
        guard !rounds.isEmpty else { return }
        // Tidy: the result is a dictionary.
        rounds = rounds.filter { machine.sharedRound(of: $0.key)?.since == $0.value.since }
    }
}
