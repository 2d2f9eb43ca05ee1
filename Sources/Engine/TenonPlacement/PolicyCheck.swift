package import TenonCore

/// The reason why the nodes cannot keep a policy, with a remedy for the operator.
package struct PolicyProblem: Error, Hashable, Sendable {
    package let message: String
}

extension PlacementPolicy {
    /// Checks that tablets with `replicas` voters can keep this policy on `nodes`. Nodes that are
    /// down count, because they will return. Leaving nodes do not count.
    ///
    /// - Throws: ``PolicyProblem`` for the first problem. If no placement survives the loss, the
    ///   message names a loss that the best placement does not survive.
    package func check(
        replicas: Int, onlyIn: [String] = [], on nodes: [Placement.Node], names: (NodeID) -> String
    ) throws(PolicyProblem) {
        try checkHomes()
        try checkCities(of: nodes)
        var staying = try admitted(of: nodes.filter(\.keepsReplicas), onlyIn, replicas: replicas)
        // A drain ends, so it makes no policy impossible.
        for place in staying.indices { staying[place].yieldsMajority = false }
        let layout = VoterLayout(staying)
        let count = Placement.votersWanted(
            replicas, nodes: Placement.usable(layout.nodes.map(\.isWitness)))
        try checkWitness(count, layout, names)
        // Homes are only preferences, so a home never makes a policy impossible.
        let policy = Placement.Policy(survive: survive, acknowledgement: acknowledgement)
        let view = layout.under(policy)
        guard let places = view.best(count, isAble: { _ in true }, load: { _ in 0 }) else {
            throw PolicyProblem(message: "no node may have replicas: undrain or add one")
        }
        try PlacementPolicy.checkReach(policy, places, layout, names)
        try PlacementPolicy.checkAcknowledgement(policy, places, layout, names)
    }

    /// Returns the nodes in `cities`, which must suffice for the homes and the voters (Rule G3).
    private func admitted(of nodes: [Placement.Node], _ cities: [String], replicas: Int)
        throws(PolicyProblem) -> [Placement.Node]
    {
        guard !cities.isEmpty else { return nodes }
        let option = "--only-in \(cities.joined(separator: ","))"
        let known = Set(nodes.compactMap { $0.locality.name(at: "city") }).sorted()
        if let city = cities.first(where: { !known.contains($0) }) {
            throw PolicyProblem(
                message:
                    "\(option): no node is in a city \(city); `tenon node list` shows the cities")
        }
        for site in homes.map(\.city) + failover
        where !cities.contains(LeaderPreference.city(of: site)) {
            throw PolicyProblem(
                message:
                    "\(site) cannot lead with \(option): change --home and --then, or add the city")
        }
        let inside = nodes.filter { $0.locality.name(at: "city").map(cities.contains) == true }
        let usable = Placement.usable(inside.map(\.isWitness))
        let wanted = Placement.votersWanted(
            replicas, nodes: Placement.usable(nodes.map(\.isWitness)))
        guard usable >= wanted else {
            throw PolicyProblem(
                message: "\(option) has nodes for \(usable) of \(wanted) voters: add nodes or "
                    + "cities, or give fewer --replicas")
        }
        return inside
    }

    private func checkHomes() throws(PolicyProblem) {
        guard homes.count <= PlacementPolicy.homesMax, failover.count <= PlacementPolicy.homesMax
        else {
            throw PolicyProblem(
                message: "it names more than \(PlacementPolicy.homesMax) homes or cities")
        }
        let ordered = homes.sorted { $0.prefix < $1.prefix }
        for (one, other) in zip(ordered, ordered.dropFirst())
        where other.prefix.starts(with: one.prefix) {
            throw PolicyProblem(
                message: "the homes of \(one.city) and \(other.city) overlap: a key may have one "
                    + "home only")
        }
        for (place, city) in failover.enumerated() where failover[..<place].contains(city) {
            throw PolicyProblem(message: "\(city) is named twice in the failover order")
        }
    }

    private func checkCities(of nodes: [Placement.Node]) throws(PolicyProblem) {
        let sites = nodes.filter {
            $0.keepsReplicas && !$0.isWitness && $0.locality.name(at: "city") != nil
        }.flatMap(\.locality.sites)
        let spellings = Set(sites).sorted { ($0.lowercased(), $0) < ($1.lowercased(), $1) }
        for (one, other) in zip(spellings, spellings.dropFirst())
        where one.lowercased() == other.lowercased()
            && (survive > .node || acknowledgement != .majority)
        {
            throw PolicyProblem(
                message: "\(one) and \(other) are one place in two spellings: give all its nodes "
                    + "and policies the same spelling of the city and the datacenter")
        }
        for city in homes.map(\.city) + failover where !sites.contains(city) {
            let known = Set(sites.filter { $0.contains("/") == city.contains("/") })
            let list =
                known.isEmpty
                ? "no node's locality names a city (serve --locality city=…,dc=…)"
                : "there are nodes in \(known.sorted().joined(separator: ", "))"
            throw PolicyProblem(message: "no node is in \(city): \(list)")
        }
    }

