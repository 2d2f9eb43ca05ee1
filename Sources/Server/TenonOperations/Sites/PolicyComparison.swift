package import TenonCore
import TenonDirectory
import TenonPlacement
package import TenonText
package import TenonWire

/// The policies that planned nodes could keep, with their survival and their price. The directory's
/// own checks and its planner compute each row.
package struct PolicyComparison: EncodableAsFields {
    /// A possible policy. With several homes, each figure is that of the worst home.
    struct Row {
        let keyspace: Directory.Keyspace
        /// The replicas with data, including learners.
        var copies = 0
        /// The replicas outside the leader's city. Each gets every write over a line.
        var remoteReplicas = 0
        /// The round trip that a commit waits for.
        var commitMilliseconds: UInt64 = 0
        /// The losses that the keyspace does not survive by itself.
        var losses: [FailureDomain: Loss] = [:]
    }

    private(set) var rows: [Row] = []
    /// The loss that the directory and the audit log survive.
    private let systemGoal: FailureLevel
    private let topology: Topology
    private let writeBytesPerSecond: UInt64

    /// - Parameters:
    ///   - settings: the fixed settings. The rows vary the loss to survive, the acknowledgement rule
    ///     and the number of replicas, unless they are fixed.
    ///   - roundTrip: returns the milliseconds between two nodes.
    /// - Throws: the refusal of the simplest policy, if no policy is possible.
    package init(
        on nodes: [Directory.Node], _ settings: KeyspaceSettings, writeBytesPerSecond: UInt64,
        roundTrip: (NodeID, NodeID) -> UInt32
    ) throws(Refusal) {
        var empty = Directory(nodes: nodes, keyspaces: [], tablets: [])
        empty.logic = ClusterLogic(.newest)
        systemGoal = PlacementGoals(empty).system.survive
        topology = Topology(nodes)
        self.writeBytesPerSecond = writeBytesPerSecond
        var refusal: Refusal?
        let usable = Placement.usable(nodes.map(\.isWitness))
        for candidate in Self.candidates(like: settings, counts: usable >= 5 ? [3, 5] : [3]) {
            do throws(Refusal) {
                let placed = try empty.rehearsing(.createKeyspace(name: "planned", candidate))
                rows.append(Row(placed.forecast(), roundTrip))
            } catch {
                refusal = refusal ?? error
            }
        }
        if rows.isEmpty, let refusal { throw refusal }
    }

    private static func candidates(like fixed: KeyspaceSettings, counts: [Int])
        -> [KeyspaceSettings]
    {
        var all: [KeyspaceSettings] = []
        for level in fixed.survive.map({ [$0] }) ?? FailureLevel.allCases {
            for rule in fixed.acknowledgement.map({ [$0] }) ?? AcknowledgementRule.allCases {
                // If no site has a majority, each majority is in two sites anyway.
                if fixed.acknowledgement == nil, let sites = rule.level, sites <= level { continue }
                for count in fixed.replicas.map({ [$0] }) ?? counts {
                    var one = fixed
                    (one.survive, one.acknowledgement, one.replicas) = (level, rule, count)
                    all.append(one)
                }
            }
        }
        return all
    }

    private func megabits(_ row: Row) -> JSON {
        .decimal(Double(writeBytesPerSecond) * 8 * Double(row.remoteReplicas) / 1e6, digits: 1)
    }

    /// A table of the policies, with a legend.
    package var text: String {
        let table = TextTable(
            header: ["survive", "ack", "replicas", "copies", "commit", "Mbit/s"]
                + FailureLevel.allCases.map { "loss of a \(topology.name(of: $0))" },
            rows: rows.map { row in
                let policy = row.keyspace.policy
                return [
                    policy.survive.name, policy.acknowledgement.name, "\(row.keyspace.replicas)",
                    "\(row.copies)", "\(row.commitMilliseconds) ms", megabits(row).text,
                ] + FailureLevel.allCases.map(row.text)
            })
        var common = rows[0].keyspace
        (common.policy.survive, common.policy.acknowledgement) = (.node, .majority)
        let options = common.policyText.dropFirst(PlacementPolicy().text.count)
        let isSingle = rows.allSatisfy { $0.copies == 1 } && systemGoal == .node
        return """
            policies with\(options)
            \(table)
            survive: the promised loss; for larger ones, a row shows one possible placement
            commit: the round trip that a write waits for, besides a disk sync
            Mbit/s: the least traffic out of the leader's city, for \(ByteSize.text(of: writeBytesPerSecond))/s of writes
            recover: an operator must run `tenon recover`; lossy: the newest writes may be lost
            """
                + (isSingle
                    ? ""
                    : "\nThe directory and the audit log survive the loss of a \(systemGoal.name).")
    }

    package var fields: JSONFields {
        [
            "directorySurvives": systemGoal.name, "writeBytesPerSecond": writeBytesPerSecond,
            "policies": rows.map(fields),
        ]
    }

    private func fields(of row: Row) -> JSONFields {
        let losses = row.losses.sorted { $0.key < $1.key }.map { domain, loss -> JSONFields in
            [
                "level": domain.level.name, "name": domain.name, "survives": loss.verdict.name,
                "mayLoseEntries": loss.mayLoseEntries,
            ]
        }
        return row.keyspace.policyFields.adding([
            "replicas": row.keyspace.replicas, "copies": row.copies,
            "commitMs": row.commitMilliseconds, "megabitsPerSecond": megabits(row),
            "beyond": losses,
        ])
    }
}

extension PolicyComparison.Row {
    /// Measures the only keyspace of `directory`.
    fileprivate init(_ directory: Directory, _ roundTrip: (NodeID, NodeID) -> UInt32) {
        self.init(keyspace: directory.keyspaces[0])
        let explanation = Explanation(keyspace, in: directory, down: []) { leader in
            // A round trip of 0 would count as unknown.
            Dictionary(
                uniqueKeysWithValues: directory.nodes.filter { $0.id != leader }.map {
                    ($0.id, max(1, UInt64(roundTrip(leader, $0.id)) * 1_000))
                })
        }
        var problems: [String] = []
        let topology = Topology(directory, problems: &problems)
        for part in explanation.parts where part.home != nil || keyspace.policy.homes.isEmpty {
            let (replicas, city) = (part.voters + part.learners, part.leader?.domain(at: .city))
            copies = max(copies, replicas.count - part.witnesses.count)
            remoteReplicas = max(remoteReplicas, replicas.count { $0.domain(at: .city) != city })
            commitMilliseconds = max(
                commitMilliseconds, (part.commit?.roundTripMicroseconds ?? 0) / 1_000)
            let survival = Survival(
                voters: part.voters.map(\.id), witnesses: part.witnesses,
                keptUntil: keyspace.policy.survive, acknowledgement: part.acknowledgement,
                in: topology)
            for loss in FailureLevel.allCases.flatMap(survival.losses)
            where loss.verdict > losses[loss.domain]?.verdict ?? .byItself {
                losses[loss.domain] = loss
            }
        }
    }

    /// Returns the losses at `level` that interrupt the keyspace, with their effects.
    func text(at level: FailureLevel) -> String {
        let texts = losses.filter { $0.key.level == level }.sorted { $0.key < $1.key }.map {
            domain, loss in
            let effect =
                switch loss.verdict {
                case .byItself, .whenElsewhereAnswers: "writes stop"
                case .byOperator: loss.mayLoseEntries ? "recover, lossy" : "recover"
                case .gone: "no voter with data left"
                }
            return "\(domain.name): \(effect)"
        }
        return texts.isEmpty ? "by itself" : texts.joined(separator: "; ")
    }
}
