import TenonCore
import TenonDirectory
import TenonKV
import TenonPlacement
import TenonRaft
import TenonWire

/// The node's work on the members of the tablets that it leads (Rule C5): changes towards the
/// directory's targets, and reports to the directory's leader.
struct MemberWork {
    /// Time between two rounds of member changes and reports.
    static let interval = TimeSpan.milliseconds(50)
    /// Time between two reports of all tablets. The reports are repeated because messages can be
    /// lost.
    static let reportInterval = TimeSpan.seconds(10)
    /// Time between two reports of all tablets while a node leaves the cluster. The directory
    /// removes that node when the reports show no replicas on it.
    static let reportIntervalWhileLeaving = TimeSpan.seconds(1)
    /// Time without a leader after which a replica asks whether it is still a member.
    static let patience = TimeSpan.seconds(3)
    /// Time after which the replica asks again, if this node did not know the directory's leader.
    static let pause = TimeSpan.milliseconds(500)

    /// Time between two messages that tell the directory this node's locality.
    static let localityInterval = TimeSpan.seconds(1)

    /// The members that a tablet should have, and the acknowledgements that each commit should
    /// need.
    struct Target {
        var voters: [Member]
        /// Members that should stay learners.
        var learners: [Member]
        var acknowledgement: Acknowledgement
    }

    /// The targets of tablets that are led here, as the directory's leader sent them.
    var targets: [TabletID: Target] = [:]
    /// Tablets whose members, key range or leader have changed since the last report.
    var reportsDue: Set<TabletID> = []
    /// The node that received the last report of all tablets; 0 before the first report.
    var reportedTo = NodeID(0)
    var nextRound = Instant.zero
    var nextReport = Instant.zero
    var nextLocality = Instant.zero
    /// Tablets led here that may have a member without a replica.
    var incomplete: Set<TabletID> = []
    /// The time at which members of ``incomplete`` tablets are next told to create their replicas.
    var nextSpread = Instant.zero
    /// Messages about the cluster that this node sends to itself.
    var ownMessages: [ClusterMessage] = []
    /// Finds the members that the directory should replace or avoid.
    var detector = FailureDetector()
    var copies = CopyReporter()
    /// The time at which this node hands over its leaderships, if it is still slow then.
    var nextHandOver = Instant.zero
}

extension Node {
    /// Handles a message about the cluster, from another node or from this node itself.
    func handle(_ message: ClusterMessage, from node: NodeID, now: Instant) {
        guard isFormed else { return }
        switch message {
        case .directoryVersion(let version):
            if cluster.leader != node { controller.forgetMeasures() }
            cluster.leader = node
            fetchDirectory(version, from: node, now: now)
            followLogic()
        case .haveDirectory(let version): fetchDirectory(version, from: node, now: now)
        case .wantDirectory(let version, let offset):
            tell(.directory(cluster.piece(of: version, from: offset, now: now)), to: node)
        case .directory(let piece): take(piece, from: node, now: now)
        case .removedNode(let version): if version > cluster.directory.version { endAsRemoved() }
        case .report(let reports, let version):
            guard prepareController() else { return }
            for report in reports { controller.take(report, knowing: version) }
        case .load(let report):
            guard prepareController() else { return }
            controller.take(
                report, from: node, threshold: configuration.balanceAboveRate,
                patience: configuration.balancePatience, now: now)
        case .disk(let report): members.detector.take(report, from: node, now: now)
        case .vitals(let vitals): members.detector.sickness.take(vitals, from: node, now: now)
        case .copies(let report):
            if prepareController() { controller.take(report, from: node, now: now) }
        case .vacated(let version):
            if prepareController() { controller.note(vacated: node, knowing: version) }
        case .quotaUse(let use): admission.note(use, of: node, now: now)
        case .locality(let text):
            guard prepareController() else { return }
            controller.take(locality: text, of: node)
        case .otherAddresses(let list):
            // A copy of a folder at an unknown address must not draw its peers there (Rule I2).
            guard logicInForce >= .combining, node == id || isFresh(node, now: now),
                prepareController()
            else { return }
            controller.take(otherAddresses: list, of: node)
        case .logicSaved(let version):
            guard configuration.logicVersions.contains(version), prepareController() else { return }
            controller.note(saved: version, on: node)
        case .setMembers(let tablet, let target, let learners, let acknowledgement):
            members.targets[tablet] = MemberWork.Target(
                voters: target, learners: learners, acknowledgement: acknowledgement)
        case .setLeader(let tablet, let node): handOver(tablet, to: node, now: now)
        case .createReplica(let record, let configuration):
            create(record, provedBy: configuration, now: now)
        case .merge(let message): handle(message, from: node, now: now)
        case .mergeBan(let ban): merges.oldReaders.heard(ban, now: now)
        case .comparison(let message): handle(message, from: node, now: now)
        case .splitTablet(let order): split(order, now: now)
        case .requestSplit(let request):
            guard prepareController() else { return }
            controller.take(request)
        case .removeReplica(let tablet, let replica, let configuration):
            take(
                removalOf: replica, from: tablet, provedBy: configuration, saidBy: node, now: now)
        case .replicaRemoved(let tablet, let replica):
            guard prepareController() else { return }
            controller.note(removed: replica, of: tablet, on: node)
        case .access(let message): handle(message, from: node, now: now)
        case .backupKeys(let message): handle(message, from: node, now: now)
        case .askMembership(let tablet, let replica, let newest):
            answerMembership(of: replica, in: tablet, newest: newest, on: node, now: now)
        }
    }

