package import TenonCore

/// The nodes of a cluster, grouped by city, datacenter and host. The groups show which nodes can be
/// lost together.
///
/// If a policy must survive the loss of a datacenter or a city, a node without a locality is a bad
/// place for a voter, because its risks are unknown.
package struct VoterLayout: Sendable {
    /// Sorted by ID.
    package let nodes: [Placement.Node]
    /// For each node, the number of its city, or ``unknown`` if the locality names no city.
    fileprivate let cities: [Int]
    /// For each node, the number of its datacenter, or ``unknown``.
    fileprivate let datacenters: [Int]
    /// For each node, whether its replicas have no data (Rule C7).
    fileprivate let isWitness: [Bool]
    fileprivate let cityNames: [String]
    /// For each node, the names of its city and its datacenter.
    fileprivate let siteNames: [[String]]
    /// For each node, the index of the first node on its host (Rule G4).
    fileprivate let hosts: [Int]
    /// Whether some host has several nodes.
    package let hasSharedHosts: Bool
    private let placesByID: [NodeID: Int]
    fileprivate static let unknown = -1

    package init(_ nodes: [Placement.Node]) {
        let nodes = nodes.sorted { $0.id < $1.id }
        self.nodes = nodes
        let indexes = Array(nodes.indices)
        let hostNames = nodes.map { isPlanted(.hostsIgnored) ? nil : $0.locality.host }
        let firsts = Dictionary(zip(hostNames, indexes)) { one, _ in one }
        hosts = indexes.map { hostNames[$0].flatMap { firsts[$0] } ?? $0 }
        hasSharedHosts = hosts != indexes
        placesByID = Dictionary(indexes.map { (nodes[$0].id, $0) }) { one, _ in one }
        func names(_ levels: [String]) -> [String] {
            nodes.map { node in
                let known = levels.compactMap { node.locality.name(at: $0) }
                return known.count == levels.count ? known.joined(separator: "/") : ""
            }
        }
        func numbers(_ names: [String]) -> [Int] {
            let known = Set(names).sorted().filter { !$0.isEmpty }
            return names.map { known.firstIndex(of: $0) ?? VoterLayout.unknown }
        }
        let cityNames = names(["city"])
        // If no node names a city, datacenters are told apart by their own names.
        let haveCities = cityNames.contains { !$0.isEmpty }
        self.cityNames = cityNames
        siteNames = nodes.map(\.locality.sites)
        isWitness = nodes.map(\.isWitness)
        cities = numbers(cityNames)
        datacenters = numbers(names(haveCities ? ["city", "dc"] : ["dc"]))
    }

    /// Returns the index of `node` in ``nodes``.
    package func index(of node: NodeID) -> Int? { placesByID[node] }

    /// Returns the same nodes, ranked by a policy.
    ///
    /// - Parameter ignoringDrains: whether to rank the nodes as if no site were drained.
    /// - Complexity: O(nodes · cities).
    package func under(_ policy: Placement.Policy, ignoringDrains: Bool = false) -> PolicyLayout {
        let preference = LeaderPreference(home: policy.home, failover: policy.failover)
        let isOpen = policy.onlyIn.isEmpty || isPlanted(.residencyIgnored)
        let hasDrains =
            !ignoringDrains && nodes.contains(where: \.yieldsMajority)
            && !isPlanted(.drainedMajorityStays)
        return PolicyLayout(
            layout: self, survive: policy.survive, acknowledgement: policy.acknowledgement,
            home: policy.home, ranks: siteNames.map(preference.rank),
            isAdmitted: cityNames.map { isOpen || policy.onlyIn.contains($0) }, hasDrains: hasDrains
        )
    }

    /// Whether the locality of the node at `place` names its domain at `level`.
    func isKnown(_ place: Int, at level: FailureLevel) -> Bool {
        domains(at: level)[place] != VoterLayout.unknown
    }

    /// Returns, for each node, the number of its domain at `level`.
    func domains(at level: FailureLevel) -> [Int] {
        switch level {
        case .node: hosts
        case .dc: datacenters
        case .city: cities
        }
    }

    /// Returns the acknowledgement rule for voters on `members`: `asked` if possible, otherwise
    /// `inForce`.
    ///
    /// A rule is possible only if the voters can satisfy the rule even after the loss of any voter.
    /// The result is nil if neither rule is possible.
    ///
    /// - Complexity: O(members²).
    package func acknowledgement(
        of members: [NodeID], asked: AcknowledgementRule, inForce: AcknowledgementRule
    ) -> Acknowledgement? {
        [asked, inForce].lazy.map { acknowledgement($0, of: members) }
            .first(where: \.standsLossOfOne)
    }

    private func acknowledgement(
        _ rule: AcknowledgementRule, of members: [NodeID]
    ) -> Acknowledgement {
        guard let level = rule.level else { return .majority }
        let domains = domains(at: level)
        let places = members.map { member -> Int? in
            guard let place = index(of: member),
                domains[place] != VoterLayout.unknown, !isWitness[place]
            else { return nil }
            return domains[place]
        }
        return Acknowledgement(rule, places: places)
    }

    /// Whether `voters` share more hosts than the best voters under `policy` do (Rule G4).
    package func hasFreeHost(for voters: [Int], under policy: Placement.Policy) -> Bool {
        guard hasSharedHosts else { return false }
        let view = under(policy)
        let best = view.best(voters.count, isAble: { nodes[$0].keepsReplicas }, load: { _ in 0 })
        return view.cost(of: best ?? voters).shared < view.cost(of: voters).shared
    }

    /// Returns the largest loss that `count` voters can survive on these nodes.
    ///
    /// - Parameter isAble: whether the node at an index may have a voter.
    package func highestLevel(_ count: Int, isAble: (Int) -> Bool) -> FailureLevel {
        FailureLevel.allCases.last { level in
            let layout = under(Placement.Policy(survive: level), ignoringDrains: true)
            let best = layout.best(count, isAble: isAble) { _ in 0 }
            guard let best else { return false }
            let cost = layout.cost(of: best)
            return cost.exposed == 0 && cost.misplaced == 0
        } ?? .node
    }
}

