import TenonCore

/// A round of the planner: the steps so far, and the cluster as these steps will leave it.
struct Planner {
    var steps: [Placement.Step] = []
    var obstacles: [Placement.Obstacle] = []
    var judge: PlacementJudge
    var progress: MoveProgress
    var tablets: [Placement.Tablet]
    /// The number of replicas on each node, by index in ``nodes``.
    private(set) var replicaCounts: [Int]
    /// The number of tablets that each node leads, by index in ``nodes``.
    var leaderCounts: [Int]
    var limits: MoveLimits
    /// Whether the ``limits`` have put off a change in this round.
    var hasWaitingMoves = false
    /// The tablets whose next nodes are busy.
    var waiting: Set<Shape> = []
    /// The difference in replicas that nodes accept, so that a tablet stays on a copyset.
    private(set) var tolerance = 0
    var copysets: [Family: Copysets] = [:]
    /// The number of tablets on each set of nodes; empty until the round needs copysets.
    var usedSets: [Family: [[Int]: Int]] = [:]
    /// Whether a phase of this round has handled the tablet, by index in ``tablets``. Later phases
    /// skip the tablet, except ``transferFromNodesThatMayNotLead(_:)``. Tablets that cannot change
    /// their members count as handled from the start.
    var isHandled: [Bool]
    /// The indexes of the nodes that may get replicas now.
    let ableToTake: [Int]
    /// Whether the cluster has lost nodes in a recovery (Rule C10).
    let isAfterRecovery: Bool
    let kinds: NodeKinds
    private var views: [Placement.Policy: PolicyLayout] = [:]
    var voterCounts: [Placement.Policy: [Int: Int]] = [:]
    private var leastCosts: [Placement.Policy: [Int: LayoutCost]] = [:]

    init(_ placement: Placement, _ progress: MoveProgress, now: Instant = .zero) {
        judge = PlacementJudge(placement.nodes)
        self.progress = progress
        self.progress.note(placement.tablets, judge, now: now)
        self.progress.charge(&judge)
        tablets = placement.tablets
        isAfterRecovery = placement.isAfterRecovery
        let nodes = judge.layout.nodes
        kinds = NodeKinds(nodes)
        limits = MoveLimits(judge.layout)
        replicaCounts = Array(repeating: 0, count: nodes.count)
        leaderCounts = replicaCounts
        isHandled = Array(repeating: false, count: tablets.count)
        ableToTake = nodes.indices.filter {
            nodes[$0].keepsReplicas && nodes[$0].takesWrites && !nodes[$0].health.isSick
        }
        for tablet in tablets {
            for member in tablet.wanted + tablet.targetLearners { count(member.node, 1) }
            if let place = index(of: tablet.leader) { leaderCounts[place] += 1 }
        }
        isHandled = tablets.map { !canChangeMembers($0) }
        if nodes.count >= Copysets.nodesMin {
            tolerance = replicaCounts.reduce(0, +) / (nodes.count * Self.toleranceDivisor)
        }
    }

    var layout: VoterLayout { judge.layout }

    /// Sorted by ID.
    var nodes: [Placement.Node] { layout.nodes }

    /// Returns the index of `node` in ``nodes``.
    func index(of node: NodeID) -> Int? { judge.layout.index(of: node) }

    /// Returns the indexes of the members' nodes in ``nodes``.
    func places(_ members: [Member]) -> [Int] { members.compactMap { index(of: $0.node) } }

    /// Returns the nodes, ranked by the policy of a tablet.
    mutating func view(of tablet: Placement.Tablet) -> PolicyLayout {
        if let view = views[tablet.policy] { return view }
        let view = layout.under(tablet.policy)
        views[tablet.policy] = view
        return view
    }

    /// Returns the lowest cost of any layout with `count` voters, even on nodes that are down. The
    /// result is nil if there are too few nodes.
    mutating func leastCost(
        _ count: Int, under policy: Placement.Policy, _ view: PolicyLayout
    ) -> LayoutCost? {
        if let known = leastCosts[policy]?[count] { return known }
        let best = view.best(count, isAble: { _ in true }, load: { _ in 0 })
        guard let best else { return nil }
        let cost = view.cost(of: best)
        leastCosts[policy, default: [:]][count] = cost
        return cost
    }