    /// Handles the messages that this node has sent to itself in this turn.
    func takeOwnMessages(now: Instant) {
        while !members.ownMessages.isEmpty {
            let messages = members.ownMessages
            members.ownMessages = []
            for message in messages { handle(message, from: id, now: now) }
        }
    }

    /// Whether this node leads the directory. If so, tells the controller the current term.
    func prepareController() -> Bool {
        guard let directory = ledDirectory else { return false }
        controller.lead(in: directory.raft.term)
        return true
    }

    /// Hands the leadership of a tablet to `node`, at the request of the directory's leader.
    ///
    /// The directory does not know which replicas are quarantined, and can name the same one again
    /// and again. So if this node must not lead, and `node` does not take over, another node does.
    private func handOver(_ id: TabletID, to node: NodeID, now: Instant) {
        guard let tablet = scheduleTablet(id), tablet.raft.role == .leader,
            let target = tablet.raft.membership.incoming.first(where: { $0.node == node })
        else { return }
        let directory = cluster.directory
        func mayLead(_ node: NodeID) -> Bool { directory.node(node)?.state == .serving }
        let isServing = mayLead(self.id)
        if isServing, fitness(of: node) < fitness(of: self.id) { return }
        // A node with a wrong clock would hand the leadership back at once (Rule S2).
        if isServing, heartbeats.isClockDoubtful(on: node) { return }
        if isServing, wouldLoseDirectQuorum(tablet, under: node, now: now) { return }
        if isServing || tablet.raft.lateTarget != target.replica {
            do throws(TransferError) {
                try tablet.raft.transferLeadership(to: target.replica, now: now)
                return wantTurn()
            } catch {
                reached(.handOverRefused)  // The directory repeats the request while it is needed.
            }
        }
        guard !isServing else { return }
        tablet.handOver(now: now, to: mayLead)
        wantTurn()
    }

    // MARK: Rounds

    /// Continues splits, moves the members of led tablets towards their targets, and sends reports.
    func runMemberRound(now: Instant) {
        takeOwnMessages(now: now)
        updateSplits(now: now)
        continueMerges(now: now)
        requestMissingReplicas(now: now)
        requestSizeSplits(now: now)
        guard now >= members.nextRound else { return }
        members.nextRound = now + MemberWork.interval
        for (id, number) in cluster.lifts { liftRule(of: id, as: number, now: now) }
        for id in members.targets.keys.sorted() { advance(id, now: now) }
        if now >= members.detector.nextLook { runDetector(now: now) }
        raiseFloors()
        if logicInForce >= .aging,
            let load = loads.takeReport(for: cluster.leader, of: tablets, now: now)
        {
            tell(.load(load), to: cluster.leader)
        }
        if logicInForce >= .judging, members.copies.isDue(for: cluster.leader, now: now) {
            reportCopies(now: now)
        }
        report(now: now)
        takeOwnMessages(now: now)
    }

