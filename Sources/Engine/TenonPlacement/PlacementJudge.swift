package import TenonCore

/// Decides whether a tablet may change its replicas (Rule R6).
///
/// The planner and all orders of operators ask this one function, and differ only in their
/// ``Care``:
///
///     let judge = PlacementJudge(nodes)
///     if let objection = judge.objection(to: newVoters, of: tablet, .levels) { … }
///
/// A voter *works* if its node answers, has space and is not drained. A drained node may stop at
/// any moment, so it counts as lost.
package struct PlacementJudge: Sendable {
    /// The survival that a change must keep. Each case includes the cases before it.
    package enum Care: Comparable, CaseIterable, Sendable {
        /// Only the number of working voters, the residency and the acknowledgement rule.
        case forced
        /// Also the losses that the policy names.
        case promised
        /// Also the loss of any datacenter or any city, if the tablet survives it by chance.
        case levels
        /// Also the loss of each single city that the tablet survives.
        case cities
    }

    /// The reason why a change must not begin.
    package enum Objection: Hashable, Sendable {
        /// The node is outside the cities of the keyspace (Rule G3).
        case outside(NodeID)
        /// The node is absent, sick or leaving.
        case unfit(NodeID)
        case noSpace(NodeID)
        /// The node's space is set aside for copies that are under way.
        case busy(NodeID)
        /// The loss of one voter would stop all writes (Rule C6).
        case acknowledgement
        /// Fewer voters would work, or fewer would have data.
        case fewerCopies
        /// The tablet would no longer survive every loss at this level.
        case survivesLess(FailureLevel)
        /// The loss of a further city would stop the tablet.
        case dependsOnCity
    }

    /// The space for a copy's first compactions, in bytes. A smaller copy needs its own size.
    private static let compactionBytesMax = 1 << 30

    package let layout: VoterLayout
    /// The bytes of the copies that are on their way to each node, by index in ``layout``.
    private var arriving: [Int]
    /// The size that stands for a tablet without a report: that of the largest known replica.
    private let assumedBytes: Int
    /// Whether all nodes count as healthy and empty.
    private var assumesHealth = false

    package init(_ nodes: [Placement.Node]) {
        layout = VoterLayout(nodes)
        arriving = nodes.map { _ in 0 }
        assumedBytes = nodes.compactMap { $0.health.disk?.largestReplicaBytes }.max() ?? 0
    }

    /// The judge of the same cluster after all its nodes have recovered.
    var afterRecovery: PlacementJudge {
        var judge = self
        judge.assumesHealth = true
        return judge
    }

    private var nodes: [Placement.Node] { layout.nodes }

    // MARK: Space

    /// Returns the size of a copy of `tablet`, in bytes.
    func bytes(of tablet: Placement.Tablet) -> Int { tablet.bytes ?? assumedBytes }

    /// Returns the size of the largest copy that fits into `space` with its compactions; negative
    /// if the space is.
    static func largestCopy(in space: Int) -> Int {
        space < 0 ? space : max(space / 2, space - compactionBytesMax)
    }

    /// Sets space aside for a copy that is on its way to `node`.
    package mutating func expect(bytes: Int, on node: NodeID) {
        guard let place = layout.index(of: node) else { return }
        let (sum, isOver) = arriving[place].addingReportingOverflow(bytes)
        arriving[place] = isOver ? .max : sum
    }

    /// Returns the objection to a new copy of `tablet` on the node at `place`, for any role.
    func objection(toCopyOf tablet: Placement.Tablet, on place: Int, _ view: PolicyLayout)
        -> Objection?
    {
        unfitness(of: place, view) ?? shortage(of: place, for: tablet)
    }

    private func unfitness(of place: Int, _ view: PolicyLayout) -> Objection? {
        let node = nodes[place]
        guard view.admits(place) else { return .outside(node.id) }
        guard node.keepsReplicas, assumesHealth || node.isAlive && !node.health.isSick else {
            return .unfit(node.id)
        }
        return node.health.isFull && !assumesHealth ? .noSpace(node.id) : nil
    }

    private func shortage(of place: Int, for tablet: Placement.Tablet) -> Objection? {
        let node = nodes[place]
        guard !assumesHealth, let space = node.space(for: tablet) else { return nil }
        let bytes = bytes(of: tablet)
        guard Self.largestCopy(in: space) >= bytes else { return .noSpace(node.id) }
        let rest = space - arriving[place]
        return Self.largestCopy(in: rest) >= bytes ? nil : .busy(node.id)
    }

    // MARK: Voters

    /// Returns the objection to `voters` in place of the present voters of `tablet`; nil if the
    /// change may begin.
    package func objection(to voters: [NodeID], of tablet: Placement.Tablet, _ care: Care)
        -> Objection?
    {
        if let unknown = voters.first(where: { layout.index(of: $0) == nil }) {
            return .unfit(unknown)
        }
        return objection(
            to: voters.compactMap(layout.index), of: tablet, layout.under(tablet.policy), care)
    }

    /// The same for indexes in ``layout``. `view` belongs to the tablet's policy.
    ///
    /// Space comes last. So ``Objection/noSpace(_:)`` for a disk that is not full means that more
    /// space would allow the change.
    func objection(
        to voters: [Int], of tablet: Placement.Tablet, _ view: PolicyLayout, _ care: Care
    ) -> Objection? {
        let old = present(tablet)
        let new = VoterSet(voters, of: voters.count, under: tablet.policy, in: layout)
        let newcomers = voters.filter { !old.places.contains($0) }
        for place in newcomers {
            if let objection = unfitness(of: place, view) { return objection }
        }
        let rule = layout.acknowledgement(
            of: voters.map { nodes[$0].id }, asked: tablet.policy.acknowledgement,
            inForce: tablet.acknowledgement.rule)
        guard rule != nil else { return .acknowledgement }
        guard keepsWorkingVoters(old, new, of: tablet, view) else { return .fewerCopies }
        if care > .forced, !isPlanted(.judgeIgnoresSurvival),
            let objection = weakening(old, new, view, tablet.policy.survive, care)
        {
            return objection
        }
        // A learner has its copy already.
        let copies = newcomers.filter { place in
            !tablet.learners.contains { $0.node == nodes[place].id }
        }
        return copies.lazy.compactMap { shortage(of: $0, for: tablet) }.first
    }

    /// Whether the drained voters, together with `node`, would stop a tablet that survives the loss
    /// of `node` alone.
    package func stops(_ tablet: Placement.Tablet, byDraining node: NodeID) -> Bool {
        guard tablet.voters.contains(where: { $0.node == node }) else { return false }
        let others = present(tablet).keeping { nodes[$0].id != node }
        return others.canCommit && !others.keeping { !nodes[$0].isDrained }.canCommit
    }

    /// Whether the voters on `voters` that answer and have space can commit.
    package func canCommit(on voters: [NodeID], under policy: Placement.Policy) -> Bool {
        VoterSet(voters.compactMap(layout.index), of: voters.count, under: policy, in: layout)
            .keeping { nodes[$0].takesWrites }.canCommit
    }

    private func present(_ tablet: Placement.Tablet) -> VoterSet {
        VoterSet(
            tablet.voters.compactMap { layout.index(of: $0.node) }, of: tablet.voters.count,
            under: tablet.policy, in: layout)
    }

    private func works(_ place: Int) -> Bool {
        assumesHealth || nodes[place].takesWrites && !nodes[place].isDrained
    }

    /// Whether the tablet can lose as many further voters as before.
    ///
    /// Fewer voters may be unable to lose as many, and then all of them must work. Unless an operator
    /// waits for the change, a tablet shrinks only to voters that all take writes (Rule G1).
    private func keepsWorkingVoters(
        _ old: VoterSet, _ new: VoterSet, of tablet: Placement.Tablet, _ view: PolicyLayout
    ) -> Bool {
        let (before, after) = (old.keeping(works).margin, new.keeping(works).margin)
        guard new.count < old.count else { return after >= before }
        guard after >= min(before, new.margin) else { return false }
        func writing(_ voters: VoterSet) -> VoterSet {
            voters.keeping { assumesHealth || nodes[$0].takesWrites }
        }
        if writing(new).places.count == new.count { return true }
        guard writing(new).margin >= 0 else { return false }
        if view.hasDrains || old.count > tablet.replicas { return true }
        // A removal must not cost a working copy.
        return old.keeping { nodes[$0].keepsReplicas }.places.count < old.count
            && writing(new).places.count >= writing(old).places.count
    }

    private func weakening(
        _ old: VoterSet, _ new: VoterSet, _ view: PolicyLayout, _ promised: FailureLevel,
        _ care: Care
    ) -> Objection? {
        let (before, after) = (view.cost(of: old.places), view.cost(of: new.places))
        // The operator has put these two above survival (Rules G2 and G3).
        if (after.outside, after.stranded) < (before.outside, before.stranded) { return nil }
        if before.stranded == 0, after.stranded > 0 { return .dependsOnCity }
        let highest = care >= .levels ? .city : promised
        if new.count == old.count,
            let level = old.keeping(works).level(lostBy: new.keeping(works), upTo: highest)
        {
            return .survivesLess(level)
        }
        // Absent voters may return, so the places of all voters count, too.
        if old.places.count < old.count || view.hasDrains && new.count != old.count { return nil }
        let removed = old.places.filter { !new.places.contains($0) }
        let isChosen =
            care == .cities || removed.allSatisfy { works($0) || !nodes[$0].keepsReplicas }
        // A tablet that shrinks to a single voter survives nothing, as the operator has asked.
        if new.count > 1, let level = old.level(lostBy: new, upTo: isChosen ? highest : promised) {
            return .survivesLess(level)
        }
        if new.count == old.count, let objection = before.objection(to: after, promised) {
            return objection
        }
        let fatal = care == .cities ? old.fatalDomains(at: .city) : nil
        let isBound = fatal.map { new.fatalDomains(at: .city).allSatisfy($0.contains) } ?? true
        return isBound ? nil : .dependsOnCity
    }
}

extension LayoutCost {
    /// Compares two sets of equally many voters, of which neither may keep the policy yet.
    fileprivate func objection(to after: LayoutCost, _ promised: FailureLevel)
        -> PlacementJudge.Objection?
    {
        guard after.duties == duties else {
            return after.duties > duties ? .survivesLess(promised) : nil
        }
        // A witness on a host of its own is better than a second copy on one host.
        if after.shared < shared { return nil }
        if after.witnesses != witnesses { return after.witnesses > witnesses ? .fewerCopies : nil }
        return after.concentrated > concentrated ? .survivesLess(.dc) : nil
    }
}

extension Placement.Node {
    /// Whether the node answers, and has space.
    var takesWrites: Bool { isAlive && !health.isFull }

    /// Returns the bytes that the node can take until its disk is nearly full; nil without a bound.
    ///
    /// The directory and witnesses may use the disk's reserve (Rule L6).
    func space(for tablet: Placement.Tablet) -> Int? {
        guard !isWitness, tablet.id != .directory, !isPlanted(.judgeIgnoresSpace) else {
            return nil
        }
        return health.disk.map { $0.spareBytes - $0.reserveBytes } ?? health.spaceBytes
    }
}
