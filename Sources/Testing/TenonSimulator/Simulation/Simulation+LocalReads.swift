internal import TenonCore
internal import TenonNode
internal import TenonReplica
internal import TenonWire

extension Simulation {
    /// The missing copies of tablets whose policy asks for a copy in every city, as text. The run
    /// fails if copies are still missing some time after all faults are healed.
    var citiesWithoutCopy: [String] {
        guard let directory = cluster.newestDescription else { return [] }
        var cities: [NodeID: String] = [:]
        // A leaving node keeps serving reads while the directory reports that no node can follow it.
        let waiting = Set(directory.obstacles.filter { $0.cause == .noNode }.map(\.node))
        for node in directory.nodes where node.state != .leaving || waiting.contains(node.id) {
            cities[node.id] = (try? Locality(parsing: node.locality))?.name(at: "city")
        }
        let staying = directory.nodes.filter { $0.state != .leaving }.compactMap { cities[$0.id] }
        let states = directory.nodes.map { "\($0.id) \($0.state.name)" }
        return directory.tablets.flatMap { tablet -> [String] in
            guard directory.keyspace(tablet.keyspace)?.policy.localReadsWithin != nil else {
                return []
            }
            let allowed = directory.keyspace(tablet.keyspace)?.onlyIn ?? []
            let wanted = Set(staying).filter { allowed.isEmpty || allowed.contains($0) }
            let there = (tablet.voters + tablet.learners).filter { hasReplica($0, of: tablet.id) }
            return wanted.subtracting(there.compactMap { cities[$0.node] }).sorted().map {
                "tablet \(tablet.id) has no copy in city \($0), only on nodes "
                    + "\(there.map(\.node)); the directory names \(tablet.voters + tablet.learners)"
                    + "; nodes \(states); obstacles \(directory.obstacles)"
            }
        }
    }

    /// Whether the node of a member has its replica of the tablet. A node that is down counts as
    /// complete.
    private func hasReplica(_ member: Member, of tablet: TabletID) -> Bool {
        guard let node = cluster.host(of: member.node)?.node else { return true }
        return (0..<node.probeCount).contains { node.probe($0).tablet == tablet }
    }
}
