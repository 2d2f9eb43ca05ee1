import TenonCore

/// A round of the planner: the steps so far, and the cluster as these steps will leave it.
struct Planner {
    var steps: [Placement.Step] = []
    let layout: VoterLayout
    var tablets: [Placement.Tablet]
    /// The number of replicas on each node, by index in ``nodes``.
    private(set) var replicaCounts: [Int]
    /// The number of tablets that each node leads, by index in ``nodes``.
    var leaderCounts: [Int]
    /// The number of member changes that count towards ``Placement/concurrentMovesMax``.
    var movesUnderWay = 0
    /// Whether a phase of this round has handled the tablet, by index in ``tablets``. Later phases
    /// skip the tablet, except ``transferFromNodesThatMayNotLead()``. Tablets that cannot change
    /// their members count as handled from the start.
    var isHandled: [Bool]
    /// The indexes of the nodes that may get replicas now.
    let ableToTake: [Int]
    private let placesByID: [NodeID: Int]
    private var views: [Placement.Policy: PolicyLayout] = [:]
    private var voterCounts: [Placement.Policy: [Int: Int]] = [:]
    private var leastCosts: [Placement.Policy: [Int: LayoutCost]] = [:]

    init(_ placement: Placement) {
        layout = VoterLayout(placement.nodes)
        tablets = placement.tablets
        let nodes = layout.nodes
        replicaCounts = Array(repeating: 0, count: nodes.count)
        leaderCounts = replicaCounts
        isHandled = Array(repeating: false, count: tablets.count)
        ableToTake = nodes.indices.filter {
            nodes[$0].keepsReplicas && nodes[$0].isAlive && !nodes[$0].health.isFull
        }
        placesByID = Dictionary(uniqueKeysWithValues: nodes.indices.map { (nodes[$0].id, $0) })
        for tablet in tablets {
            for member in tablet.wanted + tablet.targetLearners { count(member.node, 1) }
            if let place = index(of: tablet.leader) { leaderCounts[place] += 1 }
        }
        isHandled = tablets.map { !canChangeMembers($0) }
    }

    /// Sorted by ID.
    var nodes: [Placement.Node] { layout.nodes }

    /// Returns the index of `node` in ``nodes``.
    func index(of node: NodeID) -> Int? { placesByID[node] }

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
    private mutating func leastCost(
        _ count: Int, under policy: Placement.Policy, _ view: PolicyLayout
    ) -> LayoutCost? {
        if let known = leastCosts[policy]?[count] { return known }
        let best = view.best(count, isAble: { _ in true }, load: { _ in 0 })
        guard let best else { return nil }
        let cost = view.cost(of: best)
        leastCosts[policy, default: [:]][count] = cost
        return cost
    }

    /// Returns the new voter for a node. A learner on the node becomes the voter, because the
    /// learner has the data already. Otherwise the voter is a new replica with an unused number
    /// (Rule I3). On a witness node, the new replica is a witness (Rule C7).
    private func newVoter(
        of tablet: Placement.Tablet, on id: NodeID, _ next: inout ReplicaID
    ) -> Member {
        let learner = tablet.targetLearners.first { $0.node == id && !tablet.gone.contains($0) }
        if let learner { return learner }
        defer { next = next.next }
        return Member(replica: next, node: id, isWitness: node(id)?.isWitness ?? false)
    }

    func node(_ id: NodeID) -> Placement.Node? { index(of: id).map { nodes[$0] } }

    private func isAlive(_ member: Member) -> Bool { node(member.node)?.isAlive ?? false }

