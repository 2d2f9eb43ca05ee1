import TenonServer
import TenonText

/// The checks for hosts that contradict each other.
extension Deployment {
    /// The settings of `tenon serve` that must be equal on all nodes.
    private static let commonSettings: [String] = ["tablets", "balance-above", "timer-factor"]
    /// The port on which the Ansible role lets Prometheus listen.
    private static let prometheusPort: Int = 9099

    /// Refuses two names for one machine or place, two services on one port, and unequal settings.
    ///
    /// - Parameters:
    ///   - distinctCities: the pairs of cities that the file knowingly tells apart.
    ///   - distinctDatacenters: the datacenters that it knowingly tells apart.
    func checkConflicts(distinctCities: Set<Set<String>>, distinctDatacenters: Set<String>)
        throws(JSONError)
    {
        for (place, host) in hosts.enumerated() {
            try checkPorts(of: host)
            // On Kubernetes, the machines' labels decide the places, and Tenon the addresses.
            for other in hosts[..<place] where kubernetes == nil {
                try host.checkAddress(against: other, remedy: "use \"nodes\"")
                let isDistinct =
                    host.city == other.city
                    ? distinctDatacenters.isSuperset(of: [host.dc, other.dc])
                    : distinctCities.contains([host.city, other.city])
                try host.checkPlace(against: other, isDistinct: isDistinct)
            }
        }
        let members = hosts.filter { !$0.data.isEmpty }
        for (other, host) in zip(members, members.dropFirst()) {
            for name in Self.commonSettings
            where JSON.object(host.settings)[name] != JSON.object(other.settings)[name] {
                throw host.problem(
                    name, "differs from that of \(other.name): move it to the file's \"settings\"")
            }
        }
    }

    /// Refuses a machine or a name that both clusters of a pair have. They share one inventory.
    func checkHosts(against standby: Deployment) throws(JSONError) {
        func names(in cluster: Deployment) -> [String] {
            (cluster.hosts.map(\.name) + cluster.nodes.map(\.name)).map { $0.lowercased() }
        }
        if let name = names(in: standby).first(where: Set(names(in: self)).contains) {
            throw JSONError("both clusters have a host or a node \(name): rename one host")
        }
        for host in standby.hosts {
            for other in hosts {
                try host.checkAddress(against: other, remedy: "give the standby its own hosts")
            }
        }
    }

    private func checkPorts(of host: Host) throws(JSONError) {
        var needs: [(port: Int, service: String)] = []
        for node in nodes where node.host.name == host.name {
            needs += [(node.port, node.name), (node.httpPort, "the HTTPS of \(node.name)")]
        }
        if gateway?.hosts.contains(host.name) == true {
            needs += [
                (Gateway.port, "the gateway"), (Gateway.monitorPort, "the gateway's metrics"),
            ]
        }
        if monitor.hosts.contains(host.name) { needs.append((Self.prometheusPort, "Prometheus")) }
        var users: [Int: String] = [:]
        for (port, service) in needs {
            guard let other = users.updateValue(service, forKey: port) else { continue }
            throw JSONError(
                "on host \(host.name), \(other) and \(service) would both need port \(port): "
                    + "change \"port\"")
        }
    }
}

extension Deployment.Host {
    private var machine: NetworkAddress { NetworkAddress(host: address, port: 1).canonical }

    fileprivate func problem(_ field: String, _ text: String) -> JSONError {
        JSONError("\"\(field)\" of host \(name) \(text)")
    }

    fileprivate func checkAddress(against other: Self, remedy: String) throws(JSONError) {
        if machine == other.machine {
            throw problem("address", "is also that of \(other.name): \(remedy)")
        }
        guard machine.isLoopback != other.machine.isLoopback else { return }
        let (local, remote) = machine.isLoopback ? (self, other) : (other, self)
        throw local.problem(
            "address", "is loopback, which \(remote.name) cannot reach: give the host's own address"
        )
    }

    /// A misspelt place would seem to survive the loss of the real one.
    fileprivate func checkPlace(against other: Self, isDistinct: Bool) throws(JSONError) {
        guard city != other.city else {
            guard Spelling.areNearlyEqual(dc, other.dc) else { return }
            // The cluster takes names that differ only in case for one place.
            let canDiffer = dc.lowercased() != other.dc.lowercased()
            if canDiffer, isDistinct { return }
            throw problem(
                "dc",
                "is \(dc), but \(other.name) has \(other.dc): use one spelling"
                    + (canDiffer ? ", or list both in \"distinctDatacenters\"" : ""))
        }
        if city.lowercased() == other.city.lowercased() {
            throw problem("city", "is spelt \(other.city) for \(other.name)")
        }
        guard !isDistinct else { return }
        let remedy = "correct the names, or confirm both cities with their entry in \"roundTrips\""
        if Spelling.areNearlyEqual(city, other.city) {
            throw problem("city", "is \(city), but \(other.name) has \(other.city): \(remedy)")
        }
        if dc.lowercased() == other.dc.lowercased() {
            throw problem(
                "dc", "puts \(dc) in \(city), but \(other.name) puts it in \(other.city): \(remedy)"
            )
        }
    }
}
