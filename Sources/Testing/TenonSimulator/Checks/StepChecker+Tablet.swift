internal import TenonCore
internal import TenonNode
internal import TenonNodeSettings
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

/// Checks of one replica after a turn, against its previous state and ``TabletTruth``.
extension StepChecker {
    func checkTablet(_ node: Node, _ place: Int, _ host: SimulatedHost) {
        let probe = node.probe(place)
        follow(probe)
        guard let tablet = followed(probe.tablet) else { return }
        let rank = rank(of: host)
        let before =
            lastProbes[rank][tablet].flatMap { $0.replica == probe.replica ? $0 : nil }
            ?? StepChecker.blank(probe)
        guard probe != before else { return }
        if let other = lastProbes[rank][tablet], other.replica != probe.replica {
            checkRemoved(other, host, tablet)
        }
        if lastProbes[rank][tablet]?.replica != probe.replica {
            checkNumber(probe, host, tablet)
            checkSplitReplica(probe, host, tablet)
            checkInheritedRule(probe, host, tablet)
        }
        lastProbes[rank][tablet] = probe
        noteForcedDrop(probe, before: before, host, tablet)
        if let end = probe.installing { shadow(of: host.disk).replicas[tablet].snapshotEnd = end }
        if probe.isQuarantined {
            if !damaged.contains(host.id) {
                fail(
                    .noFalseDamage,
                    "\(host.name) quarantines tablet \(tablet + 1): \(host.notices.suffix(3))")
            }
            return
        }
        if probe.role == .leader, before.role != .leader || before.term != probe.term {
            checkNewLeader(probe, node, place, host, tablet)
        }
        checkVoterStep(
            probe, before: before, committed: node.probeCommittedMembership(place), host, tablet)
        if probe.commit > before.commit {
            checkCommit(probe, after: before.membership, node, place, host, tablet)
        }
        if probe.applied > before.applied {
            checkVersion(probe, host, tablet)
            node.probeDigests(place, after: before.applied) { index, digest in
                check(
                    .equalDigests, of: host, tablet,
                    truths[tablet].note(digest: digest, at: index))
            }
        }
        if probe.closedSince != before.closedSince || probe.applied != before.applied {
            checkClosed(probe, host, tablet)
        }
        checkPace(probe, host, tablet)
        checkWriteMemory(of: host)
        // If the flush is ahead of the previously applied index, it comes from a snapshot. The log
        // then begins after the snapshot.
        let isOwnFlush = probe.flushed <= before.applied
        if probe.flushed > before.flushed, isOwnFlush { checkFlush(probe, host, tablet) }
    }

    /// Checks the replicas that are no longer on the node.
    func checkRemovals(_ node: Node, _ host: SimulatedHost) {
        for tablet in node.probeDropped { dropped.insert(tablet) }
        let rank = rank(of: host)
        let known = lastProbes[rank].count { $0 != nil }
        guard known > 0 else { return }
        var living = Array(repeating: false, count: lastProbes[rank].count)
        for place in 0..<node.probeCount {
            if let tablet = followed(node.probeID(place)) { living[tablet] = true }
        }
        for (tablet, isLiving) in living.enumerated() where !isLiving {
            guard let probe = lastProbes[rank][tablet] else { continue }
            lastProbes[rank][tablet] = nil
            checkRemoved(probe, host, tablet)
        }
    }

    /// Checks that a removed replica had no vote in the newest committed configuration. The replica
    /// may have left its node, or the node may have left the cluster.
    func checkRemoved(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        guard !dropped.contains(probe.tablet), let membership = truths[tablet].membership,
            membership.isVoter(probe.replica), !cluster.chronicle.unstarted.contains(probe.tablet)
        else { return }
        fail(
            .votersKept,
            "\(host.name) drops replica \(probe.replica) of tablet \(tablet + 1), which votes by "
                + "\(membership)")
    }

    /// Checks the age that a replica states for its data (Rule S8). The bound allows clocks that
    /// differ in pace by 1 %.
    private func checkClosed(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        guard let since = probe.closedSince else { return }
        let age = host.clock.local(at: cluster.now).since(since).nanoseconds
        let bound = age + age / 100 + 1_000_000
        guard cluster.now.nanoseconds > bound else { return }
        let moment = Instant(nanoseconds: cluster.now.nanoseconds - bound)
        let last = truths[tablet].lastCommitted(before: moment)
        // Entries up to `birth` belong to the tablet that was split.
        guard probe.applied < last, last > probe.birth.index else { return }
        fail(
            .closedTruly,
            "\(host.name) takes tablet \(tablet + 1) for at most \(bound / 1_000_000) ms old, and "
                + "has applied \(probe.applied) of the \(last) entries that were committed then")
    }

