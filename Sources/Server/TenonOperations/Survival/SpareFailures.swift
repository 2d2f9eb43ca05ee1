import TenonCore
import TenonPlacement
import TenonWire

extension TopologyCheck.Group {
    /// The properties of a tablet that decide which losses it survives.
    private struct Shape: Hashable {
        var voters: Set<NodeID>
        var witnesses: Set<NodeID>
        var missing: [NodeID]
        var causes: [MissingReplicas.Cause]
        var impaired: [NodeID]
        var rule: AcknowledgementRule
    }

    /// Groups tablets. Even 10,000 tablets have few groups, so all further work is short.
    static func all(
        _ tablets: [TabletDescriptor], goal: FailureLevel, _ topology: Topology,
        _ down: Set<NodeID>, _ missing: MissingReplicas
    ) -> [Self] {
        var groups: [Self] = []
        var places: [Shape: Int] = [:]
        for tablet in tablets {
            let shape = Shape(
                voters: Set(tablet.voters.map(\.node)), witnesses: Set(tablet.witnesses),
                missing: missing.voters(of: tablet.id).map(\.node),
                causes: missing.voters(of: tablet.id).map(\.cause),
                impaired: missing.voters(of: tablet.id).filter {
                    $0.votes && !down.contains($0.node)
                }.map(\.node),
                rule: tablet.acknowledgement.rule)
            if let place = places[shape] {
                groups[place].count += 1
                continue
            }
            places[shape] = groups.count
            let survival = Survival(
                voters: tablet.voters.map(\.node), witnesses: tablet.witnesses, keptUntil: goal,
                acknowledgement: shape.rule, down: down.union(shape.missing), in: topology)
            groups.append(
                Self(
                    tablet: tablet, survival: survival, impaired: shape.impaired,
                    missing: missing.voters(of: tablet.id)))
        }
        return groups
    }

    /// Returns the voters that remain if `lost` fail as well.
    func voters(without lost: Set<NodeID>) -> [NodeID] {
        survival.voters.filter { !survival.down.contains($0) && !lost.contains($0) }
    }

    /// Returns the state of the tablets if `lost` fail as well.
    func verdict(losing lost: Set<NodeID> = []) -> LossVerdict {
        survival.verdict(leaving: voters(without: lost))
    }

    /// Whether too few voters remain to elect a leader.
    fileprivate var needsOperator: Bool {
        survival.verdict(leaving: voters(without: []) + impaired) >= .byOperator
    }

    /// Returns the largest number of places at `level` that may fail after `lost`, whichever they
    /// are. The result is -1 if the tablets do not serve even now, and nil if a place is unknown.
    fileprivate func spareFailures(
        at level: FailureLevel, after lost: Set<NodeID>, in topology: Topology
    )
        -> Int?
    {
        var places: [FailureDomain: [NodeID]] = [:]
        for voter in voters(without: lost) {
            guard let domain = topology.node(voter)?.domain(at: level) else { return nil }
            places[domain, default: []].append(voter)
        }
        // A tablet has at most 14 voters, also during a change, so all sets can be tried.
        let nodes = Array(places.values)
        var smallestFatal = nodes.count
        for set in 0..<1 << nodes.count where set.nonzeroBitCount < smallestFatal {
            let failed = nodes.indices.filter { set >> $0 & 1 == 1 }.flatMap { nodes[$0] }
            if verdict(losing: lost.union(failed)) != .byItself {
                smallestFatal = set.nonzeroBitCount
            }
        }
        return smallestFatal - 1
    }
}

extension TopologyCheck {
    /// Returns the number of further nodes, datacenters or cities that may fail after `lost`, while
    /// all tablets of `keyspace` keep serving. The result is -1 if a tablet does not serve even
    /// now, and nil if the locality of a voter does not name its place.
    func spareFailures(of keyspace: Keyspace, at level: FailureLevel, after lost: Set<NodeID> = [])
        -> Int?
    {
        let counts = keyspace.groups.map { $0.spareFailures(at: level, after: lost, in: topology) }
        return counts.contains(nil) ? nil : counts.compactMap { $0 }.min()
    }
}

/// The largest loss under which the cluster works at the moment.
enum ClusterMode: String, CaseIterable, Sendable {
    case normal
    case nodeLost = "node-lost"
    case dcLost = "dc-lost"
    case cityLost = "city-lost"
    /// A tablet has too few voters to elect a leader.
    case majorityLost = "majority-lost"

    init(_ check: TopologyCheck) {
        func isLost(_ level: FailureLevel) -> Bool {
            check.topology.domains(at: level).contains { domain in
                check.topology.nodes(in: domain).allSatisfy { check.down.contains($0.id) }
            }
        }
        let groups = check.keyspaces.lazy.flatMap(\.groups)
        self =
            if groups.contains(where: \.needsOperator) {
                .majorityLost
            } else if isLost(.city) {
                .cityLost
            } else if isLost(.dc) {
                .dcLost
            } else {
                check.down.isEmpty ? .normal : .nodeLost
            }
    }
}