    /// Returns the voters of a tablet on the nodes at `places`.
    ///
    /// A learner on a node becomes the voter, because the learner has the data already. Otherwise a
    /// new voter is a new replica with an unused number (Rule I3). On a witness node, the new
    /// replica is a witness (Rule C7).
    func members(at places: [Int], of tablet: Placement.Tablet, _ next: inout ReplicaID) -> [Member]
    {
        let known = tablet.voters + tablet.targetLearners.filter { !tablet.gone.contains($0) }
        return places.map { place in
            if let member = known.first(where: { $0.node == nodes[place].id }) { return member }
            defer { next = next.next }
            return Member(replica: next, node: nodes[place].id, isWitness: nodes[place].isWitness)
        }.inOrder
    }

    func node(_ id: NodeID) -> Placement.Node? { index(of: id).map { nodes[$0] } }

    func isAlive(_ member: Member) -> Bool { node(member.node)?.isAlive ?? false }

    mutating func count(_ node: NodeID, _ change: Int) {
        guard let index = index(of: node) else { return }
        precondition(
            replicaCounts[index] + change >= 0,
            "node \(node) has \(replicaCounts[index]) replicas, which cannot change by \(change)")
        replicaCounts[index] += change
    }

    /// Whether the live voters of a tablet can commit a change of members.
    ///
    /// Otherwise, the tablet waits until its nodes return, or until the operator recovers the
    /// tablet. Meanwhile, it must not delay the repair of other tablets.
    private func canChangeMembers(_ tablet: Placement.Tablet) -> Bool {
        let alive = tablet.voters.count { isAlive($0) }
        // A joint configuration lists its old and its new voters together. Half of them can contain
        // both majorities.
        if tablet.isJoint { return alive * 2 >= tablet.voters.count }
        guard alive * 2 > tablet.voters.count else { return false }
        let acknowledgement = tablet.acknowledgement
        if acknowledgement.rule == .majority { return true }
        // The entry must also be on disk in two sites (Rule C6).
        let reachable = zip(tablet.voters, acknowledgement.sites).filter { voter, site in
            site != .unknown && isAlive(voter)
        }
        return Set(reachable.map { $0.1 }).count >= 2
    }

    // MARK: Steps

    /// Begins a change of voters that the ``judge`` has allowed.
    mutating func begin(_ place: Int, towards voters: [Int]) {
        var next = tablets[place].nextReplica
        let target = members(at: voters, of: tablets[place], &next)
        for member in target where member.replica >= tablets[place].nextReplica {
            judge.expect(bytes: judge.bytes(of: tablets[place]), on: member.node)
        }
        limits.begin(move(of: tablets[place], to: voters))
        retarget(place, target, next)
    }

    /// Begins to replace the voter on the node `leaving` by a voter on the node at `coming`.
    mutating func exchange(_ place: Int, _ leaving: NodeID, for coming: Int) {
        begin(
            place, towards: places(tablets[place].voters.filter { $0.node != leaving }) + [coming])
    }

    /// Records why a tablet does not get the voters that it needs.
    mutating func note(
        _ cause: Placement.Obstacle.Cause, of tablet: Placement.Tablet, on node: NodeID?
    ) {
        obstacles.append(
            Placement.Obstacle(tablet: tablet.id, cause: cause, node: node ?? NodeID(0)))
    }

    /// Records a failed search, unless the tablet only waits for other copies.
    mutating func note(_ failure: Refused, of tablet: Placement.Tablet, on node: NodeID?) {
        guard failure != .busy else { return }
        let cause: Placement.Obstacle.Cause = failure == .noSpace ? .noSpace : .noNode
        note(cause, of: tablet, on: node)
    }

    /// Adds the step that gives a tablet a new target.
    mutating func retarget(
        _ place: Int, _ target: [Member], _ nextReplica: ReplicaID
    ) {
        precondition(
            nextReplica >= tablets[place].nextReplica,
            "tablet \(tablets[place].id): the next replica's number would fall from "
                + "\(tablets[place].nextReplica) to \(nextReplica)")
        for member in tablets[place].wanted { count(member.node, -1) }
        for member in target { count(member.node, 1) }
        let acknowledgement = acknowledgement(of: target, for: tablets[place])
        // A learner that becomes a voter is no longer a learner.
        for member in tablets[place].targetLearners where target.contains(member) {
            count(member.node, -1)
        }
        tablets[place].targetLearners.removeAll { target.contains($0) }
        tablets[place].target = target
        tablets[place].targetAcknowledgement = acknowledgement
        tablets[place].nextReplica = nextReplica
        isHandled[place] = true
        steps.append(
            .retarget(
                tablets[place].id, target: target, acknowledgement, nextReplica: nextReplica))
    }

