package import TenonCore
import TenonDirectory
import TenonPlacement
package import TenonText
package import TenonWire

/// The progress and the result of an order for a site.
package struct SiteReport {
    private let order: SiteOrder
    private let members: [Directory.Node]
    private let down: Set<NodeID>
    private let missing: MissingReplicas
    private let current: Directory
    /// The directory after all moves that the planner can make.
    private let expected: Directory

    /// - Parameter directory: a copy that contains the order, with the leaders of all tablets.
    package init(
        _ order: SiteOrder, in directory: Directory, down: Set<NodeID> = [],
        missing: MissingReplicas = MissingReplicas()
    ) {
        var directory = directory
        let dropped = Set(directory.keyspaces.filter(\.isDropped).map(\.id))
        directory.tablets.removeAll { dropped.contains($0.keyspace) }
        (self.order, self.down, self.missing) = (order, down, missing)
        members = directory.nodes(in: order.site)
        (current, expected) = (directory, directory.forecast(down: down))
    }

    /// Predicts the effect of an order that has not been given.
    ///
    /// - Throws: the refusal with which the cluster would answer.
    package init(
        rehearsing order: SiteOrder, in directory: Directory, down: Set<NodeID> = [],
        force: Bool = false
    )
        throws(Refusal)
    {
        let forced = DirectoryOrder.forced(.site(order))
        let after: Directory
        do {
            after = try directory.rehearsing(force ? forced : .site(order), down: down)
        } catch {
            // The cluster accepts the order as soon as it has recorded the loss of the site.
            guard error.reason == .unavailable else { throw error }
            after = try directory.rehearsing(forced, down: down)
        }
        self.init(order, in: after, down: down, missing: MissingReplicas(directory, []))
    }

    /// Whether the order promises that its nodes may stop. A host needs no move of voters for this
    /// (Rule G4).
    private var preparesStop: Bool {
        order.action == .drainVoters || order.action == .drain && current.isHost(order.site)
    }

    private func isInside(_ node: NodeID) -> Bool { members.contains { $0.id == node } }

    /// The nodes that the cluster lacks when the site is switched off. Any drained node may stop.
    private var off: Set<NodeID> {
        down.union((members + current.nodes.filter { $0.state == .draining }).map(\.id))
    }

    // MARK: Progress

    /// The number of replicas that are still to be made.
    private var copies: Int {
        zip(current.tablets, expected.tablets).reduce(0) { sum, pair in
            sum + pair.1.voters.count { !pair.0.voters.contains($0) }
                + pair.1.learners.count { !pair.0.learners.contains($0) }
        }
    }

    /// The number of tablets that still need another leader.
    private var transfers: Int {
        zip(current.tablets, expected.tablets).count { $0.leader != $1.leader }
    }

    /// The work that the order still waits for; nil if nothing more will happen.
    package var pending: String? {
        guard !isOverruled else { return nil }
        let silent = members.filter { down.contains($0.id) && $0.state == .serving }.map(\.name)
        if !silent.isEmpty { return "no answer from \(silent.listed)" }
        let changing = zip(current.tablets, expected.tablets).count {
            !$0.isSettled || $0.voters != $1.voters || $0.acknowledgement != $1.acknowledgement
        }
        if order.action != .drain, changing > 0 {
            return
                "tablets that still change their voters: \(changing); replicas to copy: \(copies)"
        }
        if transfers > 0 { return "tablets that still need another leader: \(transfers)" }
        switch order.action {
        case .undrain: return nil
        case .drain where !preparesStop: return nil
        case .remove:
            guard !members.isEmpty else { return nil }
            let left = current.tablets.count { $0.everyone.contains { isInside($0.node) } }
            return left > 0
                ? "tablets that lack a majority or a node to move to: \(left) (see `tenon status`)"
                : "the leader of every tablet must confirm the removal"
        case .drain, .drainVoters:
            // Nodes list a new tablet only when it has voters.
            let listed = Set(current.tablets.map(\.keyspace))
            if let new = current.keyspaces.first(where: { !$0.isDropped && !listed.contains($0.id) }
            ) {
                return "the tablets of \(new.name) are being created"
            }
            let late = TopologyCheck(current, down: off, missing: missing).stoppedKeyspaces
            return late.count > stopped.count ? "voters of \(late.listed) still catch up" : nil
        }
    }

    // MARK: Result

    /// Whether a node of the site does not have the ordered state, because of a later order.
    private var isOverruled: Bool {
        members.filter { $0.state != .leaving }.contains { node in
            switch order.action {
            case .drain: node.state != .draining
            case .drainVoters: !node.yieldsMajority
            case .undrain: node.state != .serving
            case .remove: true
            }
        }
    }

    /// The keyspaces that take no writes without the site.
    private var stopped: [TopologyCheck.Keyspace] {
        TopologyCheck(expected, down: off, missing: MissingReplicas(expected, [])).keyspaces.filter
        {
            $0.groups.contains { $0.verdict() != .byItself }
        }
    }

    /// The reasons why the order does not have its effect, each with its remedy.
    package var obstacles: [String] {
        guard !isOverruled else {
            return ["another order has changed the nodes of \(order.site): see `tenon node list`"]
        }
        switch order.action {
        case .undrain: return []
        case .drainVoters: return stopped.map(remedy)
        case .drain where preparesStop && !stopped.isEmpty: return stopped.map(remedy)
        case .drain:
            return keyspaces { isInside($0.leader) }.map(leaderRemedy)
        case .remove:
            return keyspaces { $0.everyone.contains { isInside($0.node) } }.map {
                "\(expected.label(of: $0)) lacks a majority or a node to move to: "
                    + "see `tenon status`"
            }
        }
    }

    private func keyspaces(where isNamed: (TabletDescriptor) -> Bool) -> [KeyspaceID] {
        Set(expected.tablets.filter(isNamed).map(\.keyspace)).sorted()
    }

    /// Whether `--only-in` allows no node outside the site, so that no move of voters can help.
    private func isConfined(_ id: KeyspaceID) -> Bool {
        guard let keyspace = expected.keyspace(id), !keyspace.onlyIn.isEmpty else { return false }
        return !expected.nodes.contains {
            !isInside($0.id) && !$0.isWitness && $0.state != .leaving && keyspace.admits($0)
        }
    }

    private func residencyRemedy(for name: String) -> String {
        "because of --only-in: accept this, or allow enough nodes elsewhere with "
            + "`tenon keyspace alter \(name) --only-in …`"
    }

    private func leaderRemedy(for id: KeyspaceID) -> String {
        let name = expected.label(of: id)
        let head = "\(name) is still led in \(order.site)"
        if isConfined(id) { return "\(head), \(residencyRemedy(for: name))" }
        return "\(head), because no voter elsewhere can lead: give --voters"
    }

    private func remedy(for stopped: TopologyCheck.Keyspace) -> String {
        let head = "\(stopped.name) takes no writes without \(order.site)"
        let alter = "tenon keyspace alter \(stopped.name)"
        let hasMajority = stopped.groups.allSatisfy { $0.verdict() <= .whenElsewhereAnswers }
        let silent = current.nodes.filter { down.contains($0.id) && !isInside($0.id) }.map(\.name)
        if !hasMajority, !silent.isEmpty { return "\(head): start \(silent.listed)" }
        let drained = current.nodes.first {
            $0.state == .draining && !$0.yieldsMajority && !isInside($0.id)
        }
        if let host = drained?.places.last, current.isHost(host) {
            return "\(head): \(host) may stop, too: run `tenon site undrain \(host)`"
        }
        if let drained {
            return
                "\(head): \(drained.name) may stop, too: run `tenon node undrain \(drained.name)`"
        }
        let full = current.nodes.filter {
            current.repair.troubles(of: $0.id).contains(.full) && !isInside($0.id)
        }
        if !hasMajority, !full.isEmpty {
            return "\(head): free space on \(full.map(\.name).listed)"
        }
        if !hasMajority, order.action == .drain, !isConfined(stopped.id) {
            return "\(head): give --voters"
        }
        let keyspace = expected.keyspace(stopped.id)
        if !hasMajority, keyspace?.onlyIn.isEmpty == false {
            return "\(head), \(residencyRemedy(for: stopped.name))"
        }
        guard let rule = keyspace?.policy.acknowledgement, rule != .majority, keyspace?.lift == nil
        else {
            return "\(head): add a node with data elsewhere"
        }
        return "\(head), because of --ack \(rule.name): run `\(alter) --ack majority"
            + " --force` and repeat this command. When the site is back, "
            + "run `\(alter) --ack \(rule.name)`"
    }

    /// The risks that remain after the order. No tablet gives up a working copy for a drained one,
    /// so a drain can hold up a move into the cities of `--only-in`.
    package var warnings: [String] {
        survivalWarnings + expected.keyspaces.compactMap(expected.residencyRisk)
    }

    private var survivalWarnings: [String] {
        switch order.action {
        case .drain:
            let late = TopologyCheck(current, down: off, missing: missing).stoppedKeyspaces
            guard expected.drainWarnings.isEmpty, !late.isEmpty else {
                return expected.drainWarnings
            }
            return [
                "do not stop \(order.site): other copies of \(late.listed) are down, full or behind"
            ]
        case .undrain:
            return expected.keyspaces.filter { $0.lift != nil }.map {
                "the rule of \($0.name) is still lifted: run `tenon keyspace alter \($0.name) "
                    + "--ack \($0.policy.acknowledgement.name)`"
            }
        case .remove:
            let goal = PlacementGoals(expected).system.survive
            return goal == .city
                ? [] : ["the remaining nodes survive at most the loss of a \(goal.name)"]
        case .drainVoters:
            let check = TopologyCheck(expected, down: off)
            let tight = check.keyspaces.filter { check.spareFailures(of: $0, at: .node) == 0 }
            guard !tight.isEmpty else { return [] }
            return [
                "while \(order.site) is off, one more lost node can stop \(tight.map(\.name).listed)"
            ]
        }
    }

    /// The remaining work, in one line.
    package var planText: String {
        "\(order.site) has \(members.map(\.name).listed); leaders to move: \(transfers); "
            + "replicas to copy: \(copies)"
    }

    /// The warnings and the obstacles, one in each line.
    package var findingLines: [String] {
        warnings.map { "warning: \($0)" } + obstacles.map { "NOT READY: \($0)" }
    }

    /// The effect of the finished order, if it has no obstacles.
    package var effectText: String {
        switch order.action {
        case .drain where !preparesStop: "\(order.site) leads no tablet"
        case .drain, .drainVoters: "\(order.site) can be switched off"
        case .undrain: "\(order.site) serves again"
        case .remove: "\(order.site) is removed from the cluster"
        }
    }

    /// Returns the report for scripts.
    package func fields(isDryRun: Bool) -> JSONFields {
        [
            "site": order.site, "nodes": members.map(\.name), "dryRun": isDryRun,
            "done": !isDryRun && pending == nil && obstacles.isEmpty, "leadersToMove": transfers,
            "replicasToCopy": copies, "warnings": warnings, "obstacles": obstacles,
        ]
    }
}