    mutating func count(_ node: NodeID, _ change: Int) {
        if let place = index(of: node) { replicaCounts[place] += change }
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

    // MARK: Under way

    /// Continues the changes that are under way, and clears the targets that are reached.
    ///
    /// The planner gives up a target if a new voter cannot join now. For example, its node is down
    /// or leaves the cluster, or the replica was removed. A later target begins with a new copy.
    mutating func advanceThoseUnderWay(_ history: MoveHistory, now: Instant) {
        for place in tablets.indices where !tablets[place].isSettled {
            let tablet = tablets[place]
            let isStuck = isHandled[place]
            isHandled[place] = true
            if dropImpossibleLearner(place) { continue }
            if tablet.target.isEmpty {
                // The tablet has unwanted learners, or an earlier change has left a joint
                // configuration. Raft ends a joint configuration by itself. The leader removes
                // unwanted learners when it gets the current voters as the target.
                retarget(place, tablet.voters, tablet.nextReplica)
            } else if tablet.hasOutdatedRule {
                let fits = tablet.policy.isLifted || mayHave(tablet.target, tablet)
                retarget(place, fits ? tablet.target : tablet.voters, tablet.nextReplica)
            } else if tablet.target == tablet.voters, !tablet.isJoint,
                tablet.learners == tablet.targetLearners,
                tablet.targetAcknowledgement == tablet.acknowledgement
            {
                isHandled[place] = isStuck
                tablets[place].target = []
                steps.append(.settled(tablet.id))
            } else if tablet.target.contains(where: { cannotCome($0, to: tablet) }) {
                retarget(place, tablet.voters, tablet.nextReplica)
            } else {
                if !isStuck, !history.isOverdue(tablet.id, now: now) { movesUnderWay += 1 }
                steps.append(.advance(tablet.id))
            }
        }
    }

    private func cannotCome(_ member: Member, to tablet: Placement.Tablet) -> Bool {
        guard !tablet.voters.contains(member) else { return false }
        if tablet.gone.contains(member) || !admits(member.node, tablet) { return true }
        // The node already has a voter of this tablet, from an earlier target. The directory did
        // not know this voter when it chose the new replica. The new replica would replace the
        // voter.
        let isTaken = tablet.voters.contains { $0.node == member.node }
        if isTaken, !isPlanted(.replicaAddedUnderOldID) { return true }
        // Replica numbers only rise (Rule I3). So this replica was a member before the voter with
        // the higher number, and was removed. The directory did not know this. The tombstone on the
        // node refuses the replica.
        let isLearner = tablet.learners.contains(member)
        let wasBefore = !isLearner && tablet.voters.contains { member.replica < $0.replica }
        if wasBefore, !isPlanted(.replicaAddedUnderOldID) { return true }
        return node(member.node).map { !$0.isAlive || !$0.keepsReplicas || $0.health.isFull }
            ?? true
    }

    /// Adds the step that gives a tablet a new target.
    mutating func retarget(
        _ place: Int, _ target: [Member], _ nextReplica: ReplicaID
    ) {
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

    /// Whether a tablet may get the voters in `target`. After the loss of any voter, the others
    /// must still satisfy the acknowledgement rule of the policy, or at least the current rule.
    private func mayHave(_ target: [Member], _ tablet: Placement.Tablet) -> Bool {
        mayStand(on: target.map(\.node), tablet)
    }

    /// Whether a tablet may have voters on `nodes`, by the same condition as ``mayHave(_:_:)``.
    func mayStand(on nodes: [NodeID], _ tablet: Placement.Tablet) -> Bool {
        nodes.allSatisfy { id in admits(id, tablet) || tablet.voters.contains { $0.node == id } }
            && layout.acknowledgement(
                of: nodes, asked: tablet.policy.acknowledgement,
                inForce: tablet.acknowledgement.rule) != nil
    }

    /// Whether a node is in a city that may have replicas of a tablet (Rule G3).
    func admits(_ id: NodeID, _ tablet: Placement.Tablet) -> Bool {
        let cities = tablet.policy.onlyIn
        return cities.isEmpty || isPlanted(.residencyIgnored)
            || node(id)?.locality.name(at: "city").map(cities.contains) == true
    }

    // MARK: Repair

    /// Gives each tablet the right number of voters, on nodes that may keep replicas.
    mutating func repair() {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            guard movesUnderWay < Placement.concurrentMovesMax else { return }
            let view = view(of: tablets[place])
            guard let target = repaired(tablets[place], view),
                mayHave(target.voters, tablets[place])
            else { continue }
            movesUnderWay += 1
            retarget(place, target.voters, target.nextReplica)
        }
    }

    /// Returns the next voters of a tablet, or nil if the current voters are right.
    ///
    /// A round replaces at most one voter of a leaving node, so the tablet never has too few
    /// voters. Missing voters are added together, because an even number of voters survives no more
    /// losses than the next lower odd number.
    private mutating func repaired(
        _ tablet: Placement.Tablet, _ view: PolicyLayout
    ) -> (voters: [Member], nextReplica: ReplicaID)? {
        var target = tablet.voters.filter { node($0.node)?.keepsReplicas ?? false }
        // A recovery by the operator can leave two voters. Both stay, because a second copy is
        // worth more than an odd number of voters.
        let kept = tablet.voters.count == 2 ? min(target.count, tablet.replicas) : 0
        let wanted = max(votersWanted(tablet), kept)
        while target.count > wanted, let surplus = surplus(of: target, of: tablet, view) {
            target.removeAll { $0 == surplus }
        }
        guard target.count < wanted || mayShrink(tablet, to: target, view) else { return nil }
        // If no node can replace a leaving voter, the voter stays. Fewer copies would be worse.
        var going = tablet.voters.filter { !(node($0.node)?.keepsReplicas ?? false) }
        going.removeLast(max(0, going.count - (wanted - target.count)))
        var next = tablet.nextReplica
        func newcomer(replacing leaving: Member?) -> Member? {
            let replaced = leaving.flatMap { node($0.node) }
            let staying = (target + going).filter { $0 != leaving }
            guard let node = bestNode(for: tablet, beside: staying, replacing: replaced, view)
            else {
                return nil
            }
            return newVoter(of: tablet, on: node, &next)
        }
        while target.count + going.count < wanted, let member = newcomer(replacing: nil) {
            target.append(member)
        }
        if let leaving = going.first, let member = newcomer(replacing: leaving) {
            target.append(member)
            going.removeFirst()
        }
        target = (target + going).inOrder
        let isEven = target.count % 2 == 0 && target.count > tablet.voters.count
        guard target != tablet.voters, !target.isEmpty, !isEven else { return nil }
        return losesSurvival(tablet, growingTo: target, view) ? nil : (target, next)
    }

    /// Returns the right number of voters for a tablet. Nodes that are down count, because they
    /// will probably return.
    private mutating func votersWanted(_ tablet: Placement.Tablet) -> Int {
        let (policy, replicas) = (tablet.policy, tablet.replicas)
        let count = voterCounts[policy]?[replicas] ?? layout.voterCount(replicas, under: policy)
        voterCounts[policy, default: [:]][replicas] = count
        guard !policy.onlyIn.isEmpty, count < tablet.voters.count else { return count }
        // If the allowed cities have too few nodes, the tablet keeps its copies and waits for more.
        let able = nodes.indices.filter { nodes[$0].keepsReplicas && admits(nodes[$0].id, tablet) }
        let kept = Placement.votersWanted(replicas, nodes: tablet.voters.count)
        return layout.usable(able) < kept ? kept : count
    }

    /// Returns the voter that the tablet can best do without. If several voters are equal, the
    /// result is the voter on the node with the most replicas.
    private func surplus(
        of voters: [Member], of tablet: Placement.Tablet, _ view: PolicyLayout
    ) -> Member? {
        func rank(_ member: Member) -> (LayoutCost, Int, Int, Int, UInt64) {
            // If the rest is equal, the leader is the last choice, because its removal needs a
            // transfer.
            (
                view.cost(of: places(voters.filter { $0 != member })), takesWrites(member) ? 1 : 0,
                -load(member.node),
                member.node == tablet.leader ? 1 : 0, UInt64.max - member.replica.rawValue
            )
        }
        return voters.min { rank($0) < rank($1) }
    }

    private func load(_ node: NodeID) -> Int { index(of: node).map { replicaCounts[$0] } ?? 0 }

    /// Returns the best node for a new voter beside the voters in `staying`. A replacement node
    /// that the operator named comes first, but only if it is up now. If several nodes are equal,
    /// the result is the node with the fewest replicas.
    private func bestNode(
        for tablet: Placement.Tablet, beside staying: [Member], replacing leaving: Placement.Node?,
        _ view: PolicyLayout
    ) -> NodeID? {
        let taken = places(staying)
        let replaced = leaving.flatMap { index(of: $0.id) }
        let misplaced = view.cost(of: taken).misplaced
        var able = ableToTake.filter { place in
            guard !taken.contains(place), place != replaced, view.admits(place) else {
                return false
            }
            // A witness has no data, so a witness cannot replace a copy.
            if nodes[place].isWitness, let leaving, !leaving.isWitness { return false }
            return view.cost(of: taken + [place]).misplaced <= misplaced
        }
        // `repair()` rejects a target if the loss of a single voter could stop all writes.
        let safe = able.filter { mayStand(on: staying.map(\.node) + [nodes[$0].id], tablet) }
        if !safe.isEmpty { able = safe }
        if let leaving, let place = index(of: leaving.replacement), able.contains(place) {
            return leaving.replacement
        }
        func rank(_ place: Int) -> (LayoutCost, Int, Int) {
            (view.cost(of: taken + [place]), burden(place), place)
        }
        return able.min { rank($0) < rank($1) }.map { nodes[$0].id }
    }

    // MARK: Policy

    /// Moves voters to the nodes that the policy prefers. A tablet moves a single voter at a time.
    ///
    /// Each move lowers a cost that does not depend on which nodes are up, so voters do not move
    /// back and forth. ``MoveHistory`` limits repeated attempts, because the new node may fail
    /// again and again. There is no limit for a tablet that would not survive the loss that its
    /// policy names.
    mutating func bringToPolicy(_ history: inout MoveHistory, now moment: Instant) {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            guard movesUnderWay < Placement.concurrentMovesMax else { return }
            let view = view(of: tablets[place])
            let current = places(tablets[place].voters)
            guard current.count == tablets[place].voters.count else { continue }
            // Most tablets already have the lowest cost. A search for each of them would take most
            // of the time of a round.
            let least = leastCost(current.count, under: tablets[place].policy, view)
            if let least, view.cost(of: current) <= least { continue }
            let better = view.exchange(in: current, for: ableToTake) { burden($0) }
            guard let better,
                let leaving = current.first(where: { !better.contains($0) }),
                let coming = better.first(where: { !current.contains($0) })
            else { continue }
            let isAtRisk = view.cost(of: current).isRiskier(than: view.cost(of: better))
            guard isAtRisk || !nodes[coming].health.hasLowSpace else { continue }
            let (id, node) = (tablets[place].id, nodes[coming].id)
            exchange(place, nodes[leaving].id, for: node) {
                isAtRisk || history.beginPolicyMove(of: id, to: node, now: moment)
            }
        }
    }

