import TenonCore

/// The placement of learners for local reads. If a policy asks for local reads, each city that has
/// nodes but no voter gets a learner.
///
/// Learners do not count for quorums, acknowledgements or the number of voters, so the loss of a
/// learner delays no write. A new learner costs a copy of the data. Therefore a tablet changes a
/// single learner at a time, after all changes of voters. A restart of a node does not replace its
/// learners.
extension Planner {
    /// Moves the learners of each tablet a step towards the policy.
    mutating func bringLearners(_ history: inout MoveHistory, now: Instant) {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            guard tablet.isSettled, tablet.policy.hasLocalReads || !tablet.targetLearners.isEmpty,
                limits.allows(move(of: tablet, to: places(tablet.voters)))
            else { continue }
            if let surplus = tablet.targetLearners.first(where: { isSurplus($0, of: tablet) }) {
                keepLearners(place, tablet.targetLearners.filter { $0 != surplus })
            } else if let node = nodeForMissingCopy(of: tablet) {
                if hasTurn(tablet, to: [node]) { addLearner(place, on: node, insteadOf: nil) }
            } else {
                replaceAbsentLearner(place, &history, now: now)
            }
        }
    }

    /// Whether moving a voter from the node `from` to the node `to` improves the balance. With
    /// local reads, a voter that leaves its city is replaced there by a learner, so nothing is
    /// gained.
    func evensOut(_ tablet: Placement.Tablet, _ from: NodeID, _ to: NodeID) -> Bool {
        !tablet.policy.hasLocalReads || node(from)?.city == node(to)?.city
    }

    // MARK: Too many

    /// Whether a learner is not needed or cannot stay. A learner is not needed if its city has a
    /// voter or an earlier learner, or if the policy asks for no local reads.
    private func isSurplus(_ learner: Member, of tablet: Placement.Tablet) -> Bool {
        guard tablet.policy.hasLocalReads, !tablet.gone.contains(learner),
            let node = node(learner.node), node.keepsReplicas, !node.isWitness,
            let city = node.city, admits(node.id, tablet)
        else { return true }
        let earlier = tablet.targetLearners.prefix { $0 != learner }
        return (tablet.votersWithData + earlier).contains { self.node($0.node)?.city == city }
    }

    /// Drops a wanted learner that cannot exist. Either its replica number is used up, or its node
    /// has a voter that the directory did not know. A node has at most one replica of a tablet.
    /// A learner outside the allowed cities must not exist either (Rule G3).
    ///
    /// - Returns: whether a learner was dropped.
    mutating func dropImpossibleLearner(_ place: Int) -> Bool {
        let tablet = tablets[place]
        let misplaced = tablet.targetLearners.first { learner in
            tablet.gone.contains(learner) || tablet.voters.contains { $0.node == learner.node }
                || !admits(learner.node, tablet)
        }
        guard let misplaced else { return false }
        keepLearners(place, tablet.targetLearners.filter { $0 != misplaced })
        return true
    }

    // MARK: Too few

    /// The nodes that may get replicas with data. A witness cannot answer reads (Rule C7).
    private var ableToCopy: [Int] { ableToTake.filter { !nodes[$0].isWitness } }

    /// Returns a node in the first city, by name, that has a suitable node but no copy of the tablet.
    private mutating func nodeForMissingCopy(of tablet: Placement.Tablet) -> Int? {
        guard tablet.policy.hasLocalReads else { return nil }
        let copies = tablet.votersWithData + tablet.targetLearners
        let served = Set(copies.compactMap { node($0.node)?.city })
        for city in Set(ableToCopy.compactMap { nodes[$0].city }).subtracting(served).sorted() {
            if let node = nodeForCopy(of: tablet, in: city) { return node }
        }
        return nil
    }

    /// Returns the node in `city` with the fewest replicas, among the nodes without a replica of
    /// the tablet.
    private mutating func nodeForCopy(of tablet: Placement.Tablet, in city: String) -> Int? {
        let taken = (tablet.voters + tablet.targetLearners).map(\.node)
        let view = view(of: tablet)
        return ableToCopy.filter {
            nodes[$0].city == city && !taken.contains(nodes[$0].id)
                && judge.objection(toCopyOf: tablet, on: $0, view) == nil
        }.min { (burden($0), $0) < (burden($1), $1) }
    }

    /// Replaces a learner whose node is long away or nearly full by one on another node of the
    /// city. If the whole city is away, no client there needs a copy, and nothing happens.
    private mutating func replaceAbsentLearner(
        _ place: Int, _ history: inout MoveHistory, now: Instant
    ) {
        let tablet = tablets[place]
        for learner in tablet.targetLearners {
            guard let old = node(learner.node), let city = old.city,
                old.health.losesVoters || history.isLongAway(old.id, now: now),
                let node = nodeForCopy(of: tablet, in: city),
                !old.isAlive || nodes[node].health.takesLoad, hasTurn(tablet, to: [node]),
                history.beginLearnerMove(of: tablet.id, now: now)
            else { continue }
            return addLearner(place, on: node, insteadOf: learner)
        }
    }

    // MARK: Steps

    private mutating func addLearner(_ place: Int, on node: Int, insteadOf leaving: Member?) {
        let member = Member(replica: tablets[place].nextReplica, node: nodes[node].id)
        tablets[place].nextReplica = member.replica.next
        judge.expect(bytes: judge.bytes(of: tablets[place]), on: member.node)
        let staying = tablets[place].targetLearners.filter { $0 != leaving }
        keepLearners(place, (staying + [member]).inOrder)
    }

    private mutating func keepLearners(_ place: Int, _ learners: [Member]) {
        let new = learners.filter { !tablets[place].targetLearners.contains($0) }
        limits.begin(move(of: tablets[place], to: places(tablets[place].voters + new)))
        for member in tablets[place].targetLearners { count(member.node, -1) }
        for member in learners { count(member.node, 1) }
        tablets[place].targetLearners = learners
        isHandled[place] = true
        steps.append(
            .keepLearners(tablets[place].id, learners, nextReplica: tablets[place].nextReplica))
    }
}

extension Placement.Tablet {
    fileprivate var votersWithData: [Member] { voters.filter { !$0.isWitness } }
}

extension Placement.Node {
    /// The city of the node, or nil if the locality names no city.
    fileprivate var city: String? { locality.name(at: "city") }
}
