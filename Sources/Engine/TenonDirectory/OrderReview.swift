import TenonCore
import TenonPlacement
import TenonWire

/// Asks the ``PlacementJudge`` about an operator's order before the directory accepts it, and puts
/// each objection into words (Rule R6).
struct OrderReview {
    private let directory: Directory
    private let facts: PlacementFacts
    /// The nodes that answer now.
    private let alive: Set<NodeID>
    private let isForced: Bool

    init(
        _ directory: Directory, _ facts: PlacementFacts, isAlive: (NodeID) -> Bool,
        isForced: Bool = false
    ) {
        self.directory = directory
        self.facts = facts
        self.isForced = isForced
        alive = Set(directory.nodes.map(\.id).filter { isAlive($0) && !facts.silent.contains($0) })
    }

    /// The chooser of the first members of new tablets.
    var firstMembers: FirstMembers { FirstMembers(directory, facts, isAlive: alive.contains) }

    /// Returns the judge of the present nodes.
    ///
    /// A node that has just joined or restarted may lack its link for a moment. So only a recorded
    /// absence counts, except for `leaving`, whose voters cannot be waited for.
    private func judge(leaving: [NodeID] = []) -> PlacementJudge {
        var judge = PlacementJudge(
            facts.nodes(of: directory) { alive.contains($0.id) || !leaving.contains($0.id) })
        facts.progress.charge(&judge)
        return judge
    }

    // MARK: Nodes

    /// Checks that no tablet stops if `node` stops together with the nodes that are drained
    /// already.
    func requireDrain(of node: Directory.Node) throws(Refusal) {
        let drained = directory.nodes.filter { $0.state == .draining }
        guard !isForced, node.state == .serving, !drained.isEmpty else { return }
        let (judge, goals) = (judge(), PlacementGoals(directory))
        for tablet in tablets(of: directory, on: [node.id])
        where judge.stops(facts.planned(tablet, goals), byDraining: node.id) {
            let others = drained.filter { other in tablet.voters.contains { $0.node == other.id } }
            throw Refusal(
                .invalid,
                "\(node.name) must not stop while \(names(others)) may stop, because "
                    + "\(subject(tablet.id)) would take no writes: run `tenon node undrain "
                    + "\(others.first?.name ?? "NODE")` first, or add --force to move only the "
                    + "leaderships")
        }
    }

    /// Checks that the other nodes can take all voters of the nodes in `leaving`, which have their
    /// new records.
    ///
    /// A full or absent node has no working copy to lose, so it may leave, unless another removal
    /// waits for it. But a node that has only just fallen silent may be restarting.
    func requireRemoval(of leaving: [Directory.Node], named name: String) throws(Refusal) {
        guard !isForced else { return }
        try requireRemoval(of: leaving, named: name, isAlive: alive.contains)
        guard !leaving.allSatisfy({ alive.contains($0.id) }) else { return }
        do {
            try requireRemoval(of: leaving, named: name) { _ in true }
        } catch {
            throw Refusal(
                .unavailable,
                "\(name) has only just fallen silent, and counts as lost after ten seconds; until "
                    + "then: \(error.message)", retryAfterMilliseconds: 500)
        }
    }

    private func requireRemoval(
        of leaving: [Directory.Node], named name: String, isAlive: (NodeID) -> Bool
    ) throws(Refusal) {
        var after = directory
        after.nodes = after.nodes.map { old in leaving.first { $0.id == old.id } ?? old }
        let nodes = nodesDuringRemovals(in: after, isAlive)
        let working = nodes.filter { node in
            node.isAlive && !node.health.isFull && leaving.contains { $0.id == node.id }
        }
        guard !working.isEmpty else {
            return try requireEarlierRemovals(in: after, without: name, isAlive)
        }
        // Earlier removals need their space, too.
        let rehearsal = rehearse(leavingTablets(in: after), in: after, nodes)
        if let obstacle = rehearsal.obstacle,
            obstacle.cause == .noSpace || working.contains(where: { $0.id == obstacle.node })
        {
            let broken = nodes.filter {
                $0.keepsReplicas
                    && (!$0.isAlive || $0.isDrained || $0.health.isFull)
            }.compactMap { directory.node($0.id) }
            let cause =
                obstacle.cause == .noSpace && !nodes.contains(where: \.health.isFull)
                    || broken.isEmpty
                ? "the other disks lack the space: delete data, enlarge them, or add a node first"
                : "these are drained, stalled, full or down: \(names(broken)); repair them, or add a "
                    + "node first"
            throw Refusal(
                .invalid,
                "without \(name), too few nodes could hold the copies of "
                    + "\(subject(obstacle.tablet)), because \(cause), or add --force")
        }
        try requireSurvival(in: rehearsal, without: name, advice: "add a node in its place first")
    }