    /// Checks that a new replica's number was never removed from this node (Rule I3).
    private func checkNumber(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let lowest = shadow(of: host.disk).lowestReplicas[tablet]
        guard probe.replica < lowest else { return }
        fail(
            .numberUsedOnce,
            "\(host.name) has replica \(probe.replica) of tablet \(tablet + 1) again, of which it "
                + "removed all below \(lowest)")
    }

    /// Checks a new, empty replica of a tablet that a split created.
    ///
    /// The replica is wrong if two conditions hold:
    /// - The new tablet has committed no entry of its own yet, so no other replica could have
    ///   filled this replica.
    /// - The node's log had the split entry, so the node had to create the replica from its own
    ///   store. The entry does not count if the node was already installing a snapshot with it.
    private func checkSplitReplica(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        guard probe.birth > .zero, probe.applied < probe.birth.index,
            truths[tablet].lastCommitted == probe.birth.index, !damaged.contains(host.id),
            let parent = followed(probe.parent)
        else { return }
        let isHeld = shadow(of: host.disk).replicas[parent].splits.contains(probe.birth)
        guard isHeld else { return }
        fail(
            .splitReplicas,
            "\(host.name) begins tablet \(tablet + 1) without content, and held the split of "
                + "tablet \(parent + 1) at \(probe.birth.index)")
    }

    /// The state of a replica at its creation. The first probe of a replica is compared with this
    /// state.
    private static func blank(_ probe: TabletProbe) -> TabletProbe {
        var blank = probe
        blank.role = .follower
        blank.term = .zero
        blank.commit = .zero
        blank.applied = .zero
        blank.flushed = .zero
        return blank
    }

    private func checkNewLeader(
        _ probe: TabletProbe, _ node: Node, _ place: Int, _ host: SimulatedHost, _ tablet: Int
    ) {
        checkLoss(shadow(of: host.disk).replicas[tablet], host, tablet, "leads")
        checkLeases(probe, host, tablet)
        if let other = truths[tablet].note(leader: probe.replica, of: probe.term) {
            fail(
                .electionSafety,
                "\(host.name) leads tablet \(tablet + 1) in term \(probe.term), and so did \(other)"
            )
        }
        let membership = probe.membership
        let hasQuorum = membership.hasQuorum { voter in
            voter == probe.replica
                || truths[tablet].hasVoted(voter, for: probe.replica, in: probe.term)
        }
        if !hasQuorum {
            fail(
                .electionQuorum,
                "\(host.name) leads tablet \(tablet + 1) in term \(probe.term) without a quorum of "
                    + "\(membership)")
        }
        let own = shadow(of: host.disk).replicas[tablet].hardState
        // If other voters are a quorum, the leader does not need its own vote.
        let needsOwn = !membership.hasQuorum { voter in
            voter != probe.replica
                && truths[tablet].hasVoted(voter, for: probe.replica, in: probe.term)
        }
        if needsOwn, own.term != probe.term || own.vote != probe.replica {
            fail(
                .durableVote,
                "\(host.name) leads tablet \(tablet + 1) in term \(probe.term), its disk says "
                    + "\(own)")
        }
        let last = truths[tablet].lastCommitted(before: probe.term)
        let term = node.probeTerm(place, at: last)
        let isCovered = term == nil && last < probe.applied
        if term != truths[tablet].committedTerm(at: last), !isCovered {
            fail(
                .leaderCompleteness,
                "\(host.name) leads tablet \(tablet + 1) in term \(probe.term), and has entry "
                    + "\(last) of term \(term.map { "\($0)" } ?? "none"), committed in "
                    + "\(truths[tablet].committed[Int(last.rawValue)])")
        }
    }

    /// Checks that no leader of an earlier term still holds a lease (Rule C3).
    ///
    /// A leader of a newer term may hold a lease. Delayed votes can elect a leader in an old term,
    /// which cannot commit: a majority is already in the newer term.
    private func checkLeases(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let others = cluster.hosts.filter { $0.id != host.id }
        let holder = others.first { other in
            let now = other.clock.local(at: cluster.now)
            return other.node?.probeLease(of: probe.tablet, at: now).map { $0 < probe.term }
                ?? false
        }
        guard let holder else { return }
        fail(
            .oneLease,
            "\(host.name) leads tablet \(tablet + 1) in term \(probe.term) while \(holder.name) "
                + "holds a lease of it")
    }