/// The disadvantages of a set of voters under a policy. Lower is better. The fields are sorted by
/// weight: a lower value in an earlier field outweighs all later fields.
package struct LayoutCost: Comparable, Sendable {
    /// Voters outside the cities that the policy allows (Rule G3).
    package var outside = 0
    /// Witnesses that are not allowed (Rule C7). A witness must not be in the home or beside
    /// another witness, and needs at least two voters with data.
    package var misplaced = 0
    /// Voters that must still leave the drained sites, so that the others can commit (Rule G2).
    package var stranded = 0
    /// Voters above the safe number in each host, datacenter or city, added up. If the sum is 0,
    /// a majority remains after every loss that the policy must survive.
    package var exposed = 0
    /// Voters that are missing in other sites (Rule C6). If the number is 0, writes continue after
    /// the loss of any voter, and after every loss that the policy must survive.
    package var missingElsewhere = 0
    /// Pairs of voters on one host (Rule G4).
    package var shared = 0
    /// Witnesses. If another node can hold a copy, the copy is better.
    package var witnesses = 0
    /// Voters above the safe number in each datacenter, if writes wait for two cities. In two
    /// cities, such a policy often cannot promise every datacenter, but should survive most.
    package var concentrated = 0
    /// The sum of the ranks of all voters (``PolicyLayout/rank(of:)``). 0 if all voters are at
    /// home.
    package var distance = 0
    /// Voters that share a datacenter with an earlier voter.
    package var crowded = 0

    /// Whether these voters survive less than the voters of `other`. The remaining fields only
    /// compare locations.
    func isRiskier(than other: LayoutCost) -> Bool {
        (outside, stranded, exposed, missingElsewhere)
            > (other.outside, other.stranded, other.exposed, other.missingElsewhere)
    }

    /// Whether both costs differ at most in ``crowded``.
    func differsOnlyInCrowding(from other: LayoutCost) -> Bool {
        var same = other
        same.crowded = crowded
        return same == self
    }

    /// The fields that a policy demands.
    var duties: (Int, Int, Int, Int, Int) {
        (outside, misplaced, stranded, exposed, missingElsewhere)
    }

    package static func < (one: LayoutCost, other: LayoutCost) -> Bool {
        guard one.duties == other.duties else { return one.duties < other.duties }
        return (one.shared, one.witnesses, one.concentrated, one.distance, one.crowded)
            < (other.shared, other.witnesses, other.concentrated, other.distance, other.crowded)
    }
}

