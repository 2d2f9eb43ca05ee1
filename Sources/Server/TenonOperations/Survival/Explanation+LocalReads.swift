import TenonCore
import TenonPlacement
import TenonText
import TenonWire

/// The replicas that serve stale reads in each city (Rule S8).
extension Explanation {
    /// The replica that serves the stale reads of the clients in a city.
    struct LocalRead: Hashable {
        /// The role of the replica.
        enum Copy: String {
            case leader
            case voter
            case learner
        }

        /// The city of the clients.
        let city: String
        /// The node of the replica. If no replica in the city answers, the value is nil, and
        /// another city serves the reads.
        let node: Topology.Node?
        let copy: Copy?
        /// Whether a node in the city answers, so that the city could have a replica.
        let hasNodes: Bool

        /// Chooses a replica in `city`. A voter comes first, then a learner. The leader comes last,
        /// because the leader has the most work.
        fileprivate init(
            _ city: String, _ copies: [(node: Topology.Node, copy: Copy)], hasNodes: Bool
        ) {
            self.city = city
            self.hasNodes = hasNodes
            let own = copies.filter { $0.node.locality.name(at: "city") == city }
            let best = own.first { $0.copy == .voter } ?? own.first { $0.copy == .learner }
            node = (best ?? own.first)?.node
            copy = (best ?? own.first)?.copy
        }

        /// Returns the choice for each city that has nodes, sorted by city. Replicas on nodes in
        /// `down` serve no reads.
        static func all(
            _ voters: [Topology.Node], _ learners: [Topology.Node], _ leader: Topology.Node?,
            _ down: Set<NodeID>, in topology: Topology
        ) -> [LocalRead] {
            let copies =
                voters.map { (node: $0, copy: $0.id == leader?.id ? Copy.leader : .voter) }
                + learners.map { (node: $0, copy: .learner) }
            let answering = copies.filter { !down.contains($0.node.id) }
            return topology.domains(at: .city).map { domain in
                let isThere = topology.nodes(in: domain).contains { !down.contains($0.id) }
                return LocalRead(domain.name, answering, hasNodes: isThere)
            }
        }

        fileprivate var text: String {
            guard let node, let copy else { return "\(city) from another city" }
            return "\(city) from \(node.name) (\(copy.rawValue))"
        }

        var fields: JSONFields { ["city": city, "node": node?.name, "copy": copy?.rawValue] }
    }

    /// Returns the lines about learners and stale reads. There are none if the tablets have no
    /// learners, and the policy has no local reads.
    func localReadLines(_ part: Part) -> [String] {
        var lines: [String] = []
        if !part.learners.isEmpty {
            let learners = part.learners.map { "\($0.name) (\($0.locality))" }
            lines.append("  learners  \(learners.joined(separator: ", "))")
        }
        if let age = keyspace.policy.localReadsWithin {
            let ways = part.localReads.map(\.text).joined(separator: ", ")
            lines.append("  reads     within \(age.text): \(ways)")
            lines.append("            a copy that knows itself to be older asks the leader first")
        }
        return lines
    }
}

extension Explanation.Part {
    /// A message for each allowed city that has running nodes, but no replica that answers.
    func localReadRisks(onlyIn cities: [String]) -> [String] {
        localReads.filter {
            $0.node == nil && $0.hasNodes && (cities.isEmpty || cities.contains($0.city))
        }.map {
            "tablet \(name) has no copy in \($0.city): reads there go to another city"
        }
    }
}
