import TenonCore

/// The voters of a tablet that remain after some losses, and the further losses that they survive.
///
/// ``Survival`` explains one loss to a person. This type answers the planner's many questions
/// without names or sets.
struct VoterSet {
    /// The remaining voters, as indexes in the layout.
    private(set) var places: [Int]
    /// The number of all voters, with the lost ones.
    let count: Int
    private let rule: AcknowledgementRule
    private let layout: VoterLayout

    init(_ places: [Int], of count: Int, under policy: Placement.Policy, in layout: VoterLayout) {
        self.places = places
        self.count = count
        self.layout = layout
        rule = policy.isLifted ? .majority : policy.acknowledgement
    }

    /// Returns the set after the loss of all voters for which `stays` is false.
    func keeping(_ stays: (Int) -> Bool) -> VoterSet {
        var rest = self
        rest.places = places.filter(stays)
        return rest
    }

    /// The number of further voters that a majority can spare; negative without a majority.
    var margin: Int { places.count - count / 2 - 1 }

    /// Whether the voters are a majority, with data in as many sites as a commit needs (Rule C6).
    var canCommit: Bool {
        guard margin >= 0 else { return false }
        guard let level = rule.level else { return true }
        let domains = layout.domains(at: level)
        let sites = places.filter { !layout.nodes[$0].isWitness && layout.isKnown($0, at: level) }
        return sites.contains { domains[$0] != domains[sites[0]] }
    }

    /// Returns the known domains at `level` without which nothing commits.
    func fatalDomains(at level: FailureLevel) -> [Int] {
        let domains = layout.domains(at: level)
        return places.filter { layout.isKnown($0, at: level) }.map { domains[$0] }
            .filter { domain in !keeping { domains[$0] != domain }.canCommit }
    }

    /// Whether the voters can commit after any single loss at `level`.
    private func survives(_ level: FailureLevel) -> Bool {
        margin > 0 && places.allSatisfy { layout.isKnown($0, at: level) }
            && fatalDomains(at: level).isEmpty
    }

    /// Returns the lowest level, up to `highest`, that these voters survive and `other` does not.
    func level(lostBy other: VoterSet, upTo highest: FailureLevel) -> FailureLevel? {
        FailureLevel.allCases.first { $0 <= highest && survives($0) && !other.survives($0) }
    }
}