    /// Checks that the earlier removals keep their survival without the lost nodes `name`. A
    /// removal that lowers survival in any case has been forced.
    private func requireEarlierRemovals(
        in after: Directory, without name: String, _ isAlive: (NodeID) -> Bool
    ) throws(Refusal) {
        let earlier = leavingTablets(in: directory)
        func rehearsal(in directory: Directory) -> Placement.Rehearsal {
            rehearse(earlier, in: directory, nodesDuringRemovals(in: directory, isAlive))
        }
        guard !earlier.isEmpty, rehearsal(in: directory).weakened == nil else { return }
        let waiting = directory.nodes.filter { $0.state == .leaving }
        try requireSurvival(
            in: rehearsal(in: after), without: "\(name) and \(names(waiting))",
            advice: "end the earlier removal with `tenon node undrain`, add a node first")
    }

    private func leavingTablets(in directory: Directory) -> [TabletDescriptor] {
        tablets(of: directory, on: directory.nodes.filter { $0.state == .leaving }.map(\.id))
    }

    private func nodesDuringRemovals(in directory: Directory, _ isAlive: (NodeID) -> Bool)
        -> [Placement.Node]
    {
        var nodes = facts.nodes(of: directory) { isAlive($0.id) || $0.state != .leaving }
        // A node is often slow only for seconds, and the planner waits for it.
        for place in nodes.indices { nodes[place].health.isSick = false }
        return nodes
    }

    private func requireSurvival(
        in rehearsal: Placement.Rehearsal, without name: String, advice: String
    ) throws(Refusal) {
        guard !isForced, let (tablet, level) = rehearsal.weakened else { return }
        throw Refusal(
            .invalid,
            "without \(name), \(subject(tablet)) would no longer survive the loss of a "
                + "\(Topology(directory.nodes).name(of: level)): \(advice), or add --force")
    }

    // MARK: Keyspaces

    /// Checks that the disks have space for the further voters of a changed keyspace.
    func requireSpace(for keyspace: Directory.Keyspace) throws(Refusal) {
        var after = directory
        after.keyspaces = after.keyspaces.map { $0.id == keyspace.id ? keyspace : $0 }
        let own = after.tablets.filter { $0.keyspace == keyspace.id && !$0.voters.isEmpty }
        let rehearsal = rehearse(own, in: after, facts.nodes(of: after) { _ in true })
        guard rehearsal.obstacle?.cause == .noSpace else { return }
        throw Refusal(
            .invalid,
            "the disks lack the space for \(keyspace.replicas) copies of \(keyspace.name): delete "
                + "data, enlarge the disks, or add a node first")
    }

    // MARK: Tablets

    /// Checks that `tablet` may get a voter on `to` in place of the voter on `from`.
    func requireMove(of tablet: TabletDescriptor, from: Directory.Node, to: Directory.Node)
        throws(Refusal)
    {
        let planned = facts.planned(tablet, PlacementGoals(directory))
        let voters = tablet.voters.map(\.node).filter { $0 != from.id } + [to.id]
        guard
            let objection = judge(leaving: [from.id]).objection(
                to: voters, of: planned, isForced ? .forced : .levels)
        else { return }
        let isForcible: Bool
        switch objection {
        case .survivesLess, .dependsOnCity, .fewerCopies: isForcible = !isForced
        default: isForcible = false
        }
        let change = "with \(to.name) in place of \(from.name)"
        throw refusal(
            objection, to: change, of: tablet,
            remedy: "name another node" + (isForcible ? ", or add --force" : ""))
    }

