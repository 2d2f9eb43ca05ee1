internal import TenonCore
internal import TenonNode
internal import TenonNodeLoop
internal import TenonWire

/// Changes the quota of the default keyspace during the load. Requests then wait in the nodes, or
/// are refused, while leaders, key ranges and access rules change.
final class QuotaChanger {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let rate: UInt64
    private var draws: SeededGenerator
    private var isOver = false

    /// - Parameter rate: the operations per second of the load.
    init(_ cluster: SimulatedCluster, rate: Int, seed: UInt64) {
        self.cluster = cluster
        self.rate = UInt64(rate)
        client = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x9007_A5E7)
        step()
    }

    /// Whether a running node knows a limit.
    var hasLimit: Bool {
        cluster.hosts.contains {
            $0.node?.cluster.directory.keyspace(.default)?.quota.hasLimit == true
        }
    }

    /// Removes the limits, also those of orders that arrive late.
    func end() { isOver = true }

    private func step() {
        cluster.schedule(after: .milliseconds(100)) { [weak self] in self?.step() }
        guard client.isIdle, isOver ? hasLimit : draws.below(12) == 0 else { return }
        var settings = KeyspaceSettings()
        settings.options[number: .rateMax] = isOver ? 0 : draws.pick([0, rate / 4, rate / 2, rate])
        settings.options[number: .bytesMax] = isOver ? 0 : draws.pick([0, 0, 1 << 40, 1 << 40, 1])
        settings.options[number: .weight] = 1 + draws.below(4)
        client.start(
            .direct(.alterKeyspace(name: "default", settings)), tablet: .directory,
            within: .seconds(1)
        ) { _ in }
    }
}
