package import TenonCore
import TenonDirectory
import TenonPlacement
package import TenonText
package import TenonWire

/// The losses that a keyspace survives, computed from the current places of its voters. The policy
/// only sets the goal.
package struct Explanation {
    /// Consecutive tablets with the same home, members and leader.
    struct Part {
        var tablets: [TabletID]
        /// The city that should lead the tablets; nil if they have no home.
        let home: String?
        /// Nil if the leader is unknown.
        let leader: Topology.Node?
        let voters: [Topology.Node]
        /// The voters without data (Rule C7).
        let witnesses: [NodeID]
        let learners: [Topology.Node]
        /// The replica that serves stale reads, for each city.
        let localReads: [LocalRead]
        /// Each loss that the keyspace must survive, if the loss affects a voter.
        let losses: [Loss]
        /// The worst loss at each level above the policy, without losses that the tablets survive
        /// by themselves.
        let beyond: [Loss]
        /// The voter that a commit waits for; nil if the commit waits for no other voter, or if the
        /// round trips are unknown.
        let commit: CommitPath?
        /// The acknowledgement rule in the tablet's log (Rule C6). After a change of the policy,
        /// this rule can be older than the policy.
        let acknowledgement: AcknowledgementRule
        /// The voters without a working replica, as text: `n5 has no replica yet`.
        let missing: [String]
        /// Whether the tablets have as many voters as they should have on the current nodes.
        let isWhole: Bool
        /// Whether the localities of all voters name the places that the policy depends on.
        let isKnown: Bool
    }

    /// The slowest voter whose answer a commit needs, if all running voters answer.
    struct CommitPath: Hashable {
        let node: Topology.Node
        /// The round trip between the leader and the voter.
        let roundTripMicroseconds: UInt64
    }

    let keyspace: Directory.Keyspace
    let parts: [Part]
    /// The nodes that do not answer.
    let down: [Topology.Node]
    /// Messages about localities that cannot be read.
    private let problems: [String]
    /// A message about replicas outside the cities of the keyspace (Rule G3).
    private let stray: String?

    /// - Parameter roundTrips: returns the round trips from a node to other nodes, in microseconds.
    package init(
        _ keyspace: Directory.Keyspace, in directory: Directory, down: Set<NodeID>,
        missing: MissingReplicas = MissingReplicas(),
        roundTrips: (NodeID) -> [NodeID: UInt64]
    ) {
        var (keyspace, withKeyspace) = (keyspace, directory)
        withKeyspace.keyspaces = [keyspace]
        var goals = PlacementGoals(withKeyspace)
        if keyspace.id.isSystem { keyspace.policy.survive = goals.system.survive }
        self.keyspace = keyspace
        stray = directory.residencyRisk(of: keyspace)
        var problems: [String] = []
        let topology = Topology(directory, problems: &problems)
        self.problems = problems
        self.down = topology.nodes.filter { down.contains($0.id) }
        var parts: [Part] = []
        for tablet in directory.tablets
        where tablet.keyspace == keyspace.id && !tablet.voters.isEmpty {
            let part = Part(
                tablet, keyspace.policy, goals.voterCount(of: tablet), topology, down,
                missing.voters(of: tablet.id),
                roundTrips)
            if let last = parts.last, last.isLike(part) {
                parts[parts.count - 1].tablets.append(tablet.id)
            } else {
                parts.append(part)
            }
        }
        self.parts = parts
    }

    /// The parts of the policy that the keyspace does not keep now.
    package var risks: [String] {
        [stray].compactMap { $0 } + tabletRisks
    }

    private var tabletRisks: [String] {
        parts.flatMap { part -> [String] in
            var risks: [String] = []
            if !part.isWhole { risks.append("tablet \(part.name) has fewer voters than it should") }
            risks += part.missing.map { "tablet \(part.name): its voter on \($0)" }
            if !part.isKnown {
                risks.append(
                    "tablet \(part.name): the \(keyspace.policy.survive.name) of a voter is unknown"
                )
            }
            if part.acknowledgement.isWeaker(than: keyspace.policy.acknowledgement) {
                risks.append(
                    "tablet \(part.name) still acknowledges with --ack "
                        + "\(part.acknowledgement.name), not yet with --ack "
                        + "\(keyspace.policy.acknowledgement.name)")
            }
            if keyspace.policy.localReadsWithin != nil {
                risks += part.localReadRisks(onlyIn: keyspace.onlyIn)
            }
            let bad = part.losses.filter { $0.verdict != .byItself && keyspace.replicas >= 3 }
            return risks
                + bad.map { loss in
                    "tablet \(part.name) would not survive the loss of \(loss.domain): "
                        + loss.leftText
                }
        }
    }

    /// Harmless differences from the policy.
    var notes: [String] {
        let away = parts.compactMap { part -> String? in
            guard let home = part.home, let leader = part.leader else { return nil }
            let sites = leader.locality.sites
            let site = (home.contains("/") ? sites.last : sites.first) ?? "an unknown city"
            return site == home
                ? nil : "the leader of tablet \(part.name) is in \(site), but its home is \(home)"
        }
        let lost =
            down.isEmpty
            ? []
            : [
                "nodes that do not answer count as lost: \(down.map(\.name).joined(separator: ", "))"
            ]
        return problems + lost + away
    }
}

