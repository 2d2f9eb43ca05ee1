package import TenonCore

/// The nodes and tablets of a cluster, from which the planner derives the next steps.
///
/// The result depends only on these values, on the given time and on ``MoveHistory``. The planner
/// has no clock, no randomness and no other memory. Each round changes the members of a tablet at
/// most once. No change takes away a voter that the tablet needs before its replacement is ready.
package struct Placement: Sendable {
    /// A node, as the planner sees it.
    package struct Node: Hashable, Sendable {
        package var id: NodeID
        /// Whether the node may keep its replicas and get new replicas. False for a node that
        /// leaves.
        package var keepsReplicas: Bool
        /// Whether the node may lead tablets. False for a drained node, a leaving node and a
        /// witness.
        package var mayLead: Bool
        /// Whether the node may stop at any moment, for maintenance.
        package var isDrained = false
        /// Whether each tablet should have a majority without this node (Rule G2).
        package var yieldsMajority = false
        /// Whether the node was heard recently. An absent node gets no new replicas.
        package var isAlive: Bool
        package var health = Health()
        /// The node that should take over the voters of this leaving node, or 0 for any node. The
        /// planner places learners without regard to this value.
        package var replacement: NodeID
        /// The city, the datacenter and the host of the node.
        package var locality: Locality
        /// Whether the replicas on this node are witnesses, which vote without data (Rule C7).
        package var isWitness: Bool

        package init(
            id: NodeID, keepsReplicas: Bool = true, mayLead: Bool = true, isAlive: Bool = true,
            replacement: NodeID = NodeID(0), locality: Locality = .unknown,
            isWitness: Bool = false
        ) {
            self.id = id
            self.keepsReplicas = keepsReplicas
            self.mayLead = mayLead
            self.isAlive = isAlive
            self.replacement = replacement
            self.locality = locality
            self.isWitness = isWitness
        }
    }

    /// The placement policy of a tablet, taken from its keyspace.
    package struct Policy: Hashable, Sendable {
        /// The largest loss that the tablet must survive.
        package var survive: FailureLevel
        /// The city or datacenter that should lead the tablet, or nil for any site.
        package var home: String?
        /// The cities that should lead if the home is lost, in this order.
        package var failover: [String]
        /// The acknowledgement rule, which may require an entry on disk in two sites before the
        /// entry commits (Rule C6).
        package var acknowledgement: AcknowledgementRule
        /// Whether every city with nodes should have a copy of the data. A city without a voter
        /// then gets a learner.
        package var hasLocalReads: Bool
        /// The only cities that may have replicas; empty if all cities may (Rule G3).
        package var onlyIn: [String] = []
        /// Whether an operator has lifted the acknowledgement rule (Rule C13). The voters stay
        /// where the rule needs them.
        package var isLifted = false

        package init(
            survive: FailureLevel = .node, home: String? = nil, failover: [String] = [],
            acknowledgement: AcknowledgementRule = .majority, hasLocalReads: Bool = false
        ) {
            self.survive = survive
            self.home = home
            self.failover = failover
            self.acknowledgement = acknowledgement
            self.hasLocalReads = hasLocalReads
        }
    }

    /// A tablet, as the planner sees it.
    package struct Tablet: Hashable, Sendable {
        package var id: TabletID
        /// The wanted number of voters. An even number counts as the next lower odd number. With
        /// too few nodes, the tablet gets fewer voters.
        package var replicas: Int
        package var voters: [Member]
        package var learners: [Member]
        /// Whether the tablet is in a joint configuration, because its voters are changing
        /// (Rule C4).
        package var isJoint: Bool
        /// The voters that the directory wants for the tablet. Empty if no change of voters is
        /// under way.
        package var target: [Member]
        /// The learners that the tablet should keep. Other learners are about to become voters.
        package var targetLearners: [Member]
        /// Members of ``target`` and ``targetLearners`` whose nodes have already deleted the
        /// replica. Their replica numbers must not be used again (Rule I3).
        package var gone: [Member]
        /// The acknowledgement rule of the current voters. Without sites while the configuration is
        /// joint.
        package var acknowledgement: Acknowledgement
        /// The acknowledgement rule for the voters in ``target``.
        package var targetAcknowledgement: Acknowledgement
        /// The lowest replica number that the tablet has never used (Rule I3).
        package var nextReplica: ReplicaID
        /// The node that leads the tablet, or 0 if the leader is unknown.
        package var leader: NodeID
        /// Whether the members must not change now, because the tablet is being split. The leader
        /// may change.
        package var isHeld: Bool
        /// Whether the cluster chooses the number of voters, as for the directory.
        package var followsClusterSize = false
        /// Whether an operator has moved a replica, so that the balance leaves the tablet alone.
        package var isPlacedByHand = false
        package var loadSplits = LoadSplitRight.denied
        /// The size of a copy; nil if unknown.
        package var bytes: Int?
        package var policy: Policy

        package init(
            id: TabletID, replicas: Int, voters: [Member], learners: [Member] = [],
            isJoint: Bool = false, target: [Member] = [],
            targetLearners: [Member] = [], gone: [Member] = [],
            acknowledgement: Acknowledgement = .majority,
            targetAcknowledgement: Acknowledgement = .majority, nextReplica: ReplicaID,
            leader: NodeID = NodeID(0), isHeld: Bool = false, policy: Policy = Policy()
        ) {
            self.id = id
            self.replicas = replicas
            self.voters = voters
            self.learners = learners
            self.isJoint = isJoint
            self.target = target
            self.targetLearners = targetLearners
            self.gone = gone
            self.acknowledgement = acknowledgement
            self.targetAcknowledgement = targetAcknowledgement
            self.nextReplica = nextReplica
            self.leader = leader
            self.isHeld = isHeld
            self.policy = policy
        }

        /// Whether no change of members is under way, so that a new change may begin.
        package var isSettled: Bool {
            target.isEmpty && learners == targetLearners && !isJoint
        }
    }

    /// A step towards the wanted placement.
    package enum Step: Hashable, Sendable {
        /// Record `target` as the wanted voters of a tablet, with their acknowledgement rule.
        /// Afterwards, `nextReplica` is the lowest unused replica number.
        case retarget(
            TabletID, target: [Member], Acknowledgement, nextReplica: ReplicaID)
        /// Record the learners that a tablet should keep.
        case keepLearners(TabletID, [Member], nextReplica: ReplicaID)
        /// Clear the target of a tablet, because the tablet has reached the target.
        case settled(TabletID)
        /// Tell the leader of a tablet to continue towards the target.
        case advance(TabletID)
        /// Transfer the leadership of a tablet to another node.
        case transfer(TabletID, to: NodeID)
    }

    package var nodes: [Node]
    /// Sorted by ID.
    package var tablets: [Tablet]
    /// Whether the cluster has lost nodes in a recovery (Rule C10).
    package var isAfterRecovery = false

    package init(nodes: [Node], tablets: [Tablet]) {
        self.nodes = nodes
        self.tablets = tablets
    }

    /// The number of copies that a node sends and receives at a time, and that cross a line between
    /// two cities. After ``MoveHistory/window``, a copy no longer counts, so that it cannot prevent
    /// repairs.
    package static let concurrentMovesMax = 4
    /// The largest number of leadership transfers in a round. Transfers to the home and transfers
    /// for balance are counted separately.
    package static let transfersMax = 8

    /// Returns the next steps. Repairs come first, then changes for the policy, then the balance
    /// of load, then the balance of counts.
    ///
    /// - Complexity: O(tablets · nodes).
    package func steps(_ history: inout MoveHistory, now: Instant) -> [Step] {
        for tablet in tablets {
            let hasJustStarted = tablet.target == tablet.voters
            history.note(tablet.id, ledBy: tablet.leader, hasJustStarted: hasJustStarted, now: now)
            history.note(tablet.id, voters: tablet.voters)
        }
        history.note(nodes, now: now)
        history.note(tablets)
        var planner = Planner(self, history.progress, now: now)
        planner.advanceThoseUnderWay(history, now: now)
        if awaitsLocalities(history, now: now) {
            for place in tablets.indices where tablets[place].voters.count == nodes.count {
                if tablets[place].replicas < nodes.count { planner.isHandled[place] = true }
            }
        }
        planner.checkInvariants()
        planner.rescue(&history, now: now)
        planner.repair()
        planner.bringToPolicy(&history, now: now)
        planner.bringToAcknowledgement()
        planner.bringLearners(&history, now: now)
        planner.checkInvariants()
        history.progress = planner.progress
        history.obstacles = planner.obstacles
        // The remaining steps can wait for the end of a snapshot, which they would abort.
        for place in tablets.indices where history.progress.isCopying(tablets[place].id) {
            planner.isHandled[place] = true
        }
        var round = LoadRound(planner, history, now: now)
        round.run()
        (planner, history) = (round.planner, round.history)
        planner.balanceReplicas(&history, now: now)
        planner.transferFromNodesThatMayNotLead(history)
        planner.sendLeadersHome(&history, now: now)
        planner.balanceLeaders(&history, now: now)
        planner.checkInvariants()
        return planner.steps
    }

    /// Whether the localities of founders may still be on their way. The first tablets have a voter
    /// on each founder, and must not choose among them blindly (Rule G4).
    private func awaitsLocalities(_ history: MoveHistory, now: Instant) -> Bool {
        tablets.first?.id == .directory
            && now < history.ledSince(.directory) + MoveHistory.reportDelayMax
            && (1..<max(1, nodes.count)).contains(nodes.count { $0.locality == .unknown })
    }
}

extension Placement.Tablet {
    /// Whether the target would undo a lift, or drop the rule of the policy (Rule C13).
    var hasOutdatedRule: Bool {
        guard targetAcknowledgement == .majority else { return policy.isLifted }
        return !policy.isLifted && !isJoint && acknowledgement != .majority
            && acknowledgement.rule == policy.acknowledgement
    }
}
