package import TenonCore

/// Checks of a policy in a cluster with witnesses (Rule C7).
extension PlacementPolicy {
    /// Checks that the voters need no witness in a place where witnesses are not allowed. The check
    /// covers the keys of each home, and the keys without a home.
    func checkWitness(
        _ count: Int, _ layout: VoterLayout, _ names: (NodeID) -> String
    ) throws(PolicyProblem) {
        guard layout.nodes.contains(where: \.isWitness) else { return }
        for home in [nil] + homes.map({ Optional.some($0.city) }) {
            let policy = Placement.Policy(
                survive: survive, home: home, failover: failover,
                acknowledgement: acknowledgement)
            let view = layout.under(policy)
            guard let places = view.best(count, isAble: { _ in true }, load: { _ in 0 }),
                view.cost(of: places).misplaced > 0
            else { continue }
            let witnesses = layout.witnesses(among: places).map(names).joined(separator: ", ")
            guard let home else {
                throw PolicyProblem(
                    message: "of \(count) voters only one may be a witness, beside two with data; "
                        + "with the best placement \(witnesses) would be one: add nodes with data "
                        + "or give fewer --replicas")
            }
            throw PolicyProblem(
                message: "\(count) voters need witness \(witnesses), which stands in \(home), a "
                    + "home of this keyspace: a witness has no data and cannot lead there. Add a "
                    + "node with data, take another home or give fewer --replicas")
        }
    }
}

extension VoterLayout {
    /// Returns the witnesses among the nodes with the indexes `places`.
    package func witnesses(among places: [Int]) -> [NodeID] {
        places.map { nodes[$0] }.filter(\.isWitness).map(\.id)
    }
}

extension Placement {
    /// Returns the largest number of voters that a tablet can have on some nodes. Each node with
    /// data counts, and at most one witness.
    ///
    /// - Parameter areWitnesses: for each node, whether the node is a witness.
    package static func usable(_ areWitnesses: [Bool]) -> Int {
        areWitnesses.count { !$0 } + (areWitnesses.contains(true) ? 1 : 0)
    }
}
