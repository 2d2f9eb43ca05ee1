import TenonCore
package import TenonPlacement
package import TenonWire

extension Directory {
    /// Returns the nodes of a city, a datacenter or a host.
    ///
    /// - Parameter place: a name as in `shanghai/sh1/h7`. A host needs its site only if another
    ///   place has the same name.
    package func nodes(in place: String) -> [Node] {
        let named = nodes.filter { $0.places.contains(place) }
        guard named.isEmpty else { return named }
        let hosted = nodes.filter { $0.place.name(at: "host") == place }
        return Set(hosted.map(\.place.host)).count == 1 ? hosted : []
    }

    /// Whether `place` names a host, and no city or datacenter.
    package func isHost(_ place: String) -> Bool {
        nodes(in: place).first.map { !$0.sites.contains(place) } ?? false
    }
}

extension Directory.Node {
    /// The locality; unknown if it is unreadable.
    fileprivate var place: Locality { (try? Locality(parsing: locality)) ?? .unknown }

    /// The node's city, datacenter and host, as far as its locality names them.
    package var places: [String] { place.places }
}

extension Topology {
    /// Creates the topology of `nodes`. An unreadable locality counts as unknown.
    package init(_ nodes: [Directory.Node]) {
        self.init(nodes.map { Node(id: $0.id, name: $0.name, locality: $0.place) })
    }
}
