internal import TenonCore
internal import TenonNode
internal import TenonWire

/// Gives the default keyspace `--ack city`, lifts the rule, and brings it back (Rule C13). The
/// orders come at drawn moments, whether or not a site is lost.
final class RuleLifter {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let pauseMax: Int
    private var draws: SeededGenerator

    /// - Parameter pauseMax: the longest time between two orders, in milliseconds.
    init(_ cluster: SimulatedCluster, pauseMax: Int, seed: UInt64) {
        self.cluster = cluster
        self.pauseMax = pauseMax
        client = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x11F7_AC4C)
    }

    func run(until end: Instant) {
        let pause = TimeSpan.milliseconds(1 + Int(draws.below(UInt64(max(1, pauseMax)))))
        guard cluster.now + pause < end else { return }
        cluster.schedule(after: pause) { [self] in run(until: end) }
        guard client.isIdle else { return }
        let rule = KeyspaceSettings(replicas: 5, survive: .node, acknowledgement: .city)
        client.start(
            .direct(.alterKeyspace(name: "default", draws.below(3) == 0 ? .lift : rule)),
            tablet: .directory, within: .seconds(1)
        ) { _ in }
    }
}
