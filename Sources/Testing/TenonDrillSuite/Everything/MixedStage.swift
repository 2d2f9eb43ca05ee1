import TenonClient
import TenonLocalCluster

/// The cluster of a round of the drill `everything`, and the waits for its progress.
///
/// The drill waits for conditions, never for a time, so a slow machine only makes a round longer.
final class MixedStage {
    /// The time after which a wait counts as a hang, before ``ClusterLayout/timerFactor``.
    private static let hangSeconds = 150

    var cluster: LocalCluster
    /// The node that the drill has killed. The end of any other node fails the round.
    var killed: LocalCluster.Node?
    /// The client of the operator.
    let client: TenonClient
    /// The calls of the load, whose client learns of splits and merges only by itself.
    let calls: MixedCalls

    init(_ cluster: LocalCluster, client: TenonClient, calls: MixedCalls) {
        self.cluster = cluster
        self.client = client
        self.calls = calls
    }

    var journal: MixedJournal { calls.journal }

    /// Repeats `attempt` until it returns a value, also after errors that a fault can cause.
    func obtain<Value>(_ goal: String, _ attempt: () async throws -> Value?) async throws -> Value {
        let seconds = MixedStage.hangSeconds * cluster.layout.timerFactor
        let value = try await Polling.value(within: .seconds(seconds), every: .milliseconds(200)) {
            () -> Value? in
            if let error = journal.wrongError { throw DrillError(error) }
            for node in cluster.layout.nodes
            where node != killed && cluster.process(of: node) == nil {
                throw DrillError("\(node.name) has ended: see its log")
            }
            do {
                return try await attempt()
            } catch {
                journal.note(error, of: goal)
                return nil
            }
        }
        if let value { return value }
        let error = journal.tally.lastError ?? "none"
        throw DrillError("waited \(seconds) s for \(goal); the last error: \(error)")
    }

    /// Repeats `isReached` until it returns true.
    func wait(for goal: String, _ isReached: () async throws -> Bool) async throws {
        _ = try await obtain(goal) { try await isReached() ? true : nil }
    }

    /// Waits until each kind of call has succeeded twice more, so once from its beginning.
    func awaitLoad() async throws {
        let before = journal.counts
        for activity in MixedLoad.steady {
            try await wait(for: "the load \(activity)") {
                journal.counts[activity, default: 0] >= before[activity, default: 0] + 2
            }
        }
    }
}
