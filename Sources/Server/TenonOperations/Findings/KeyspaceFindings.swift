import TenonCore
import TenonPlacement
import TenonWire

/// Finds the keyspaces that are stopped or at risk. Each finding names one keyspace.
struct KeyspaceFindings {
    private let directory: Directory
    private let check: TopologyCheck
    /// The statuses of the nodes that the cluster has not lost.
    private let statuses: [NodeStatus]
    /// Whether the directory takes orders, without which no rule can be lifted.
    private let takesOrders: Bool
    private let hasStop: Bool

    init(_ directory: Directory, _ check: TopologyCheck, _ statuses: [NodeStatus]) {
        (self.directory, self.check) = (directory, check)
        self.statuses = statuses.filter { !check.down.contains($0.node) }
        takesOrders = check.keyspaces.first { $0.id == .directory }?.stoppedGroups.isEmpty ?? true
        hasStop = check.keyspaces.contains { !$0.stoppedGroups.isEmpty }
    }

    var all: [Finding] {
        let leaderless = leaderless
        let lacksTime =
            !statuses.isEmpty && statuses.allSatisfy { !$0.clock.isRunning && !$0.clock.isStopped }
        let ofVoters = check.keyspaces.compactMap { keyspace -> Finding? in
            var finding =
                stop(of: keyspace)
                ?? (lacksTime ? noTime : leaderless.contains(keyspace.id) ? noLeader : nil)
                ?? tooFewCopies(of: keyspace) ?? missedPolicy(of: keyspace)
            finding?.keyspaces = [keyspace.name]
            return finding
        }
        return ofVoters + closed + blockedMoves
    }

    private var silentNames: [String] { check.names(of: check.down) }

    // MARK: Stopped by their voters

    private func stop(of keyspace: TopologyCheck.Keyspace) -> Finding? {
        let groups = keyspace.stoppedGroups
        guard let worst = groups.max(by: { $0.presentVerdict < $1.presentVerdict }) else {
            return nil
        }
        let outage = VoterOutage(groups, in: check)
        let lacksSite = worst.presentVerdict == .whenElsewhereAnswers
        var reason =
            lacksSite
            ? "writes need a second \(worst.survival.acknowledgement.name)" : "too few voters work"
        reason += ", because \(outage.text)"
        if keyspace.id == .directory { reason += "; no order or repair is possible" }
        if keyspace.id == .audit { reason += "; keyspaces with the audit mode strict stop too" }
        var remedies = outage.remedies
        if lacksSite, takesOrders {
            remedies.append(.lift(keyspace: keyspace.name))
        } else if !outage.mayBeLost.isEmpty {
            let lost = check.names(of: check.down.union(outage.mayBeLost))
            remedies += abandonment(among: groups) + [.recover(lost: lost)]
        }
        return Finding(
            kind: outage.kind(lacksSite: lacksSite), nodes: outage.names, reason: reason,
            remedies: remedies)
    }

    /// A recovery marks its lost nodes as leaving, and a tablet that it gives up keeps them.
    private func abandonment(among groups: [TopologyCheck.Group]) -> [Remedy] {
        guard takesOrders, statuses.contains(where: { $0.epoch > .first }) else { return [] }
        let leaving = Set(directory.nodes.filter { $0.state == .leaving }.map(\.id))
        let group = groups.first { $0.survival.voters.contains(where: leaving.contains) }
        return group.map { [.abandon($0.tablet.id)] } ?? []
    }

    /// The keyspaces with a tablet of which no reported replica knows a working leader.
    private var leaderless: Set<KeyspaceID> {
        var isLed: [TabletID: Bool] = [:]
        for replica in statuses.lazy.flatMap(\.tablets) where isLed[replica.tablet] != true {
            isLed[replica.tablet] =
                replica.leader != NodeID(0) && !check.down.contains(replica.leader)
        }
        return Set(directory.tablets.filter { isLed[$0.id] == false }.map(\.keyspace))
    }

    private var noLeader: Finding {
        Finding(
            kind: .noLeader, reason: "a tablet has no leader, although enough voters work",
            remedies: [.look(["events", "--problems"])])
    }

    private var noTime: Finding {
        Finding(
            kind: .noTime, nodes: silentNames,
            reason: "writes wait for the cluster's time, which needs a majority of all nodes",
            remedies: [.start(silentNames)])
    }

    // MARK: Stopped by their state