    private func reportCopies(now: Instant) {
        let targets = members.targets
        let unheard = Set(
            cluster.directory.nodes.map(\.id).filter { $0 != id && !isHeard($0, now: now) })
        let report = members.copies.report(
            to: cluster.leader, space: disk.reserve.bytesForCopies, of: tablets, targets: targets,
            snapshots: snapshots.outgoing, now: now
        ) { !unheard.contains($0) }
        if let report { tell(.copies(report), to: cluster.leader) }
    }

    private func liftRule(of id: TabletID, as number: Generation, now: Instant) {
        guard tablets.peek(id)?.raft.role == .leader, let tablet = scheduleTablet(id) else {
            return
        }
        wake(tablet, now: now)
        tablet.raft.liftAcknowledgement(as: number, now: now)
        wantTurn()
    }

    /// Whether a late target would undo a lift, or drop a rule that the keyspace has (Rule C13).
    private func isOutdated(_ target: MemberWork.Target, of tablet: Tablet) -> Bool {
        guard logicInForce >= .combining,
            let keyspace = cluster.directory.keyspace(tablet.record.keyspace)
        else { return false }
        guard target.acknowledgement == .majority else { return keyspace.lift != nil }
        let rule = tablet.raft.membership.acknowledgement.rule
        return keyspace.lift == nil && rule != .majority && rule == keyspace.policy.acknowledgement
    }

    private func advance(_ id: TabletID, now: Instant) {
        guard let tablet = scheduleTablet(id), tablet.servesAsLeader,
            let target = members.targets[id], !isOutdated(target, of: tablet)
        else {
            members.targets[id] = nil
            return
        }
        // An idle leader does not know which voters answer (Rules C7, C13).
        let membership = tablet.raft.membership
        if membership.incoming.contains(where: \.isWitness)
            || membership.acknowledgement.rule != target.acknowledgement.rule
        {
            wake(tablet, now: now)
        }
        if tablet.advanceMembers(towards: target, now: now) {
            members.targets[id] = nil
            members.reportsDue.insert(id)
        }
        requestLearnerReplicas(of: tablet)
        wantTurn()
    }

    /// Tells the nodes of learners to create their replicas, until the replicas answer the leader.
    private func requestLearnerReplicas(of tablet: Tablet) {
        let base = tablet.raft.oldestMembership
        for follower in tablet.raft.followers where follower.roundTrip == nil {
            let member = follower.member
            guard tablet.raft.membership.learners.contains(member) else { continue }
            var record = tablet.record
            record.replica = member.replica
            record.isWitness = member.isWitness
            record.membership = base
            tell(
                .createReplica(record, provedBy: tablet.configurationNumber(naming: member)),
                to: member.node)
        }
    }

    private func report(now: Instant) {
        guard cluster.leader != NodeID(0) else { return }
        if members.reportedTo != cluster.leader || now >= members.nextReport {
            members.reportedTo = cluster.leader
            members.nextReport =
                now
                + (cluster.directory.hasLeavingNode
                    ? MemberWork.reportIntervalWhileLeaving : MemberWork.reportInterval)
            for tablet in tablets.all where tablet.raft.role == .leader {
                members.reportsDue.insert(tablet.id)
            }
            for link in peers.links { tellDirectoryVersion(to: link.node) }
        }
        tellLocality(now: now)
        guard !members.reportsDue.isEmpty else { return }
        var reports: [TabletDescriptor] = []
        var borderBytes = 0
        var deferred: [TabletID] = []
        for id in members.reportsDue.sorted() {
            guard reports.count < ClusterMessage.reportsMax,
                borderBytes < ClusterMessage.reportBordersBytesMax
            else { break }
            members.reportsDue.remove(id)
            guard let tablet = tablets.peek(id), tablet.servesAsLeader,
                tablet.machine.appliedIndex >= tablet.raft.membershipIndex
            else {
                // A report contains the members and the key range of the same moment. So the report
                // waits until the newest configuration is applied.
                if tablets.peek(id)?.raft.role == .leader { deferred.append(id) }
                continue
            }
            let report = tablet.report
            borderBytes += report.lower.count + (report.upper?.count ?? 0)
            reports.append(report)
        }
        members.reportsDue.formUnion(deferred)
        guard !reports.isEmpty else { return }
        tell(.report(reports, knowing: cluster.directory.version), to: cluster.leader)
        reportFloors(beside: reports)
    }