    /// - Parameter earlier: the replica's configuration before this turn.
    private func checkCommit(
        _ probe: TabletProbe, after earlier: Membership, _ node: Node, _ place: Int,
        _ host: SimulatedHost, _ tablet: Int
    ) {
        let known = truths[tablet].lastCommitted
        let common = min(known, probe.commit)
        if let term = node.probeTerm(place, at: common),
            term != truths[tablet].committedTerm(at: common)
        {
            fail(
                .stateMachineSafety,
                "\(host.name) commits entry \(common) of tablet \(tablet + 1) in term \(term), "
                    + "others in \(truths[tablet].committed[Int(common.rawValue)])")
        }
        guard probe.commit > known else { return }
        var index = known
        while index < probe.commit {
            index = index.next
            guard let term = node.probeTerm(place, at: index) else {
                return fail(
                    .stateMachineSafety,
                    "\(host.name) commits through \(probe.commit) of tablet \(tablet + 1), "
                        + "known \(known), and has no entry \(index)")
            }
            truths[tablet].commitNext(term, in: probe.term, at: cluster.now)
        }
        truths[tablet].note(committed: node.probeCommittedMembership(place))
        checkNewlyCommitted(probe, after: earlier, host, tablet)
    }

    private func checkNewlyCommitted(
        _ probe: TabletProbe, after earlier: Membership, _ host: SimulatedHost, _ tablet: Int
    ) {
        let term = truths[tablet].committed[Int(probe.commit.rawValue)]
        if probe.role == .leader, term != probe.term {
            fail(
                .ownTermCommit,
                "\(host.name) leads tablet \(tablet + 1) in term \(probe.term) and commits "
                    + "\(probe.commit) of term \(term)")
        }
        // An entry from before a change of voters may be durable only on a quorum of the old
        // voters.
        let membership = probe.membership
        func holds(_ voter: ReplicaID) -> Bool {
            holdsDurably(voter, of: membership, probe.commit, term, tablet: tablet)
        }
        let before =
            membership.isJoint
            ? try? Membership(
                incoming: membership.outgoing,
                acknowledgement: membership.outgoingAcknowledgement) : nil
        if !membership.hasQuorum(holds), before?.hasQuorum(holds) != true {
            fail(
                .durableQuorum,
                "\(host.name) commits entry \(probe.commit) of term \(term) of tablet "
                    + "\(tablet + 1), which is not on the disks of a quorum of \(membership)")
        }
        // The old rule alone counts only in the turn that begins the change.
        let oldRule = earlier == membership ? nil : before
        if !isInTwoPlaces(membership, holds), oldRule.map({ isInTwoPlaces($0, holds) }) != true {
            fail(
                .durableElsewhere,
                "\(host.name) commits entry \(probe.commit) of term \(term) of tablet "
                    + "\(tablet + 1), which is on the disks of one place only of \(membership)")
        }
    }

    /// Whether the voters that satisfy `holds` are in two sites, if the acknowledgement rule
    /// demands two. In a joint configuration, both sets of voters must satisfy their rule.
    ///
    /// The check uses the localities of the machines, not the sites in the configuration.
    private func isInTwoPlaces(
        _ membership: Membership, _ holds: (ReplicaID) -> Bool
    ) -> Bool {
        let halves = [
            (membership.incoming, membership.acknowledgement.rule),
            (membership.outgoing, membership.outgoingAcknowledgement.rule),
        ]
        return halves.allSatisfy { voters, rule in
            guard let level = rule.level, !voters.isEmpty else { return true }
            let places = voters.withData.filter { holds($0.replica) }.compactMap { voter in
                place(of: voter.node, at: level)
            }
            return Set(places).count >= 2
        }
    }

    /// The names of the node's city and, for level `dc`, of its datacenter; nil if its locality
    /// lacks them.
    func place(of node: NodeID, at level: FailureLevel) -> [String]? {
        guard let host = cluster.hosts.first(where: { $0.nodeID == node }),
            let locality = try? Locality(parsing: cluster.configuration(of: host).locality)
        else { return nil }
        let names = (level == .dc ? ["city", "dc"] : ["city"]).map { locality.name(at: $0) }
        return names.contains(nil) ? nil : names.compactMap(\.self)
    }

    private func checkFlush(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let replica = shadow(of: host.disk).replicas[tablet]
        guard replica.isKnown, probe.flushed > replica.last else { return }
        fail(
            .flushBehindLog,
            "\(host.name) flushed tablet \(tablet + 1) through \(probe.flushed), its durable "
                + "log ends at \(replica.last)")
    }
}