    /// Checks that a set of voters exists that survives every loss at the level of the policy.
    private static func checkReach(
        _ policy: Placement.Policy, _ places: [Int], _ layout: VoterLayout,
        _ names: (NodeID) -> String
    ) throws(PolicyProblem) {
        let cost = layout.under(policy).cost(of: places)
        if policy.survive == .node || cost.exposed == 0 { return }
        let topology = Topology(layout, names)
        let voters = places.map { layout.nodes[$0].id }
        let list = voters.map(names).joined(separator: ", ")
        let survival = Survival(
            voters: voters, witnesses: layout.witnesses(among: places), keptUntil: policy.survive,
            in: topology)
        guard let loss = survival.worstLoss(at: policy.survive) else {
            let unknown = topology.unlabelled(at: policy.survive).map(\.name)
            throw PolicyProblem(
                message: "--survive \(policy.survive.name) needs to know the "
                    + "\(policy.survive.name) of every node: start "
                    + "\(unknown.joined(separator: ", ")) with --locality city=…,dc=…")
        }
        let sites = policy.survive == .dc ? "datacenters" : "cities"
        let remedy =
            topology.domains(at: policy.survive).count < 3
            ? "Nodes in three or more different \(sites) are needed"
            : places.count < 3 ? "Three voters are needed" : "The smaller \(sites) need more nodes"
        throw PolicyProblem(
            message: "no placement survives the loss of any \(policy.survive.name): with the best "
                + "one, voters \(list), the loss of \(loss.domain) leaves \(loss.left.count) and a "
                + "majority is \(loss.majority). \(remedy)")
    }

    /// Checks the acknowledgement rule, which may need a voter in another site (Rule C6). Writes
    /// must continue after the loss of any voter, and after every loss that the policy must
    /// survive.
    private static func checkAcknowledgement(
        _ policy: Placement.Policy, _ places: [Int], _ layout: VoterLayout,
        _ names: (NodeID) -> String
    ) throws(PolicyProblem) {
        guard let level = policy.acknowledgement.level,
            layout.under(policy).cost(of: places).missingElsewhere > 0
        else { return }
        let topology = Topology(layout, names)
        let voters = places.map { layout.nodes[$0].id }
        let place = level == .dc ? "datacenter" : "city"
        let asked = "--ack \(policy.acknowledgement.name)"
        let head =
            "\(asked) acknowledges a write when a voter of another \(place) has it, too; with the "
            + "best placement, voters \(voters.map(names).joined(separator: ", ")), "
        let change =
            "Add nodes in more \(level == .dc ? "datacenters" : "cities"), or ask "
            + "for \(level == .city ? "--ack dc or --ack majority" : "--ack majority")"
        // A witness has no data, so its acknowledgement does not count (Rule C7).
        let domains = places.filter { !layout.nodes[$0].isWitness }.compactMap {
            topology.node(layout.nodes[$0].id)?.domain(at: level)
        }
        guard
            let fullest = domains.max(by: { one, other in
                (domains.count { $0 == one }, other) < (domains.count { $0 == other }, one)
            })
        else {
            throw PolicyProblem(
                message: "\(asked) needs to know the \(place) of nodes: start them with "
                    + "--locality city=…,dc=…, or ask for --ack majority")
        }
        let elsewhere = domains.count { $0 != fullest }
        if elsewhere < 2 {
            throw PolicyProblem(
                message: head + "\(elsewhere == 0 ? "none stands" : "only one stands") outside "
                    + "\(fullest), where it may be led: two are needed, so that writes go on when "
                    + "one is lost. \(change)")
        }
        let survival = Survival(
            voters: voters, witnesses: layout.witnesses(among: places), keptUntil: policy.survive,
            acknowledgement: policy.acknowledgement, in: topology)
        let loss = survival.worstLoss(at: policy.survive)
        throw PolicyProblem(
            message: head + "\(loss.map { "the loss of \($0.domain)" } ?? "some loss") leaves "
                + "voters of one \(place) only, and writes would stop. \(change)")
    }
}

extension Placement {
    /// Returns the number of voters for a tablet: odd, at most `replicas`, and at most `nodes`.
    package static func votersWanted(_ replicas: Int, nodes: Int) -> Int {
        let count = max(1, min(replicas, nodes))
        return count % 2 == 0 ? count - 1 : count
    }
}

extension Topology {
    fileprivate init(_ layout: VoterLayout, _ names: (NodeID) -> String) {
        self.init(
            layout.nodes.map { .init(id: $0.id, name: names($0.id), locality: $0.locality) })
    }
}