    /// Replaces the voter on the node `leaving` by a voter on the node `coming`.
    ///
    /// - Parameter isGranted: called last, and only if nothing else prevents the exchange.
    mutating func exchange(
        _ place: Int, _ leaving: NodeID, for coming: NodeID, if isGranted: () -> Bool
    ) {
        var next = tablets[place].nextReplica
        let newcomer = newVoter(of: tablets[place], on: coming, &next)
        let target = tablets[place].voters.filter { $0.node != leaving } + [newcomer]
        guard mayHave(target.inOrder, tablets[place]), isGranted() else { return }
        movesUnderWay += 1
        retarget(place, target.inOrder, next)
    }

    /// Gives each tablet the acknowledgement rule of its policy, as soon as its voters allow this
    /// rule. Also updates the sites of the voters after a node has changed its locality.
    mutating func bringToAcknowledgement() {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            guard movesUnderWay < Placement.concurrentMovesMax, tablet.isSettled,
                acknowledgement(of: tablet.voters, for: tablet) != tablet.acknowledgement
            else { continue }
            movesUnderWay += 1
            retarget(place, tablet.voters, tablet.nextReplica)
        }
    }

    // MARK: Balance

    /// Moves replicas from nodes with more replicas to nodes with fewer. A difference of a single
    /// replica stays, because a move would only reverse the difference.
    mutating func balanceReplicas(_ history: inout MoveHistory, now: Instant) {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            guard movesUnderWay < Placement.concurrentMovesMax else { return }
            let view = view(of: tablets[place])
            let id = tablets[place].id
            let staying = history.load.isPlacedByLoad(id, now: now) ? tablets[place].leader : nil
            guard let (from, to) = unevenPair(for: tablets[place], view, keeping: staying) else {
                continue
            }
            exchange(place, from, for: to) { history.beginBalanceMove(of: id, now: now) }
        }
    }

    /// Returns the best exchange for balance: from a voter's node to a node without a voter, with
    /// the largest difference in replicas. The exchange must not raise the cost under the policy.
    ///
    /// While a voter is down, the live voters stay. Otherwise, the replacement of the absent voter
    /// would copy the tablet back to the node that has just deleted it (Docs/Design/Tablets.md).
    ///
    /// - Parameter staying: a node whose voter must not move.
    private func unevenPair(
        for tablet: Placement.Tablet, _ view: PolicyLayout, keeping staying: NodeID?
    ) -> (from: NodeID, to: NodeID)? {
        let voters = tablet.voters
        guard tablet.isSettled, places(voters).count == voters.count else { return nil }
        let before = view.cost(of: places(voters))
        let down = voters.filter { !isAlive($0) }
        if down.contains(where: { node($0.node)?.health.isExpectedBack == true }) { return nil }
        var best: (rank: (Int, Int, UInt64), from: NodeID, to: NodeID)?
        for member in down.isEmpty ? voters : down where member.node != staying {
            for place in ableToTake where !voters.contains(where: { $0.node == nodes[place].id }) {
                let difference = load(member.node) - replicaCounts[place]
                let rank = (
                    difference, member.node == tablet.leader ? 0 : 1, member.replica.rawValue
                )
                guard difference >= 2, best.map({ rank > $0.rank }) ?? true,
                    nodes[place].health.takesLoad, evensOut(tablet, member.node, nodes[place].id)
                else { continue }
                let others = places(voters.filter { $0 != member })
                guard view.cost(of: others + [place]) <= before else { continue }
                best = (rank, member.node, nodes[place].id)
            }
        }
        return best.map { ($0.from, $0.to) }
    }
}

extension Placement.Tablet {
    /// The voters that the tablet should have: the target, or the current voters if there is no
    /// target.
    fileprivate var wanted: [Member] { target.isEmpty ? voters : target }
}
