import TenonClient
import TenonCore
import TenonOperations
import TenonPlacement
import TenonSecurity
import TenonText
import TenonWire

/// The nodes that `--lose` names.
struct PlannedLoss: Sendable {
    let places: [FailureDomain]
    /// The nodes in these places, including witnesses.
    let nodes: [Directory.Node]

    /// - Parameter names: texts of the form `LEVEL=NAME`. A datacenter needs its city only if
    ///   several cities use its name.
    init(_ names: [String], in directory: Directory) throws(InputError) {
        var unreadable: [String] = []
        let topology = Topology(directory, problems: &unreadable)
        let known = FailureLevel.allCases.flatMap { topology.domains(at: $0) }
        var places: Set<FailureDomain> = []
        for name in names {
            let found = known.filter {
                name == $0.option
                    || $0.level == .dc && name == "dc=\($0.name.split(separator: "/").last ?? "")"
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
    }

    var ids: Set<NodeID> { Set(nodes.map(\.id)) }
    var level: FailureLevel { places.map(\.level).max() ?? .node }
    /// The places, as in `city shanghai and node n5`.
    var text: String { places.map(\.description).joined(separator: " and ") }
    /// The nodes, as in `n1, n2`.
    var names: String { nodes.map(\.name).joined(separator: ", ") }

    /// Returns the name under which the cluster keeps the result, such as `custom-city-shanghai`.
    ///
    /// The directory deletes no record. If it fills up, new places share a record for each level:
    /// first those that pass, so that failures still find room.
    func recordName(hasPassed: Bool, beside kept: [String]) -> String {
        let shared = "\(DeployedDrill.name)-\(level.name)"
        let exact = places.map(\.name).joined(separator: " ")
        let simple = String(exact.prefix(64).map { Limits.isName(String($0)) ? $0 : "_" })
        // The digest separates places whose simple names are equal.
        let digest = simple == exact ? "" : "-\(Bytes(text).sha256.hexadecimalText.prefix(8))"
        let own = "\(shared)-\(simple)\(digest)"
        let reserve = hasPassed ? DrillRecord.keptMax / 2 : FailureLevel.allCases.count
        return kept.contains(own) || kept.count + reserve < DrillRecord.keptMax ? own : shared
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

    /// Throws if the loss would stop a tablet, now or after its planned change of voters.
    func requireSurvival(in directory: Directory) throws(InputError) {
        var later = directory
        for (place, tablet) in directory.tablets.enumerated() where !tablet.target.isEmpty {
            later.tablets[place].voters = tablet.target
            later.tablets[place].acknowledgement = tablet.targetAcknowledgement
        }
        let stopped = [directory, later].flatMap { TopologyCheck($0, down: ids).stoppedKeyspaces }
        guard !stopped.isEmpty else { return }
        throw InputError(
            "the loss of \(text) would stop \(Set(stopped).sorted().joined(separator: ", ")): see "
                + "`tenon topology check`, and `tenon keyspace alter NAME --survive \(level.name)`")
    }
}

extension FailureDomain {
    /// The place as `--lose` takes it.
    fileprivate var option: String { "\(level.name)=\(name)" }
}