    /// The keyspaces that lack tablets, are being restored, or are full.
    private var closed: [Finding] {
        let tablets = Dictionary(
            grouping: directory.tablets.filter { !$0.voters.isEmpty }, by: \.keyspace)
        let full = Set(statuses.flatMap(\.problems).filter { $0.kind == .quota }.map(\.keyspace))
        let waiting = Set(directory.obstacles.filter { $0.cause == .notStarted }.map(\.keyspace))
        return directory.keyspaces.filter { !$0.isDropped }.compactMap { keyspace in
            let name = keyspace.id.isSystem ? directory.label(of: keyspace.id) : keyspace.name
            if waiting.contains(keyspace.id) || !(tablets[keyspace.id] ?? []).coversAllKeys {
                return Finding(
                    kind: .notStarted, keyspaces: [name], nodes: silentNames,
                    reason: "a new tablet waits for its first members",
                    remedies: [
                        check.down.isEmpty ? .look(["events", "--problems"]) : .start(silentNames)
                    ])
            }
            if keyspace.state == .restoring {
                // The follower opens the keyspace after its copy. An operator must not do so.
                guard directory.pairing?.role != .standby else { return nil }
                return Finding(
                    kind: .restoring, keyspaces: [name], reason: "its restore has not ended",
                    remedies: [.resumeRestore, .endRestore(keyspace: name)])
            }
            guard full.contains(keyspace.id) else { return nil }
            return Finding(
                kind: .quotaReached, keyspaces: [name],
                reason: "it has reached its quota, and takes only reads and deletes",
                remedies: [.raiseQuota(keyspace: name)])
        }
    }

    // MARK: At risk

    private func tooFewCopies(of keyspace: TopologyCheck.Keyspace) -> Finding? {
        let needed = max(keyspace.wanted, min(keyspace.replicas, TopologyCheck.votersMin))
        let groups = keyspace.groups.filter { $0.voters(without: []).count < needed }
        guard let working = groups.map({ $0.voters(without: []).count }).min() else { return nil }
        let outage = VoterOutage(groups, in: check)
        var reason = "\(working) of \(needed) copies \(working == 1 ? "works" : "work")"
        var remedies = outage.remedies
        if !outage.names.isEmpty {
            reason += ", because \(outage.text)"
        } else if keyspace.voters < keyspace.wanted {
            reason += ", and further copies are not complete yet"
            remedies = [.look(["tablet", "list"])]
        }
        // A removal waits for the stopped tablets of its node, so it is no advice during a stop.
        if let node = outage.mayBeLost.min(), !hasStop {
            remedies += check.names(of: [node]).map { .replace(node: $0) }
        } else if keyspace.wanted < needed {
            if outage.names.isEmpty { reason += ", and too few nodes fit" }
            remedies.append(.addNode)
        }
        return Finding(kind: .tooFewCopies, nodes: outage.names, reason: reason, remedies: remedies)
    }

    private func missedPolicy(of keyspace: TopologyCheck.Keyspace) -> Finding? {
        let loss = keyspace.findings.filter { $0.level <= keyspace.goal }.compactMap(\.worst?.loss)
            .first { $0.verdict != .byItself }
        let reason: String
        if check.strays[keyspace.id] != nil {
            reason = "replicas are still outside the cities of --only-in"
        } else if keyspace.risks.isEmpty {
            return nil
        } else if let loss {
            reason = "the loss of \(loss.domain) is not survived, although the policy names it"
        } else if !keyspace.unasked.isEmpty {
            reason = "one site acknowledges writes alone"
        } else {
            reason = "a voter lacks its replica or its locality"
        }
        return Finding(
            kind: .policyMissed, reason: reason, remedies: [.look(["topology", "check"])])
    }

    private var blockedMoves: [Finding] {
        directory.obstacles.filter { $0.cause != .notStarted }.map { obstacle in
            Finding(
                kind: .moveBlocked, keyspaces: [directory.label(of: obstacle.keyspace)],
                nodes: check.names(of: [obstacle.node]), reason: obstacle.reason(in: directory),
                remedies: obstacle.remedies(in: directory))
        }
    }
}

extension TopologyCheck.Keyspace {
    fileprivate var stoppedGroups: [TopologyCheck.Group] {
        groups.filter { $0.presentVerdict != .byItself }
    }
}

extension TopologyCheck.Group {
    /// The state of the tablets now. A lagging voter delays writes, but does not stop them.
    fileprivate var presentVerdict: LossVerdict {
        let lagging = missing.filter { $0.cause == .lagging && impaired.contains($0.node) }
        return survival.verdict(leaving: voters(without: []) + lagging.map(\.node))
    }
}

extension [TabletDescriptor] {
    /// Whether the sorted tablets of a keyspace leave no gap.
    fileprivate var coversAllKeys: Bool {
        guard let first, first.lower.isEmpty, last?.upper == nil else { return false }
        return zip(self, dropFirst()).allSatisfy { $0.upper ?? $1.lower >= $1.lower }
    }
}
