import TenonClient
import TenonCore
import TenonOperations
import TenonPlacement
import TenonText
import TenonWire

/// The nodes that `--lose` names.
struct PlannedLoss: Sendable {
    let places: [FailureDomain]
    /// The nodes in these places, including witnesses.
    let nodes: [Directory.Node]

    /// - Parameter names: texts of the form `LEVEL=NAME`. A datacenter or a host needs its site
    ///   only if several sites use its name.
    init(_ names: [String], in directory: Directory) throws(InputError) {
        var unreadable: [String] = []
        let topology = Topology(directory, problems: &unreadable)
        let known = topology.places
        var places: Set<FailureDomain> = []
        for name in names {
            let found = known.filter {
                name == $0.option
                    || ($0.level == .dc || $0.isHost)
                        && name == "\($0.kind)=\($0.name.split(separator: "/").last ?? "")"
            }
            guard found.count == 1 else {
                let choices = (found.isEmpty ? known : found).map(\.option)
                throw InputError("--lose \(name): give one of \(choices.joined(separator: ", "))")
            }
            places.formUnion(found)
        }
        let ids = Set(places.flatMap { topology.nodes(in: $0) }.map(\.id))
        self.places = places.sorted()
        nodes = directory.nodes.filter { ids.contains($0.id) }
        if let node = nodes.first(where: { $0.name.contains(where: \.isWhitespace) }) {
            throw InputError(
                "the name \"\(TerminalText.field(node.name))\" would be several words in "
                    + "TENON_DRILL_NODES: replace this node by one with another name")
        }
    }

    var ids: Set<NodeID> { Set(nodes.map(\.id)) }
    var level: FailureLevel { places.map(\.level).max() ?? .node }
    /// The places, as in `city shanghai and node n5`.
    var text: String { places.map(\.description).joined(separator: " and ") }
    /// The nodes, as in `n1, n2`.
    var names: String { nodes.map(\.name).joined(separator: ", ") }
    /// The only place, as `tenon site` takes it; nil for nodes, and for several places.
    var site: String? {
        places.count == 1 && (level > .node || places[0].isHost) ? places[0].name : nil
    }

    /// The variables that name the nodes to the user's commands.
    var variables: [String: String] {
        func host(_ address: String) -> String { (try? Endpoint(address))?.host ?? address }
        return [
            "TENON_DRILL_LOSE": places.map(\.option), "TENON_DRILL_NODES": nodes.map(\.name),
            "TENON_DRILL_ADDRESSES": nodes.map(\.address),
            "TENON_DRILL_HOSTS": nodes.map(\.address).map(host),
            "TENON_DRILL_ALL_HOSTS": nodes.flatMap(\.addresses).map(host),
        ].mapValues { $0.joined(separator: " ") }
    }

    /// Throws if the loss spares all voters of `keyspace`, so that a pass would prove nothing.
    func requireVoter(of keyspace: Directory.Keyspace, in directory: Directory) throws(InputError) {
        let voters = directory.tablets.filter { $0.keyspace == keyspace.id }.flatMap(\.voters)
        guard ids.isDisjoint(with: voters.map(\.node)) else { return }
        throw InputError(
            "\(text) has no voter of \(keyspace.name): name another keyspace in --like")
    }
}

extension FailureDomain {
    /// The place as `--lose` takes it.
    fileprivate var option: String { "\(kind)=\(name)" }
}
