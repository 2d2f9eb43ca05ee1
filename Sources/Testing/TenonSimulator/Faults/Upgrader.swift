internal import TenonCore
internal import TenonNode
internal import TenonNodeSettings
internal import TenonWire

/// An operator who finishes an upgrade during the load, so that the nodes change their logic
/// version in the middle of requests and faults (Rule U1).
final class Upgrader {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let delay: TimeSpan
    private let adjustments: [((inout NodeConfiguration) -> Void)?]

    /// Lets the hosts found the cluster with the previous logic version. Returns nil if the
    /// scenario has no upgrade.
    init?(_ cluster: SimulatedCluster, _ scenario: Scenario) {
        guard let milliseconds = scenario.setting[.upgradeMilliseconds] else { return nil }
        delay = .milliseconds(milliseconds)
        self.cluster = cluster
        client = cluster.makePatientClient()
        adjustments = cluster.hosts.map(\.adjust)
        for (host, adjust) in zip(cluster.hosts, adjustments) {
            host.adjust = {
                adjust?(&$0)
                $0.clusterVersions =
                    .oldestLive...ClusterVersion(ClusterVersion.newest.rawValue - 1)
            }
        }
    }

    /// Restarts the founders with the new program.
    func installPrograms() {
        for (host, adjust) in zip(cluster.hosts, adjustments) {
            host.adjust = adjust
            guard host.isRunning else { continue }
            cluster.crash(host.number)
            cluster.start(host.number)
        }
    }

    /// Orders the new version after the delay. Repeats the order until `end`, because it needs all
    /// nodes.
    func finish(before end: Instant) { finish(after: delay, until: end) }

    private func finish(after pause: TimeSpan, until end: Instant) {
        cluster.schedule(after: pause) { [self] in
            guard cluster.now < end, cluster.newestDirectory?.logic.inForce != .newest else {
                return
            }
            client.start(
                .direct(.raiseLogic(to: .newest)), tablet: .directory, within: .milliseconds(500)
            ) {
                [self] _ in finish(after: .milliseconds(100), until: end)
            }
        }
    }
}