    /// Tells the directory this node's locality and further addresses, if it has other values.
    ///
    /// The first directory lacks the localities of founders, and a node can restart at another
    /// place. A node without a configured locality leaves the directory's value unchanged. The
    /// directory may spell a site in another case.
    private func tellLocality(now: Instant) {
        guard now >= members.nextLocality, let own = cluster.directory.node(id),
            cluster.directory.version > .zero
        else { return }
        let hasMoved =
            !configuration.locality.isEmpty
            && own.locality.lowercased() != configuration.locality.lowercased()
        let others = configuration.otherAddresses
        let hasOthers = own.otherAddresses != others && logicInForce >= .combining
        if hasMoved || hasOthers { members.nextLocality = now + MemberWork.localityInterval }
        if hasMoved { tell(.locality(configuration.locality), to: cluster.leader) }
        if hasOthers { tell(.otherAddresses(others), to: cluster.leader) }
    }

    func tellDirectoryVersion(to node: NodeID) {
        tell(.haveDirectory(cluster.directory.version), to: node)
    }
}

/// Creation of the replicas that members of a tablet lack.
///
/// A tablet can begin before all its members have a replica, for two reasons:
///
/// - The order to create the replica does not reach a node that is down or not yet connected.
/// - After a split, a node creates its replica of the new tablet only when it applies the split.
///
/// The tablet's leader finds these members, because they have never answered, and repeats the
/// order.
extension Node {
    /// Time after which members without a replica are told again to create it.
    static let spreadInterval = TimeSpan.milliseconds(500)

    /// Notes that the directory needs a report about a tablet. If this node leads the tablet, the
    /// node also checks soon whether all members have a replica.
    func reportDue(of tablet: Tablet) {
        members.reportsDue.insert(tablet.id)
        guard tablet.raft.role == .leader else { return }
        members.incomplete.insert(tablet.id)
        access.floorsDue.insert(tablet.id)
    }

    func requestMissingReplicas(now: Instant) {
        guard now >= members.nextSpread else { return }
        members.nextSpread = now + Node.spreadInterval
        for id in members.incomplete.sorted() { requestMissingReplicas(of: id) }
    }

    /// Tells members that have never answered to create their replicas. A node that has the replica
    /// ignores the order. A node that once had the replica must not create the replica again under
    /// the same number (Rule I3). Only the node's own log knows this
    /// (``ReplicaInventory/mayCreate(_:)``).
    private func requestMissingReplicas(of id: TabletID) {
        guard let tablet = tablets.peek(id), tablet.raft.role == .leader else {
            members.incomplete.remove(id)
            return
        }
        let silent = tablet.raft.followers.filter { $0.roundTrip == nil && $0.match == .zero }
        if silent.isEmpty { members.incomplete.remove(id) }
        var record = tablet.record
        record.membership = tablet.raft.oldestMembership
        for follower in silent where mayLackReplica(follower.member, of: tablet) {
            record.replica = follower.member.replica
            record.isWitness = follower.member.isWitness
            tell(
                .createReplica(
                    record, provedBy: tablet.configurationNumber(naming: follower.member)),
                to: follower.member.node)
        }
    }

    /// Whether a member may lack its replica: a learner, or a voter of the oldest configuration
    /// that this leader knows. Any later voter was a learner before, so its replica exists.
    ///
    /// After a trim, the oldest known configuration also contains former learners. So only the
    /// check on the member's node prevents a second replica with the same number.
    private func mayLackReplica(_ member: Member, of tablet: Tablet) -> Bool {
        if tablet.raft.membership.learners.contains(member) { return true }
        return tablet.raft.oldestMembership.isVoter(member.replica)
            && !isPlanted(.missingVoterNotTold)
    }
}
