package import TenonCore
import TenonDirectory
import TenonPlacement
package import TenonText
package import TenonWire

/// The losses that each keyspace survives, computed from the current places of the voters.
package struct TopologyCheck: Sendable, EncodableAsFields {
    /// The worst loss at one level, over all tablets of a keyspace.
    struct Finding {
        let level: FailureLevel
        /// Nil if the locality of a voter does not name its place at this level.
        let worst: (tablet: TabletID, loss: Loss)?
    }

    /// Tablets whose voters are on the same nodes, so that each loss affects them alike.
    struct Group {
        /// The first of the tablets.
        let tablet: TabletDescriptor
        var count = 1
        let survival: Survival
        /// The full and lagging voters, which count as lost although they vote.
        var impaired: [NodeID] = []
        /// The voters without a working replica, whether or not they answer.
        var missing: [MissingReplicas.Voter] = []
    }

    struct Keyspace {
        let id: KeyspaceID
        let name: String
        /// The number of tablets.
        let tablets: Int
        /// The smallest number of voters in a tablet.
        let voters: Int
        /// The number of voters that each tablet should have on the current nodes.
        let wanted: Int
        /// The number of voters that the keyspace asks for. With too few nodes, ``wanted`` is
        /// lower.
        let replicas: Int
        /// The largest number of witnesses in a tablet (Rule C7).
        let witnesses: Int
        /// The largest loss that the keyspace must survive.
        let goal: FailureLevel
        /// The tablets whose acknowledgement rule is still weaker than the rule in the policy
        /// (Rule C6).
        let unasked: [TabletID]
        let groups: [Group]
        let findings: [Finding]
        /// Messages about voters without a working replica, with the tablet and the reason.
        let absent: [String]
    }

    /// The smallest number of voters that can survive the loss of a node.
    static let votersMin = 3

    let topology: Topology
    /// The nodes that do not answer. They count as lost.
    let down: Set<NodeID>
    let keyspaces: [Keyspace]
    /// Messages about missing, unreadable and misspelt localities, and about drained majorities.
    let problems: [String]
    /// Messages about replicas outside the cities of their keyspace (Rule G3).
    let strays: [KeyspaceID: String]

    package init(
        _ directory: Directory, down: Set<NodeID>, missing: MissingReplicas = MissingReplicas()
    ) {
        var problems: [String] = []
        let topology = Topology(directory, problems: &problems)
        self.topology = topology
        self.down = down
        self.problems =
            problems + TopologyCheck.unlabelled(topology) + TopologyCheck.fewHosts(topology)
            + TopologyCheck.misspeltCities(topology) + directory.drainWarnings
        strays = directory.keyspaces.reduce(into: [:]) {
            $0[$1.id] = directory.residencyRisk(of: $1)
        }
        var goals = PlacementGoals(directory)
        let named =
            [(KeyspaceID.directory, "(directory)"), (.audit, "(audit)")].map {
                (
                    $0, $1, VoterLayout.systemReplicas, goals.system.survive,
                    AcknowledgementRule.majority
                )
            }
            + directory.keyspaces.filter { !$0.isDropped && !$0.id.isSystem }.map {
                ($0.id, $0.name, $0.replicas, $0.policy.survive, $0.policy.acknowledgement)
            }
        let byKeyspace = Dictionary(grouping: directory.tablets, by: \.keyspace)
        keyspaces = named.compactMap { id, name, replicas, goal, rule in
            let tablets = (byKeyspace[id] ?? []).filter { !$0.voters.isEmpty }
            guard !tablets.isEmpty else { return nil }
            return Keyspace(
                name, tablets, wanted: goals.voterCount(of: tablets[0]), replicas: replicas,
                goal: goal, rule, topology,
                down, missing)
        }
    }

    /// Creates the check for the state in `report`. Silent nodes and missing replicas count as lost.
    package init(_ directory: Directory, as report: StatusReport) {
        let missing = MissingReplicas(directory, report.nodes.compactMap(\.status))
        self.init(directory, down: report.lost, missing: missing)
    }

    private static func unlabelled(_ topology: Topology) -> [String] {
        [FailureLevel.dc, .city].compactMap { level in
            let nodes = topology.unlabelled(at: level).map(\.name)
            guard !nodes.isEmpty else { return nil }
            return
                "the \(level.name) of \(nodes.joined(separator: ", ")) is unknown: start the nodes "
                + "with --locality city=…,dc=…"
        }
    }

    private static func misspeltCities(_ topology: Topology) -> [String] {
        let cities = topology.domains(at: .city).map(\.name)
        return cities.enumerated().flatMap { place, city in
            cities[..<place].filter { Spelling.areNearlyEqual($0, city) }.map {
                "\($0) and \(city) count as two cities: if they are one, correct --locality"
            }
        }
    }

    private static func fewHosts(_ topology: Topology) -> [String] {
        guard topology.hasSharedHosts, topology.domains(at: .node).count < votersMin else {
            return []
        }
        return ["only nodes on three hosts survive the loss of a host: add a node on another host"]
    }

    /// Messages about the goals that the keyspaces do not reach now.
    package var risks: [String] {
        keyspaces.flatMap(\.risks) + strays.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Returns the names of the known nodes among `nodes`.
    func names(of nodes: Set<NodeID>) -> [String] {
        topology.nodes.filter { nodes.contains($0.id) }.map(\.name)
    }
}

extension TopologyCheck.Keyspace {
    fileprivate init(
        _ name: String, _ tablets: [TabletDescriptor], wanted: Int, replicas: Int,
        goal: FailureLevel,
        _ rule: AcknowledgementRule, _ topology: Topology, _ down: Set<NodeID>,
        _ missing: MissingReplicas
    ) {
        id = tablets[0].keyspace
        self.goal = goal
        self.name = name
        self.tablets = tablets.count
        self.wanted = wanted
        self.replicas = replicas
        voters = tablets.map(\.voters.count).min() ?? 0
        witnesses = tablets.map(\.witnesses.count).max() ?? 0
        absent = tablets.flatMap { tablet in
            missing.voters(of: tablet.id).map { voter in
                let name = topology.node(voter.node)?.name ?? "node \(voter.node)"
                return "tablet \(tablet.id): its voter on \(name) \(voter.reason)"
            }
        }
        unasked = tablets.filter { $0.acknowledgement.rule.isWeaker(than: rule) }.map(\.id)
        let groups = TopologyCheck.Group.all(tablets, goal: goal, topology, down, missing)
        self.groups = groups
        findings = FailureLevel.allCases.map { level in
            var losses: [(tablet: TabletID, loss: Loss)] = []
            for group in groups {
                guard let loss = group.survival.worstLoss(at: level) else {
                    return TopologyCheck.Finding(level: level, worst: nil)
                }
                losses.append((group.tablet.id, loss))
            }
            let worst = losses.max {
                ($0.loss.verdict, -$0.loss.left.count) < ($1.loss.verdict, -$1.loss.left.count)
            }
            return TopologyCheck.Finding(level: level, worst: worst)
        }
    }

    /// Messages about the goals that the keyspace does not reach now.
    var risks: [String] {
        if voters < wanted {
            return ["\(name) has a tablet with \(voters) voters instead of \(wanted)"]
        }
        if voters < min(replicas, TopologyCheck.votersMin) {
            return ["\(name) has tablets with \(voters) voters instead of \(replicas): add nodes"]
        }
        guard wanted >= 3 || goal > .node else { return [] }
        return findings.filter { $0.level <= goal }.compactMap { finding in
            guard let (tablet, loss) = finding.worst else {
                return "\(name) must survive the loss of a \(goal.name), but the "
                    + "\(finding.level.name) of a voter is unknown"
            }
            guard loss.verdict != .byItself else { return nil }
            return "\(name) would not survive the loss of \(loss.domain): tablet \(tablet) would "
                + "have \(loss.leftText)"
        }
            + absent.prefix(1)
            + unasked.prefix(1).map {
                "\(name) still acknowledges writes of tablet \($0) without a second place"
            }
    }
}

extension TopologyCheck {
    /// The result as text: a table of the keyspaces, then notes and risks.
    package var text: String {
        let table = TextTable(
            header: ["keyspace", "must survive", "tablets", "voters"]
                + FailureLevel.allCases.map(topology.name),
            rows: keyspaces.map { keyspace in
                [
                    "\(keyspace.name)", topology.name(of: keyspace.goal), "\(keyspace.tablets)",
                    keyspace.witnesses == 0
                        ? "\(keyspace.voters)"
                        : "\(keyspace.voters), with \(keyspace.witnesses) witness",
                ]
                    + keyspace.findings.map(\.text)
            })
        var lines = [table.description]
        let lost = topology.nodes.filter { down.contains($0.id) }.map(\.name)
        if !lost.isEmpty {
            lines.append("nodes that do not answer count as lost: \(lost.joined(separator: ", "))")
        }
        lines += problems.map { "note: \($0)" }
        lines += risks.map { "AT RISK: \($0)" }
        return lines.joined(separator: "\n")
    }

    package var fields: JSONFields {
        let nodes = topology.nodes.map { $0.fields.adding(["reachable": !down.contains($0.id)]) }
        let keyspaces: [JSONFields] = keyspaces.map {
            [
                "keyspace": $0.name, "goal": $0.goal.name, "tablets": $0.tablets,
                "voters": $0.voters,
                "wanted": $0.wanted, "witnesses": $0.witnesses, "levels": $0.findings.map(\.fields),
            ]
        }
        return ["nodes": nodes, "keyspaces": keyspaces, "notes": problems, "risks": risks]
    }
}

extension TopologyCheck.Finding {
    fileprivate var fields: JSONFields {
        guard let (tablet, loss) = worst else { return ["level": level.name, "survives": nil] }
        return [
            "level": level.name, "survives": loss.verdict.name, "worst": loss.domain.name,
            "tablet": tablet.rawValue, "left": loss.left.count, "majority": loss.majority,
        ]
    }

    fileprivate var text: String {
        guard let (_, loss) = worst else { return "?" }
        guard loss.verdict != .byItself else { return loss.verdict.name }
        return "\(loss.verdict.name): \(loss.domain.name) (\(loss.left.count) left, "
            + "\(loss.majority) needed)"
    }
}
