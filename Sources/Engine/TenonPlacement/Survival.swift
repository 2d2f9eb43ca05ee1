package import TenonCore

/// The state of a tablet after some of its voters are lost for good, all at the same time.
///
/// Assumptions:
///
/// 1. A majority of the voters has every committed entry on disk.
/// 2. With an acknowledgement rule (Rule C6), voters with data in two sites have the entry too.
/// 3. A witness keeps an entry until voters with data in two places have the entry (Rule C7).
///
/// Consequences:
///
/// 1. Any two majorities share a voter. So if a majority remains, it has every committed entry, and
///    elects only a leader that has all of them.
/// 2. If only a witness has an entry, the witness leads first, and brings a voter with data up to
///    date before any replica serves.
/// 3. If the lost voters with data were in two places, a witness may have dropped an entry that no
///    remaining voter has. Then the remaining voters may elect no leader.
/// 4. If no majority remains, no entry can commit. The lost voters may have committed entries
///    alone, and these entries are lost.
/// 5. With an acknowledgement rule, voters of a single site cannot commit alone. So their loss
///    takes no entry away, even if no majority remains.
/// 6. With an acknowledgement rule, nothing commits if all remaining voters are in a single site.
///    This includes the first entry of a new leader.
/// 7. If only witnesses remain, the data is gone.
package enum LossVerdict: UInt8, Comparable, Sendable {
    /// No entry is lost, and the tablet continues automatically.
    case byItself = 0
    /// No entry is lost, and the voters elect a leader. Writes stop until a voter in another site
    /// answers (Rule C6). After a change of leader, linearizable reads stop too.
    case whenElsewhereAnswers = 1
    /// Copies remain, but they cannot elect a leader. An operator must decide, and entries may be
    /// lost.
    case byOperator = 2
    /// No copy of the data remains.
    case gone = 3

    package static func < (one: LossVerdict, other: LossVerdict) -> Bool {
        one.rawValue < other.rawValue
    }

    /// The text that commands print.
    package var name: String {
        switch self {
        case .byItself: "by itself"
        case .whenElsewhereAnswers: "when a voter elsewhere answers"
        case .byOperator: "by operator command"
        case .gone: "not"
        }
    }
}

/// The loss of a node, a host, a datacenter or a city, and its effect on a tablet.
package struct Loss: Hashable, Sendable {
    package let domain: FailureDomain
    /// The voters in ``domain``.
    package let lost: [NodeID]
    /// The remaining voters, without the voters that were lost before.
    package let left: [NodeID]
    /// The number of voters that must remain to elect a leader.
    package let majority: Int
    package let verdict: LossVerdict
    /// Whether a committed entry may be on none of the remaining voters.
    package let mayLoseEntries: Bool
    /// The remaining witnesses, if the newest entries may be only in their logs. Such a witness
    /// leads first, and brings a voter with data up to date.
    package let carriers: [NodeID]
}

/// The losses that a tablet survives, derived from the places of its voters.
package struct Survival: Sendable {
    package let voters: [NodeID]
    /// The voters that are already lost.
    package let down: Set<NodeID>
    package let acknowledgement: AcknowledgementRule
    /// The voters without data (Rule C7).
    package let witnesses: Set<NodeID>
    /// The level of the places that decide when a witness may drop an entry. Voters with data in
    /// two such places must have the entry.
    private let keptUntil: FailureLevel
    private let topology: Topology

    package init(
        voters: [NodeID], witnesses: [NodeID] = [], keptUntil: FailureLevel = .node,
        acknowledgement: AcknowledgementRule = .majority, down: Set<NodeID> = [],
        in topology: Topology
    ) {
        self.voters = voters
        self.witnesses = Set(witnesses)
        self.keptUntil = keptUntil
        self.acknowledgement = acknowledgement
        self.down = down
        self.topology = topology
    }

    package var majority: Int { voters.count / 2 + 1 }

    /// Returns the effect of the loss of all nodes in `domain`. The voters in ``down`` stay lost.
    package func loss(of domain: FailureDomain) -> Loss {
        let gone = Set(topology.nodes(in: domain).map(\.id))
        let left = voters.filter { !gone.contains($0) && !down.contains($0) }
        return Loss(
            domain: domain, lost: voters.filter(gone.contains), left: left, majority: majority,
            verdict: verdict(leaving: left), mayLoseEntries: mayLoseEntries(leaving: left),
            carriers: carriers(leaving: left))
    }

    /// Returns the state of the tablet if only the voters in `left` remain.
    package func verdict(leaving left: [NodeID]) -> LossVerdict {
        if left.allSatisfy(witnesses.contains) { return .gone }
        // A witness votes for no candidate that lacks an entry which the witness has dropped. So
        // the remaining voters may be unable to elect a leader.
        if left.count < majority || mayHaveDropped(leaving: left) { return .byOperator }
        return canAcknowledge(left) ? .byItself : .whenElsewhereAnswers
    }

    /// Whether a committed entry may be on none of the voters in `left`. This is possible if the
    /// lost voters could commit the entry alone, or if a witness has dropped the entry.
    package func mayLoseEntries(leaving left: [NodeID]) -> Bool {
        let others = voters.filter { !left.contains($0) }
        return others.count >= majority && canAcknowledge(others) || mayHaveDropped(leaving: left)
    }

    /// Returns the witnesses in `left`, if a committed entry may be in their logs but on no
    /// remaining voter with data. Otherwise the result is empty.
    package func carriers(leaving left: [NodeID]) -> [NodeID] {
        let others = voters.filter { !left.contains($0) }
        let carriers = left.filter(witnesses.contains)
        let isReachable =
            others.count < majority && others.count + carriers.count >= majority
            && canAcknowledge(others)
        return isReachable && !mayHaveDropped(leaving: left) ? carriers : []
    }

    /// Whether a witness in `left` may have dropped a committed entry that no remaining voter with
    /// data has. This is possible if the lost voters with data were in two places of the level
    /// ``keptUntil``.
    private func mayHaveDropped(leaving left: [NodeID]) -> Bool {
        let carriers = left.filter(witnesses.contains)
        guard !carriers.isEmpty else { return false }
        let others = voters.filter { !left.contains($0) }
        return others.count + carriers.count >= majority && canAcknowledge(others)
            && places(of: others, at: keptUntil) >= 2
    }

    /// Whether `voters` can satisfy the acknowledgement rule by themselves.
    private func canAcknowledge(_ voters: [NodeID]) -> Bool {
        guard let level = acknowledgement.level else { return true }
        return places(of: voters, at: level) >= 2
    }

    /// Returns the number of places at `level` that have a voter with data.
    private func places(of voters: [NodeID], at level: FailureLevel) -> Int {
        let domains = voters.filter { !witnesses.contains($0) }.compactMap {
            topology.node($0)?.domain(at: level)
        }
        return Set(domains).count
    }

    /// Returns every loss at `level` that affects a voter, sorted by name.
    package func losses(at level: FailureLevel) -> [Loss] {
        topology.domains(at: level).map(loss).filter { !$0.lost.isEmpty }
    }

    /// Returns the worst loss at `level`. If the tablet survives this loss, the tablet survives
    /// every loss at this level. The result is nil if the locality of a voter does not name its
    /// place at `level`.
    package func worstLoss(at level: FailureLevel) -> Loss? {
        let isKnown = voters.allSatisfy { topology.node($0)?.domain(at: level) != nil }
        guard isKnown else { return nil }
        return losses(at: level).max { ($0.verdict, $1.left.count) < ($1.verdict, $0.left.count) }
    }
}
