import TenonCore
import TenonWire

/// Keeps the agents, monitors and gateways of a cluster alive after each loss that the file promises.
struct ServicePlaces {
    /// The fewest hosts with nodes that can survive the loss of one.
    private static let hostsMin: Int = 3

    private let deployment: Deployment

    init(of deployment: Deployment) { self.deployment = deployment }

    /// Returns the hosts of a service that the file does not place: one host, and one that is as far
    /// from it as possible. Neither lies in a city that a keyspace excludes, unless all hosts do.
    func standardHosts(beginningWith name: String? = nil) -> [String] {
        let limits = deployment.keyspaces.compactMap(\.settings.options.onlyIn).filter {
            !$0.isEmpty
        }
        let allowed = deployment.hosts.filter { host in
            let city = host.city.lowercased()
            return !host.isWitness
                && limits.allSatisfy { $0.map { $0.lowercased() }.contains(city) }
        }
        let first =
            deployment.hosts.first { $0.name == name } ?? allowed.first ?? deployment.hosts[0]
        guard promise != nil else { return [first.name] }
        let second = FailureLevel.allCases.reversed().lazy.compactMap { level in
            allowed.first { $0.place(at: level) != first.place(at: level) }
        }.first
        return [first.name] + (second.map { [$0.name] } ?? [])
    }

    /// A line for each service whose hosts one promised loss would all take.
    var singlePoints: [String] {
        let others = deployment.partner?.hosts ?? []
        let services: [(title: String, section: String, hosts: [String])] = [
            ("backup agents", "backup", deployment.backup?.hosts ?? []),
            ("monitors", "monitor", deployment.monitor.hosts),
            // The gateways of a pair are common, and may run on the hosts of both clusters.
            (
                "gateways", "gateway",
                deployment.side == .first ? deployment.gateway?.hosts ?? [] : []
            ),
        ]
        guard let level = promise else { return [] }
        return services.compactMap { title, section, names in
            let hosts = (deployment.hosts + others).filter { names.contains($0.name) }
            guard let first = hosts.first else { return nil }
            func isApart(_ host: Deployment.Host) -> Bool {
                host.place(at: level) != first.place(at: level)
            }
            guard !hosts.contains(where: isApart),
                let other = deployment.hosts.first(where: isApart)
            else { return nil }
            let farthest = standardHosts(beginningWith: first.name).dropFirst().first
            let second = deployment.hosts.first { $0.name == farthest && isApart($0) } ?? other
            return
                "the loss of \(first.place(at: level).last ?? "") would stop all \(title), although "
                + "the keyspaces are planned for it: write \"hosts\": [\"\(first.name)\", "
                + "\"\(second.name)\"] in \"\(section)\""
        }
    }

    /// The largest loss that a keyspace survives, or after which it keeps all writes; nil for none.
    private var promise: FailureLevel? {
        guard deployment.kubernetes == nil,
            deployment.hosts.count(where: { !$0.data.isEmpty }) >= Self.hostsMin
        else { return nil }
        let levels = deployment.keyspaces.map(\.settings).flatMap { settings -> [FailureLevel] in
            let kept: FailureLevel =
                switch settings.acknowledgement ?? .majority {
                case .majority: .node
                case .dc: .dc
                case .city: .city
                }
            return [settings.survive ?? .node, kept]
        }
        return levels.max() ?? .node
    }
}

extension Deployment.Host {
    /// Returns the names of the place that a loss at `level` takes with this host.
    func place(at level: FailureLevel) -> [String] {
        switch level {
        case .city: [city]
        case .dc: [city, dc]
        case .node: [city, dc, name]
        }
    }
}
