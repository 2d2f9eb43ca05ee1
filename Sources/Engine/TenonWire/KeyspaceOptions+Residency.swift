import TenonCore

extension KeyspaceOptions.Tag {
    /// The only cities that may have replicas, separated by commas (Rule G3).
    package static let onlyIn = Self(12)
}

extension KeyspaceOptions {
    /// The only cities that may have replicas. In an order, an empty list allows all cities again.
    package var onlyIn: [String]? {
        get {
            self[.onlyIn]?.array.split(separator: UInt8(ascii: ","))
                .map { String(decoding: $0, as: UTF8.self) }
        }
        set { self[.onlyIn] = newValue.map { Bytes($0.joined(separator: ",")) } }
    }
}

extension Directory.Keyspace {
    /// The only cities that may have replicas; empty if all cities may (Rule G3).
    package var onlyIn: [String] { options.onlyIn ?? [] }

    /// Whether a node may have replicas of this keyspace.
    package func admits(_ node: Directory.Node) -> Bool {
        guard !onlyIn.isEmpty else { return true }
        return (try? Locality(parsing: node.locality))?.name(at: "city").map(onlyIn.contains)
            == true
    }
}

extension Directory {
    /// Returns the nodes that have or get a replica of `keyspace`, but are outside its cities.
    package func nodes(outsideOf keyspace: Keyspace) -> [Node] {
        let outside = nodes.filter { !keyspace.admits($0) }
        guard !outside.isEmpty else { return [] }
        let members = tablets.filter { $0.keyspace == keyspace.id }
            .flatMap { [$0.voters, $0.learners, $0.target, $0.targetLearners].joined() }
        return outside.filter { node in members.contains { $0.node == node.id } }
    }
}