extension Explanation.Part {
    fileprivate init(
        _ tablet: TabletDescriptor, _ policy: PlacementPolicy, _ wanted: Int,
        _ topology: Topology, _ down: Set<NodeID>, _ missing: [MissingReplicas.Voter],
        _ roundTrips: (NodeID) -> [NodeID: UInt64]
    ) {
        let down = down.union(missing.map(\.node))
        tablets = [tablet.id]
        home = policy.home(from: tablet.lower, to: tablet.upper)?.city
        leader = topology.node(tablet.leader)
        voters = tablet.voters.compactMap { topology.node($0.node) }
        learners = tablet.learners.compactMap { topology.node($0.node) }
        let copies = voters.filter { !tablet.witnesses.contains($0.id) }
        localReads = Explanation.LocalRead.all(copies, learners, leader, down, in: topology)
        witnesses = tablet.witnesses
        acknowledgement = tablet.acknowledgement.rule
        let survival = Survival(
            voters: tablet.voters.map(\.node), witnesses: witnesses, keptUntil: policy.survive,
            acknowledgement: acknowledgement, down: down, in: topology)
        let goals = FailureLevel.allCases.filter { $0 <= policy.survive }
        losses = goals.flatMap { survival.losses(at: $0) }
        isKnown = goals.allSatisfy { survival.worstLoss(at: $0) != nil }
        self.missing = missing.map { voter in
            "\(topology.node(voter.node)?.name ?? "node \(voter.node)") \(voter.reason)"
        }
        isWhole = tablet.voters.count >= wanted
        let above = FailureLevel.allCases.filter { $0 > policy.survive }
        beyond = above.compactMap { level in
            survival.worstLoss(at: level).flatMap { $0.verdict == .byItself ? nil : $0 }
        }
        commit = Explanation.CommitPath(
            survival, leader, voters, roundTrips(tablet.leader), in: topology)
    }

    fileprivate func isLike(_ other: Explanation.Part) -> Bool {
        home == other.home && leader == other.leader && voters == other.voters
            && learners == other.learners && witnesses == other.witnesses
            && acknowledgement == other.acknowledgement && missing == other.missing
    }

    /// The numbers of the tablets: `4` or `4-9`.
    var name: String {
        guard let first = tablets.first, let last = tablets.last, first != last else {
            return tablets.first.map { "\($0)" } ?? "-"
        }
        return "\(first)-\(last)"
    }
}

extension Explanation.CommitPath {
    /// Finds the voter that a commit waits for. The result is nil if no other voter has to answer,
    /// or if too few round trips are known.
    fileprivate init?(
        _ survival: Survival, _ leader: Topology.Node?, _ voters: [Topology.Node],
        _ times: [NodeID: UInt64], in topology: Topology
    ) {
        // The leader needs the answers of enough other voters for a majority. With an
        // acknowledgement rule, the leader also needs a voter with data in another site (Rule C6).
        let others = survival.majority - 1
        let answers = voters.compactMap { voter in
            times[voter.id].flatMap { time in
                time == 0 || survival.down.contains(voter.id)
                    ? nil : Explanation.CommitPath(node: voter, roundTripMicroseconds: time)
            }
        }.sorted {
            ($0.roundTripMicroseconds, $0.node.id) < ($1.roundTripMicroseconds, $1.node.id)
        }
        guard others > 0, answers.count >= others else { return nil }
        let majority = answers[others - 1]
        guard let level = survival.acknowledgement.level else {
            self = majority
            return
        }
        let own = leader?.domain(at: level)
        let elsewhere = answers.first { answer in
            // A witness has no data, so its answer does not count as a second site.
            !survival.witnesses.contains(answer.node.id)
                && answer.node.domain(at: level).map { $0 != own } ?? false
        }
        guard let elsewhere else { return nil }
        let isLater = elsewhere.roundTripMicroseconds > majority.roundTripMicroseconds
        self = isLater ? elsewhere : majority
    }
}

extension AcknowledgementRule {
    /// Whether this rule guarantees less than `other`.
    func isWeaker(than other: AcknowledgementRule) -> Bool { rawValue < other.rawValue }
}

extension Loss {
    /// The remaining voters, compared with the voters that the tablet needs.
    var leftText: String {
        switch verdict {
        case .whenElsewhereAnswers: "voters in only one place, but writes need two"
        case .gone where !left.isEmpty: "only a witness, but no copy"
        case .byOperator where left.count >= majority:
            "a majority, but the witness may have dropped entries that no other voter has"
        default: "only \(left.count) of the \(majority) voters that it needs"
        }
    }
}