    /// Returns the acknowledgement rule for the voters in `target`. This is the rule of the policy,
    /// if the voters can satisfy the rule even after the loss of any voter. Otherwise the current
    /// rule stays.
    private func acknowledgement(
        of target: [Member], for tablet: Placement.Tablet
    ) -> Acknowledgement {
        if tablet.policy.isLifted { return .majority }
        return layout.acknowledgement(
            of: target.map(\.node), asked: tablet.policy.acknowledgement,
            inForce: tablet.acknowledgement.rule) ?? tablet.acknowledgement
    }

    /// Whether a node is in a city that may have replicas of a tablet (Rule G3).
    func admits(_ id: NodeID, _ tablet: Placement.Tablet) -> Bool {
        let cities = tablet.policy.onlyIn
        return cities.isEmpty || isPlanted(.residencyIgnored)
            || node(id)?.locality.name(at: "city").map(cities.contains) == true
    }

    // MARK: Policy

    /// Moves voters to the nodes that the policy prefers. A tablet moves a single voter at a time.
    ///
    /// Each move lowers a cost that does not depend on which nodes are up, so voters do not move
    /// back and forth. ``MoveHistory`` limits repeated attempts, because the new node may fail
    /// again and again. There is no limit for a tablet that would not survive the loss that its
    /// policy names.
    mutating func bringToPolicy(_ history: inout MoveHistory, now moment: Instant) {
        var deadEnds = DeadEnds(kinds)
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            let (view, current) = (view(of: tablet), places(tablet.voters))
            // Most tablets already have the lowest cost. A search for each of them would take most
            // of the time of a round.
            guard current.count == tablet.voters.count else { continue }
            let (cost, least) = (
                view.cost(of: current), leastCost(current.count, under: tablet.policy, view)
            )
            if let least, cost <= least { continue }
            if mustWait(tablet) { continue }
            do {
                let better = try deadEnds.search(for: tablet) { () throws(Refused) in
                    try improved(current, of: tablet, view)
                }
                guard let coming = better.first(where: { !current.contains($0) }),
                    hasTurn(tablet, to: better),
                    cost.isRiskier(than: view.cost(of: better))
                        || history.beginPolicyMove(of: tablet.id, to: nodes[coming].id, now: moment)
                else { continue }
                begin(place, towards: better)
            } catch {
                // A home is only a preference, and its absent nodes have their own findings.
                guard let least, cost.isRiskier(than: least) || error == .noSpace else { continue }
                note(error, of: tablet, on: nil)
            }
        }
    }

    /// Returns the voters after the best exchange for the policy that the ``judge`` allows.
    private func improved(_ current: [Int], of tablet: Placement.Tablet, _ view: PolicyLayout)
        throws(Refused) -> [Int]
    {
        let before = view.cost(of: current)
        var failure = Refused.noNode
        func isAllowed(_ voters: [Int], _ coming: Int, _ cost: LayoutCost) -> Bool {
            // Nobody has asked for fewer voters in a datacenter, so this is only a form of balance.
            let isAsked = !cost.differsOnlyInCrowding(from: before)
            let objection = judge.objection(
                to: voters, of: tablet, view, isAsked ? .promised : .cities)
            if let objection, isAsked { failure = max(failure, Refused(objection)) }
            return objection == nil
                && (before.isRiskier(than: cost) || !nodes[coming].health.hasLowSpace)
        }
        let able = nodes.indices.filter { nodes[$0].keepsReplicas }
        let fresh = able.filter { !progress.hasFailed(tablet.id, on: nodes[$0].id) }
        for choice in fresh.count == able.count ? [able] : [fresh, able] {
            if let better = view.exchange(in: current, for: choice, load: burden, if: isAllowed) {
                return better
            }
        }
        throw failure
    }

    /// Gives each tablet the acknowledgement rule of its policy, as soon as its voters allow this
    /// rule. Also updates the sites of the voters after a node has changed its locality.
    mutating func bringToAcknowledgement() {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            guard tablet.isSettled,
                acknowledgement(of: tablet.voters, for: tablet) != tablet.acknowledgement,
                !mustWait(tablet)
            else { continue }
            limits.begin(move(of: tablet, to: places(tablet.voters)))
            retarget(place, tablet.voters, tablet.nextReplica)
        }
    }
}

extension Placement.Tablet {
    /// The voters that the tablet should have: the target, or the current voters if there is no
    /// target.
    var wanted: [Member] { target.isEmpty ? voters : target }
}