    /// Checks that the keys of `source` may move to the voters of `receiver`.
    func requireMerge(of source: TabletDescriptor, into receiver: TabletDescriptor) throws(Refusal)
    {
        let voters = receiver.voters.map(\.node)
        guard Set(voters) != Set(source.voters.map(\.node)),
            let objection = judge().objection(
                to: voters, of: facts.planned(source, PlacementGoals(directory)), .promised)
        else { return }
        throw refusal(
            objection, to: "on the nodes of tablet \(receiver.id)", of: source,
            remedy: "try again when `tenon status` has no findings")
    }

    private func refusal(
        _ objection: PlacementJudge.Objection, to change: String, of tablet: TabletDescriptor,
        remedy: String
    ) -> Refusal {
        func name(_ id: NodeID) -> String { directory.node(id)?.name ?? "node \(id)" }
        let keyspace = directory.keyspace(tablet.keyspace)
        let cause: String
        switch objection {
        case .outside(let node):
            cause = "\(name(node)) is outside the cities of \(keyspace?.name ?? "") (--only-in)"
        case .unfit(let node) where directory.repair.troubles(of: node) == .slow:
            return Refusal(
                .unavailable, "\(name(node)) is much slower than its peers: see `tenon status`",
                retryAfterMilliseconds: 500)
        case .unfit(let node): cause = "\(name(node)) is absent, sick or leaving"
        case .noSpace(let node):
            let isFull = directory.repair.troubles(of: node).contains(.full)
            cause = "the disk of \(name(node)) is \(isFull ? "full" : "too small for the copy")"
        case .busy(let node):
            return Refusal(
                .unavailable, "other copies need the space of \(name(node)): try again later",
                retryAfterMilliseconds: 500)
        case .acknowledgement:
            cause =
                "\(change) fewer than two voters of tablet \(tablet.id) would stand outside one "
                + "place, and --ack \(keyspace?.policy.acknowledgement.name ?? "") needs two"
        case .fewerCopies: cause = "\(change) tablet \(tablet.id) would have fewer working copies"
        case .survivesLess(let level):
            cause =
                "\(change) tablet \(tablet.id) would no longer survive the loss of a "
                + Topology(directory.nodes).name(of: level)
        case .dependsOnCity: cause = "\(change) tablet \(tablet.id) would need a drained site"
        }
        return Refusal(.invalid, "\(cause): \(remedy)")
    }

    // MARK: Parts

    private func rehearse(
        _ tablets: [TabletDescriptor], in directory: Directory, _ nodes: [Placement.Node]
    ) -> Placement.Rehearsal {
        let goals = PlacementGoals(directory)
        return Placement(nodes: nodes, tablets: tablets.map { facts.planned($0, goals) })
            .rehearseRepairs()
    }

    /// Returns the tablets in use that have a voter on one of `nodes`, or will get one.
    private func tablets(of directory: Directory, on nodes: [NodeID]) -> [TabletDescriptor] {
        let dropped = Set(directory.keyspaces.filter(\.isDropped).map(\.id))
        return directory.tablets.filter { tablet in
            !dropped.contains(tablet.keyspace)
                && (tablet.voters + tablet.target).contains { nodes.contains($0.node) }
        }.map { tablet in
            // The first members of a new tablet are about to vote.
            var started = tablet
            if tablet.voters.isEmpty { started.voters = tablet.target }
            return started
        }
    }

    private func subject(_ id: TabletID) -> String {
        let keyspace = directory.tablets.first { $0.id == id }?.keyspace ?? .directory
        guard keyspace != .directory else { return "the directory" }
        return "keyspace \(directory.keyspace(keyspace)?.name ?? "\(keyspace)")"
    }

    private func names(_ nodes: [Directory.Node]) -> String {
        nodes.prefix(20).map(\.name).joined(separator: ", ")
    }
}