extension Explanation {
    /// The explanation as text.
    package var text: String {
        let head = "\(keyspace.name): \(keyspace.policyText) --replicas \(keyspace.replicas)"
        return
            ([head] + parts.flatMap(lines) + notes.map { "note: \($0)" }
            + risks.map { "AT RISK: \($0)" }).map(TerminalText.field).joined(separator: "\n")
    }

    private func lines(of part: Part) -> [String] {
        let voters = part.voters.map { voter in
            let place = voter.locality.description
            let notes =
                (place.isEmpty ? [] : [place])
                + (part.witnesses.contains(voter.id) ? ["witness"] : [])
            return notes.isEmpty
                ? voter.name : "\(voter.name) (\(notes.joined(separator: "; ")))"
        }.joined(separator: ", ")
        var lines = [
            "tablet \(part.name), " + (part.home.map { "home \($0), " } ?? "")
                + (part.leader.map { "led by \($0.name)" } ?? "without a known leader"),
            "  voters    \(voters)",
        ]
        lines += localReadLines(part)
        if let commit = part.commit {
            let milliseconds = JSON.decimal(Double(commit.roundTripMicroseconds) / 1_000, digits: 3)
            lines.append(
                "  commit    waits for \(commit.node.name) (round trip \(milliseconds.text) ms) and for "
                    + "a disk sync")
        }
        if !part.witnesses.isEmpty { lines += Explanation.witnessText }
        if let level = part.acknowledgement.level { lines += consequences(at: level) }
        for loss in part.losses {
            let label = loss.verdict == .byItself ? "  survives  " : "  at risk   "
            lines.append(label + text(loss, part))
        }
        for loss in part.beyond { lines.append("  not       " + text(loss, part)) }
        return lines
    }

    /// The task of a witness (Rule C7).
    private static let witnessText = [
        "  witness   votes and keeps the log until two places have a copy; it stores no data"
    ]

    /// Names the witnesses that may have the only copy of the newest entries. They must send these
    /// entries to another voter before the tablet serves. Empty if there are no such witnesses.
    private func carriersText(_ loss: Loss, _ part: Part) -> String {
        let names = part.voters.filter { loss.carriers.contains($0.id) }.map(\.name)
        guard !names.isEmpty, loss.verdict < .byOperator else { return "" }
        return "; witness \(names.joined(separator: ", ")) may have the only copy of the newest "
            + "entries, and first sends them to another voter"
    }

    /// The disadvantage of an acknowledgement from two sites (Rule C6).
    private func consequences(at level: FailureLevel) -> [String] {
        let places = level == .dc ? "two datacenters" : "two cities"
        return [
            "  ack       a write is acknowledged when voters in \(places) have it on disk;",
            "            if only one of them answers, writes stop, and after a change of leader",
            "            linearizable reads stop as well",
        ]
    }

    private func text(_ loss: Loss, _ part: Part) -> String {
        let left = part.voters.filter { loss.left.contains($0.id) }.map(\.name)
        let names = left.isEmpty ? "no voter" : left.joined(separator: ", ")
        return
            "loss of \(loss.domain): \(names) left, \(loss.majority) needed: "
            + (loss.verdict == .gone ? "not survived" : loss.verdict.name)
            + (loss.verdict == .byOperator && !loss.mayLoseEntries ? ", no entry lost" : "")
            + carriersText(loss, part)
    }
}

extension Explanation: EncodableAsFields {
    package var fields: JSONFields {
        keyspace.policyFields.adding([
            "keyspace": keyspace.name, "replicas": keyspace.replicas, "parts": parts.map(\.fields),
            "notes": notes, "risks": risks,
        ])
    }
}

extension Explanation.Part {
    fileprivate var fields: JSONFields {
        let voters = voters.map { $0.fields.adding(["witness": witnesses.contains($0.id)]) }
        let commit: JSONFields? = commit.map {
            ["node": $0.node.name, "roundTripMicros": $0.roundTripMicroseconds]
        }
        return [
            "tablets": tablets.map(\.rawValue), "home": home, "leader": leader?.name,
            "voters": voters, "commit": commit, "ack": acknowledgement.name,
            "learners": learners.map(\.fields), "localReads": localReads.map(\.fields),
            "losses": losses.map(fields), "beyond": beyond.map(fields),
        ]
    }

    private func fields(of loss: Loss) -> JSONFields {
        [
            "level": loss.domain.level.name, "name": loss.domain.name, "majority": loss.majority,
            "left": voters.filter { loss.left.contains($0.id) }.map(\.name),
            "survives": loss.verdict.name, "mayLoseEntries": loss.mayLoseEntries,
            "broughtUpToDateBy": voters.filter { loss.carriers.contains($0.id) }.map(\.name),
        ]
    }
}

extension Topology.Node {
    /// The node for scripts.
    var fields: JSONFields { ["name": name, "locality": locality.description] }
}
