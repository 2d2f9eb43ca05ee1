package import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonWire

/// The node's work on the members of the tablets that it leads (Rule C5): changes towards the
/// directory's targets, and reports to the directory's leader.
///
/// A tablet can begin before all its members have a replica, for two reasons:
///
/// - The order to create the replica does not reach a node that is down or not yet connected.
/// - After a split, a node creates its replica of the new tablet only when it applies the split.
///
/// The tablet's leader finds these members, because they have never answered, and repeats the
/// order.
package final class MemberChanges {
    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    private let cluster: ClusterView
    private let peers: Peers
    private let tablets: TabletTable
    private let space: SharedSpace
    private let idle: IdleGroups
    private let floors: RulesFloors
    private let outgoing: OutgoingSnapshots

    /// Time between two rounds of member changes and reports.
    private static let interval = TimeSpan.milliseconds(50)
    /// Time between two reports of all tablets. The reports are repeated because messages can be
    /// lost.
    private static let reportInterval = TimeSpan.seconds(10)
    /// Time between two reports of all tablets while a node leaves the cluster. The directory
    /// removes that node when the reports show no replicas on it.
    private static let reportIntervalWhileLeaving = TimeSpan.seconds(1)

    /// Time between two messages that tell the directory this node's locality.
    private static let localityInterval = TimeSpan.seconds(1)

    /// The targets of tablets that are led here, as the directory's leader sent them.
    private(set) var targets: [TabletID: MemberTarget] = [:]
    /// Tablets whose members, key range or leader have changed since the last report.
    private var reportsDue: Set<TabletID> = []
    /// The node that received the last report of all tablets; 0 before the first report.
    private var reportedTo = NodeID(0)
    private var nextRound = Instant.zero
    private var nextReport = Instant.zero
    private var nextLocality = Instant.zero
    /// Tablets led here that may have a member without a replica.
    private var incomplete: Set<TabletID> = []
    /// The time at which members of ``incomplete`` tablets are next told to create their replicas.
    private var nextSpread = Instant.zero
    private var copies = CopyReporter()

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ space: SharedSpace,
        _ idle: IdleGroups, _ floors: RulesFloors, _ outgoing: OutgoingSnapshots
    ) {
        self.loop = loop
        configuration = loop.configuration
        cluster = loop.cluster
        self.peers = peers
        self.tablets = tablets
        self.space = space
        self.idle = idle
        self.floors = floors
        self.outgoing = outgoing
    }

    /// Notes the members that the directory's leader wants for a tablet.
    package func setTarget(_ target: MemberTarget, of tablet: TabletID) { targets[tablet] = target }

    /// Sets the time of the next round, which sends the reports that are due.
    func scheduleRound(at time: Instant) { nextRound = time }

    /// Lets the next round report all tablets that are led here.
    package func reportAllSoon() { nextReport = .zero }

    /// Moves the members of led tablets towards their targets, if a round is due.
    ///
    /// - Returns: whether a round has begun. The caller then calls ``endRound(now:)``.
    package func beginRoundIfDue(now: Instant) -> Bool {
        guard now >= nextRound else { return false }
        nextRound = now + Self.interval
        for (id, number) in cluster.lifts { liftRule(of: id, as: number, now: now) }
        for id in targets.keys.sorted() { advance(id, now: now) }
        return true
    }

    /// Sends the reports that are due.
    package func endRound(now: Instant) {
        if cluster.hasLiveDirectory, copies.isDue(for: cluster.leader, now: now) {
            reportCopies(now: now)
        }
        report(now: now)
    }

    private func reportCopies(now: Instant) {
        let unheard = Set(
            cluster.directory.nodes.map(\.id).filter {
                $0 != loop.id && !idle.isHeard($0, now: now)
            })
        let report = copies.report(
            to: cluster.leader, space: space.reserve.bytesForCopies, of: tablets, targets: targets,
            now: now, copied: outgoing.advancedTablets,
            reaches: { !unheard.contains($0) })
        if let report { peers.tell(.copies(report), to: cluster.leader) }
    }

    private func liftRule(of id: TabletID, as number: Generation, now: Instant) {
        guard tablets.peek(id)?.isLeader == true, let tablet = tablets.prepare(id) else {
            return
        }
        idle.wake(tablet, now: now)
        tablet.perform(.members(.liftAcknowledgement(as: number, now: now)))
        loop.wantTurn()
    }

    /// Whether a late target would undo a lift, or drop a rule that the keyspace has (Rule C13).
    private func isOutdated(_ target: MemberTarget, of tablet: Tablet) -> Bool {
        guard cluster.hasLiveDirectory, !isPlanted(.lateTargetChangesRule),
            let keyspace = cluster.directory.keyspace(tablet.keyspace)
        else { return false }
        guard target.acknowledgement == .majority else { return keyspace.lift != nil }
        let rule = tablet.membership.acknowledgement.rule
        guard rule != .majority, rule == keyspace.policy.acknowledgement else { return false }
        // A rule above the lift's number has been restored, so this copy of the directory is old.
        guard let lift = keyspace.lift else { return true }
        return tablet.membership.number > lift && !isPlanted(.targetOutlivesLift)
    }

    private func advance(_ id: TabletID, now: Instant) {
        guard let tablet = tablets.prepare(id), tablet.servesAsLeader,
            let target = targets[id], !isOutdated(target, of: tablet)
        else {
            targets[id] = nil
            return
        }
        // An idle leader does not know which members answer (Rules C5, C7, C13).
        idle.wake(tablet, now: now)
        if tablet.perform(.members(.advance(towards: target, now: now))) {
            targets[id] = nil
            reportsDue.insert(id)
        }
        // Learners get the order to create their replicas until they answer.
        for (node, order) in tablet.status.ordersForLearners { peers.tell(order, to: node) }
        loop.wantTurn()
    }

    private func report(now: Instant) {
        guard cluster.leader != NodeID(0) else { return }
        if reportedTo != cluster.leader || now >= nextReport {
            reportedTo = cluster.leader
            nextReport =
                now
                + (cluster.directory.hasLeavingNode
                    ? Self.reportIntervalWhileLeaving : Self.reportInterval)
            for tablet in tablets.all where tablet.isLeader {
                reportsDue.insert(tablet.id)
            }
            peers.sendToAll(.cluster(.haveDirectory(cluster.directory.version)))
        }
        tellLocality(now: now)
        guard !reportsDue.isEmpty else { return }
        var reports: [TabletDescriptor] = []
        var borderBytes = 0
        var deferred: [TabletID] = []
        for id in reportsDue.sorted() {
            guard reports.count < ClusterMessage.reportsMax,
                borderBytes < ClusterMessage.reportBordersBytesMax
            else { break }
            reportsDue.remove(id)
            guard let report = tablets.peek(id)?.status.report else {
                if tablets.peek(id)?.isLeader == true { deferred.append(id) }
                continue
            }

            borderBytes += report.lower.count + (report.upper?.count ?? 0)
            reports.append(report)
        }
        reportsDue.formUnion(deferred)
        guard !reports.isEmpty else { return }
        peers.tell(.report(reports, knowing: cluster.directory.version), to: cluster.leader)
        floors.reportFloors(beside: reports)
    }

    /// Tells the directory this node's locality and further addresses, if it has other values.
    ///
    /// The first directory lacks the localities of founders, and a node can restart at another
    /// place. A node without a configured locality leaves the directory's value unchanged. The
    /// directory may spell a site in another case.
    private func tellLocality(now: Instant) {
        guard now >= nextLocality, let own = cluster.directory.node(loop.id),
            cluster.directory.version > .zero
        else { return }
        let hasMoved =
            !configuration.locality.isEmpty
            && own.locality.lowercased() != configuration.locality.lowercased()
        let others = configuration.otherAddresses
        let hasOthers = own.otherAddresses != others && cluster.hasLiveDirectory
        if hasMoved || hasOthers { nextLocality = now + Self.localityInterval }
        if hasMoved { peers.tell(.locality(configuration.locality), to: cluster.leader) }
        if hasOthers { peers.tell(.otherAddresses(others), to: cluster.leader) }
    }

    // MARK: Missing replicas

    /// Time after which members without a replica are told again to create it.
    static let spreadInterval = TimeSpan.milliseconds(500)

    /// Notes that the directory needs a report about a tablet. If this node leads the tablet, the
    /// node also checks soon whether all members have a replica.
    package func reportDue(of tablet: Tablet) {
        reportsDue.insert(tablet.id)
        guard tablet.isLeader else { return }
        incomplete.insert(tablet.id)
        copies.noteChange(of: tablet.id)
        floors.checkFloor(of: tablet.id)
    }

    /// Repeats the orders for missing replicas, if that is due.
    package func requestMissingReplicas(now: Instant) {
        guard now >= nextSpread else { return }
        nextSpread = now + Self.spreadInterval
        for id in incomplete.sorted() { requestMissingReplicas(of: id) }
    }

    /// Tells members that have never answered to create their replicas. A node that has the replica
    /// ignores the order. A node that once had the replica must not create the replica again under
    /// the same number (Rule I3). Only the node's own log knows this
    /// (``ReplicaInventory/mayCreate(_:)``).
    private func requestMissingReplicas(of id: TabletID) {
        guard let tablet = tablets.peek(id), tablet.isLeader else {
            incomplete.remove(id)
            return
        }
        let orders = tablet.status.ordersForSilentMembers
        if orders == nil { incomplete.remove(id) }
        for (node, order) in orders ?? [] { peers.tell(order, to: node) }
    }
}
