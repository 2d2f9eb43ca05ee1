package import TenonCore

/// A node, a host, a datacenter or a city, which a single failure can take away.
package struct FailureDomain: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let level: FailureLevel
    /// For example `n1`, `shanghai/sh1` or `shanghai`. The name of a datacenter includes the city,
    /// because datacenters in two cities may have the same name.
    package let name: String
    /// Whether the domain is a host, whose level is ``FailureLevel/node`` (Rule G4).
    package let isHost: Bool

    package init(_ level: FailureLevel, _ name: String) {
        (self.level, self.name, isHost) = (level, name, false)
    }

    /// - Parameter host: the name with its site, as in `shanghai/sh1/h7`.
    package init(host: String) { (level, name, isHost) = (.node, host, true) }

    package static func < (one: FailureDomain, other: FailureDomain) -> Bool {
        (one.level, one.name, one.kind) < (other.level, other.name, other.kind)
    }

    /// `node`, `host`, `dc` or `city`.
    package var kind: String { isHost ? "host" : level.name }

    package var description: String { "\(kind) \(name)" }
}

/// The nodes of a cluster and their localities.
package struct Topology: Sendable {
    package struct Node: Hashable, Sendable {
        package let id: NodeID
        package let name: String
        package let locality: Locality
        /// The node's host, if the topology has other nodes on it.
        fileprivate var sharedHost: FailureDomain?

        package init(id: NodeID, name: String, locality: Locality) {
            self.id = id
            self.name = name
            self.locality = locality
        }

        /// Returns the domain at `level` that contains the node, or nil if the locality does not
        /// name a domain. The smallest domain is the node's host, unless the node is alone there.
        package func domain(at level: FailureLevel) -> FailureDomain? {
            switch level {
            case .node: return sharedHost ?? FailureDomain(.node, name)
            case .dc:
                guard let datacenter = locality.name(at: "dc") else { return nil }
                let city = locality.name(at: "city").map { "\($0)/" } ?? ""
                return FailureDomain(.dc, city + datacenter)
            case .city:
                return locality.name(at: "city").map { FailureDomain(.city, $0) }
            }
        }
    }

    /// Sorted by ID.
    package let nodes: [Node]

    package init(_ nodes: [Node]) {
        let hosts = Dictionary(grouping: nodes, by: \.locality.host)
        self.nodes = nodes.sorted { $0.id < $1.id }.map { node in
            var node = node
            node.sharedHost = node.locality.host.flatMap {
                hosts[$0]?.count == 1 ? nil : FailureDomain(host: $0)
            }
            return node
        }
    }

    /// Whether some host has several nodes.
    package var hasSharedHosts: Bool { nodes.contains { $0.sharedHost != nil } }

    /// Returns the name of a level for people: `host` instead of `node`, if nodes share hosts.
    package func name(of level: FailureLevel) -> String {
        level == .node && hasSharedHosts ? "host" : level.name
    }

    /// All nodes, named hosts, datacenters and cities.
    package var places: [FailureDomain] {
        nodes.map { FailureDomain(.node, $0.name) }.sorted()
            + Set(nodes.compactMap(\.locality.host)).sorted().map(FailureDomain.init(host:))
            + domains(at: .dc) + domains(at: .city)
    }

    package func node(_ id: NodeID) -> Node? { nodes.first { $0.id == id } }

    /// Returns all domains at `level`, sorted by name.
    package func domains(at level: FailureLevel) -> [FailureDomain] {
        Set(nodes.compactMap { $0.domain(at: level) }).sorted()
    }

    package func nodes(in domain: FailureDomain) -> [Node] {
        if domain.isHost { return nodes.filter { $0.locality.host == domain.name } }
        if domain.level == .node { return nodes.filter { $0.name == domain.name } }
        return nodes.filter { $0.domain(at: domain.level) == domain }
    }

    /// Returns the nodes whose locality does not name their domain at `level`.
    package func unlabelled(at level: FailureLevel) -> [Node] {
        nodes.filter { $0.domain(at: level) == nil }
    }
}