/// The nodes of a cluster, ranked by a policy. Voters are given as indexes of nodes.
package struct PolicyLayout: Sendable {
    fileprivate let layout: VoterLayout
    fileprivate let survive: FailureLevel
    fileprivate let acknowledgement: AcknowledgementRule
    fileprivate let home: String?
    fileprivate let ranks: [Int]
    fileprivate let isAdmitted: [Bool]
    /// Whether some nodes yield their majorities (Rule G2).
    let hasDrains: Bool
    /// The preferred sets for one number of voters; empty unless the planner has added them.
    var copysets = Copysets()

    /// Whether the node at `place` is in a city that may have replicas (Rule G3).
    package func admits(_ place: Int) -> Bool { isAdmitted[place] }

    /// Returns the number of cities that should lead before the city of the node at `place`. 0 at
    /// home.
    package func rank(of place: Int) -> Int { ranks[place] }

    /// Returns the cost of a set of voters.
    ///
    /// - Complexity: O(voters²).
    package func cost(of voters: [Int]) -> LayoutCost {
        var cost = LayoutCost()
        for voter in voters { cost.distance += ranks[voter] }
        cost.outside = voters.count { !isAdmitted[$0] }
        if hasDrains { cost.stranded = stranded(voters) }
        count(witnessesOf: voters, into: &cost)
        cost.missingElsewhere = missingElsewhere(voters)
        if isPlanted(.exposedLayoutAllowed) { return cost }
        // The number of voters that can be lost while a majority remains.
        let spare = (voters.count - 1) / 2
        if acknowledgement == .city {
            cost.concentrated = surplus(of: voters, over: spare, layout.datacenters)
        }
        if layout.hasSharedHosts { cost.shared = pairsOnOneHost(voters) }
        switch survive {
        case .node:
            if cost.shared > 0 {
                cost.exposed = surplus(of: voters, over: max(1, spare), layout.hosts)
            }
            return cost
        case .dc: cost.exposed = surplus(of: voters, over: spare, layout.datacenters)
        case .city: cost.exposed = surplus(of: voters, over: spare, layout.cities)
        }
        cost.crowded = surplus(of: voters, over: 1, layout.datacenters)
        return cost
    }

    private func pairsOnOneHost(_ voters: [Int]) -> Int {
        voters.indices.reduce(0) { sum, place in
            sum + voters[..<place].count { layout.hosts[$0] == layout.hosts[voters[place]] }
        }
    }

    /// Returns how many voters and sites a commit lacks without the drained sites.
    private func stranded(_ voters: [Int]) -> Int {
        let staying = voters.filter { !layout.nodes[$0].yieldsMajority }
        let missing = max(0, voters.count / 2 + 1 - staying.count)
        guard let level = acknowledgement.level else { return missing }
        let sites = layout.domains(at: level)
        return missing
            + max(0, 2 - Set(staying.filter { !layout.isWitness[$0] }.map { sites[$0] }).count)
    }

    /// Returns how many voters in other sites are missing, for the loss of any voter and for every
    /// loss that the policy must survive. After each loss, voters with data must remain in two
    /// sites.
    ///
    /// - Complexity: O(voters²).
    private func missingElsewhere(_ voters: [Int]) -> Int {
        guard let level = acknowledgement.level else { return 0 }
        let sites = layout.domains(at: level)
        let known = voters.filter { sites[$0] != VoterLayout.unknown && !layout.isWitness[$0] }
        let most = known.map { one in known.count { sites[$0] == sites[one] } }.max() ?? 0
        var missing = max(0, 2 - (known.count - most))
        guard survive > .node else { return missing }
        let lostWith = layout.domains(at: survive)
        var seen: [Int] = []
        for voter in voters where !seen.contains(lostWith[voter]) {
            seen.append(lostWith[voter])
            let left = known.filter { lostWith[$0] != lostWith[voter] }
            missing += max(0, 2 - Set(left.map { sites[$0] }).count)
        }
        return missing
    }

    /// Adds the cost of witnesses. A single witness may complete a majority, in place of the odd
    /// voter. The home must not have a witness, because a witness cannot lead and takes the vote of
    /// a possible copy.
    private func count(witnessesOf voters: [Int], into cost: inout LayoutCost) {
        let witnesses = voters.filter { layout.isWitness[$0] }
        guard !witnesses.isEmpty else { return }
        cost.witnesses = witnesses.count
        cost.misplaced = witnesses.count - 1
        if voters.count - witnesses.count < 2 { cost.misplaced += 1 }
        guard let home else { return }
        cost.misplaced += witnesses.count { layout.siteNames[$0].contains(home) }
    }

    /// Returns the number of voters above `bound` in each domain, added up. A voter in an unknown
    /// domain always counts.
    private func surplus(of voters: [Int], over bound: Int, _ domains: [Int]) -> Int {
        var sum = 0
        for (place, voter) in voters.enumerated() {
            let before = voters[..<place].count { domains[$0] == domains[voter] }
            if before >= bound || domains[voter] == VoterLayout.unknown { sum += 1 }
        }
        return sum
    }

    /// Returns the best set of `count` voters, or nil if too few nodes are able.
    ///
    /// The search adds voters one by one. Then it exchanges single voters as long as this lowers
    /// the cost. A test compares the results with all possible sets.
    ///
    /// - Parameters:
    ///   - isAble: whether the node at an index may have a voter.
    ///   - load: the load of the node at an index. If several nodes are equal, the lowest load
    ///     decides.
    /// - Complexity: O(count⁴ · nodes) at worst.
    package func best(
        _ count: Int, isAble: (Int) -> Bool, load: (Int) -> Int
    ) -> [Int]? {
        let able = layout.nodes.indices.filter { admits($0) && isAble($0) }
        guard able.count >= count else { return nil }
        var chosen: [Int] = []
        while chosen.count < count {
            let left = able.filter { !chosen.contains($0) }
            let next = left.map { (cost(of: chosen + [$0]), load($0), $0) }.min { $0 < $1 }
            guard let next else { return nil }
            chosen.append(next.2)
        }
        while let better = exchange(in: chosen, for: able, load: load) { chosen = better }
        return chosen.sorted()
    }

    /// Returns `voters` after the best exchange of a single voter, or nil if no exchange lowers the
    /// cost.
    ///
    /// - Parameter isAllowed: takes the new voters, the new node and the new cost.
    package func exchange(
        in voters: [Int], for able: [Int], load: (Int) -> Int,
        if isAllowed: ([Int], Int, LayoutCost) -> Bool = { _, _, _ in true }
    ) -> [Int]? {
        let before = cost(of: voters)
        guard before > LayoutCost() else { return nil }
        var best: (cost: LayoutCost, load: Int, voters: [Int])?
        for (index, leaving) in voters.enumerated() {
            for coming in able where admits(coming) && !voters.contains(coming) {
                var changed = voters
                changed[index] = coming
                let cost = cost(of: changed)
                let load = load(coming) - load(leaving)
                if cost < before, best.map({ (cost, load) < ($0.cost, $0.load) }) ?? true,
                    isAllowed(changed, coming, cost)
                {
                    best = (cost, load, changed)
                }
            }
        }
        return best?.voters
    }
}
