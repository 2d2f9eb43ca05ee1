internal import TenonCore
internal import TenonDirectory
internal import TenonNode
internal import TenonWire

/// Drains, undrains and removes sites during the load, and changes the home and the allowed cities
/// of the default keyspace (Rules G2, G3). A refused order is not repeated.
final class SiteOperator {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    /// The longest pause between two orders, in milliseconds.
    private let pauseMax: Int
    private var draws: SeededGenerator

    /// Returns nil if the scenario has no orders for sites.
    init?(_ cluster: SimulatedCluster, _ scenario: Scenario, seed: UInt64) {
        guard let pauseMax = scenario.setting[.siteMilliseconds] else { return nil }
        self.cluster = cluster
        self.pauseMax = max(1, pauseMax)
        client = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x517E_0DE2)
    }

    /// Gives orders until `end`.
    func run(until end: Instant) {
        cluster.schedule(after: .milliseconds(1 + Int(draws.below(UInt64(pauseMax))))) { [self] in
            guard cluster.now < end else { return }
            if client.isIdle, let directory = cluster.directory, let order = order(in: directory) {
                client.start(.direct(order), tablet: .directory, within: .seconds(1)) { _ in }
            }
            run(until: end)
        }
    }

    private func order(in directory: Directory) -> DirectoryOrder? {
        let sites = directory.nodes.flatMap(\.places)
        guard !sites.isEmpty else { return nil }
        let site = draws.pick(sites)
        var settings = KeyspaceSettings()
        switch draws.below(10) {
        case 0: return cluster.perhapsForced(.site(SiteOrder(.drain, site)), &draws)
        case 1...3: return cluster.perhapsForced(.site(SiteOrder(.drainVoters, site)), &draws)
        case 4...6:
            let drained = directory.nodes.first { $0.state == .draining }?.places.first
            return .site(SiteOrder(.undrain, drained ?? site))
        case 7 where cluster.options.spareCount > 0:
            return cluster.perhapsForced(.site(SiteOrder(.remove, site)), &draws)
        case 8:
            let cities = Set(directory.nodes.compactMap(\.sites.first)).sorted()
            settings = KeyspaceSettings(replicas: 3, survive: .node, homes: [], failover: [])
            settings.options.onlyIn = cities.filter { !site.hasPrefix($0) }
        default:
            settings.homes = [.init(prefix: "", city: site)]
            settings.options.onlyIn = []
        }
        return .alterKeyspace(name: "default", settings)
    }
}
