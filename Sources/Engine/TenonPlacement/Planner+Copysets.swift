import TenonCore

/// The ``Copysets`` of each policy, and their weight against an even number of replicas.
extension Planner {
    /// The tablets that share their copysets.
    struct Family: Hashable {
        let policy: Placement.Policy
        let voters: Int
    }

    /// The part of a node's replicas by which nodes may differ for the sake of copysets: an eighth.
    static let toleranceDivisor = 8

    /// Returns the nodes, ranked by the policy of a tablet, with the copysets of `count` voters.
    mutating func view(of tablet: Placement.Tablet, voters count: Int) -> PolicyLayout {
        var view = view(of: tablet)
        // Without a tolerance, copysets decide only which voters a tablet keeps.
        guard tolerance > 0 || count < tablet.voters.count else { return view }
        let family = Family(policy: tablet.policy, voters: count)
        view.copysets =
            copysets[family] ?? Copysets(of: count, in: layout, view, used: usedSets(of: family))
        copysets[family] = view.copysets
        return view
    }

    private mutating func usedSets(of family: Family) -> [[Int]: Int] {
        guard tolerance > 0 else { return [:] }
        if usedSets.isEmpty {
            for tablet in tablets {
                let voters = places(tablet.wanted).sorted()
                let family = Family(policy: tablet.policy, voters: voters.count)
                usedSets[family, default: [:]][voters, default: 0] += 1
            }
        }
        return usedSets[family] ?? [:]
    }

    /// Returns the least loaded copyset among `voters` that works and keeps all survival.
    func copyset(among voters: [Int], for tablet: Placement.Tablet, _ view: PolicyLayout) -> [Int]?
    {
        view.copysets.ranked(
            for: tablet.id,
            isAble: { voters.contains($0) && nodes[$0].takesWrites && !nodes[$0].isDrained },
            load: { replicaCounts[$0] }
        ).first { judge.objection(to: $0, of: tablet, view, .cities) == nil }
    }
}
