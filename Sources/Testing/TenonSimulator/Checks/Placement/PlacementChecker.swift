internal import TenonCore
internal import TenonDirectory
internal import TenonNode
internal import TenonNodeLoop
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

extension Check {
    /// No change of voters lowers the copies or the survival of a tablet, unless an operator has
    /// asked for it. A new tablet gets all its voters (Rule R6).
    package static let survivalKept = Check("no move lowers survival")
    /// No copy begins on a node that the directory lists as sick, absent or full (Rule R6).
    package static let targetsWork = Check("copies go to working nodes")
    /// No copy begins on a disk that lacks the space (Rule R6).
    package static let copiesFit = Check("copies fit their disks")
    /// A tablet gets the voters that it needs, or the directory names the obstacle (Rule R7).
    package static let movesEnd = Check("moves end or name their obstacle")
    /// The directory calls a node stalled or slow only if a fault has slowed the node (Rule R8).
    package static let sicknessTrue = Check("only sick nodes are called sick")
}

/// Judges each version of the directory by the true state of the machines.
///
/// The checker judges a change of voters when the directory decides on it, because a node may fail
/// before the change ends. A tablet may then only get voters that were judged in this way.
final class PlacementChecker {
    /// The time for which a replaced version of the directory can still lead to a decision.
    private static let decisionDelay = TimeSpan.seconds(1)
    /// The number of versions that can always lead to a decision. An order can overtake a plan.
    private static let versionsMin = 3
    /// The time after a fault within which the directory may begin to call a node sick. A node
    /// remembers its freezes for half of this time.
    private static let verdictDelay = TimeSpan.seconds(60)

    private unowned let cluster: SimulatedCluster
    private unowned let checker: StepChecker
    /// The last versions of the directory, oldest first, with the time of their first sight.
    private var versions: [(directory: Directory, since: Instant)] = []
    /// The voters that each tablet may get.
    private var judged: [TabletID: [[Member]]] = [:]
    /// The number of the last merge that was judged.
    private var judgedMerge = Timestamp.zero
    private var machines = MachineFacts()
    private var moves = OpenMoves()
    /// The term of the directory's leader, and the time since which this leader can write.
    private var working: (term: Term, since: Instant)?

    /// Begins to check. Returns nil if the scenario does not ask for these checks.
    init?(_ checker: StepChecker, _ scenario: Scenario) {
        guard scenario.setting[.placementChecks] == 1 else { return nil }
        self.checker = checker
        cluster = checker.cluster
        cluster.afterTurn = { [weak self] in self?.takeDirectory(of: $0) }
        look()
    }

    /// The work that is still open, as a text. Without faults, only a lack of nodes excuses it.
    var unfinishedWork: String? {
        guard let directory = versions.last?.directory else { return nil }
        if let obstacle = directory.obstacles.first(where: { $0.cause != .noNode }) {
            return "an obstacle outlasts its cause: \(obstacle)"
        }
        if let work = moves.first { return work }
        for node in directory.nodes where node.state == .leaving {
            let hasVoter = directory.tablets.contains { $0.voters.contains { $0.node == node.id } }
            if !hasVoter { return "\(node.name) has no voters, but does not leave" }
        }
        return nil
    }

    // MARK: Time

    private func look() {
        cluster.schedule(after: MachineFacts.interval) { [weak self] in self?.look() }
        guard let directory = versions.last?.directory else { return }
        machines.look(at: cluster, directory)
        moves.excuse(unless: { machines.canWrite($0, in: cluster) }, now: cluster.now)
        moves.excuseCopies(end: logEnd, now: cluster.now)
        for node in cluster.hosts.compactMap(\.node) {
            let merging = node.probeMerges.flatMap { [$0.plan.source, $0.plan.receiver] }
            for id in merging.map(\.tablet) + node.probeSplits.map(\.tablet) {
                moves.note(held: id)
            }
        }
        guard let term = workingTerm(of: directory) else { return working = nil }
        guard let working, working.term == term else { return working = (term, cluster.now) }
        if let work = moves.overdue(workingSince: working.since, now: cluster.now) {
            checker.fail(.movesEnd, work)
        }
    }

    private func logEnd(of tablet: TabletID, on id: NodeID) -> LogIndex {
        guard let node = cluster.host(of: id)?.node,
            let place = (0..<node.probeCount).first(where: { node.probeID($0) == tablet })
        else { return .zero }
        return node.probe(place).last
    }

    /// Returns the term of the directory's leader; nil if a fault may keep it from writing.
    private func workingTerm(of directory: Directory) -> Term? {
        guard let leader = cluster.leader(of: .directory).map(cluster.host),
            machines.isSound(leader, now: cluster.now), leader.disk.capacityBytes == nil,
            let record = directory.tablets.first(where: { $0.id == .directory }), !record.isJoint,
            machines.canWrite(record.voters, in: cluster), let node = leader.node,
            let place = (0..<node.probeCount).first(where: { node.probeID($0) == .directory }),
            // New voters that cannot write cannot record their own change either.
            machines.canWrite(node.probe(place).membership.incoming, in: cluster)
        else { return nil }
        return node.probeServingTerm(of: .directory)
    }

    // MARK: Versions

    private func takeDirectory(of host: SimulatedHost) {
        let before = versions.last?.directory
        guard let version = host.node?.cluster.directory.version,
            version > before?.version ?? .zero,
            let directory = host.node?.cluster.directory
        else { return }
        versions.append((directory, cluster.now))
        while versions.count > Self.versionsMin,
            cluster.now >= versions[1].since + Self.decisionDelay
        {
            versions.removeFirst()
        }
        moves.take(directory, now: cluster.now)
        if let before { checkVerdicts(of: directory, after: before) }
        judgeMerges(in: directory, decidedOn: host)
        for tablet in directory.tablets {
            let old = before?.tablets.first { $0.id == tablet.id }
            if !tablet.target.isEmpty, tablet.target != old?.target {
                judged[tablet.id, default: []].append(tablet.target)
                if before != nil { judge(tablet, in: directory, decidedOn: host) }
            }
            guard let old, !tablet.isJoint, !tablet.voters.isEmpty, tablet.voters != old.voters,
                judged[tablet.id]?.contains(tablet.voters) == false
            else { continue }
            checker.fail(
                .survivalKept, "tablet \(tablet.id) has the voters \(tablet.voters) unplanned")
        }
    }

    private func judge(
        _ tablet: TabletDescriptor, in directory: Directory, decidedOn leader: SimulatedHost
    ) {
        // A joint record does not tell its two sets apart.
        guard !tablet.isJoint, tablet.target != tablet.voters else { return }
        let change = change(of: tablet, to: tablet.target, decidedOn: leader)
        checker.tell?("   tablet \(tablet.id) goes from the nodes \(change.old) to \(change.new)")
        if let failure = change.failure { checker.fail(failure.check, failure.message) }
        // The directory may use the reserve of a disk (Rule L6). A new tablet has nothing to copy.
        guard !change.isForcedMove, tablet.id != .directory, !change.old.isEmpty else { return }
        for node in change.newcomers
        where change.soundNodes.contains(node) && awaitsCopy(node, of: tablet) {
            guard let free = cluster.host(of: node).flatMap(machines.freeBytesMax) else { continue }
            let coming = directory.tablets.filter { awaitsCopy(node, of: $0) }.map(\.id)
            let bytes = coming.map(machines.bytesMin).reduce(0, +)
            guard bytes > free else { continue }
            checker.fail(
                .copiesFit,
                "node \(node) has \(free) free bytes, and gets \(bytes) bytes of tablets \(coming)")
        }
    }

    private func judgeMerges(in directory: Directory, decidedOn leader: SimulatedHost) {
        for record in leader.node?.probeMerges ?? [] where record.plan.number > judgedMerge {
            judgedMerge = record.plan.number
            guard
                let source = directory.tablets.first(where: { $0.id == record.plan.source.tablet }),
                let receiver = directory.tablets.first(where: {
                    $0.id == record.plan.receiver.tablet
                }),
                source.isSettled, receiver.isSettled,
                let failure = change(of: source, to: receiver.voters, decidedOn: leader)
                    .failureOfMerge
            else { continue }
            checker.fail(failure.check, failure.message)
        }
    }

    private func change(
        of tablet: TabletDescriptor, to voters: [Member], decidedOn leader: SimulatedHost
    ) -> VoterChange {
        VoterChange(
            tablet: tablet.id, old: tablet.voters.map(\.node), new: voters.map(\.node),
            promises: versions.compactMap { promise(to: tablet, in: $0.directory) },
            orders: cluster.chronicle.orders,
            soundNodes: machines.soundNodes(seenFrom: leader, in: cluster))
    }

    /// An older directory lacks a new keyspace, but its nodes may have decided on the voters.
    private func promise(to tablet: TabletDescriptor, in older: Directory) -> TabletPromise? {
        var directory = older
        if older.keyspace(tablet.keyspace) == nil, let newest = versions.last?.directory {
            directory.keyspaces = newest.keyspaces
        }
        return TabletPromise(of: tablet.keyspace, in: directory)
    }

    private func awaitsCopy(_ node: NodeID, of tablet: TabletDescriptor) -> Bool {
        tablet.target.contains { $0.node == node && !tablet.voters.contains($0) }
            && cluster.tableBytes(of: tablet.id, on: node) ?? 0 == 0
    }

    private func checkVerdicts(of directory: Directory, after before: Directory) {
        for node in directory.repair.nodes {
            let new = node.troubles.subtracting(before.repair.troubles(of: node.id))
            guard !new.isDisjoint(with: [.stalled, .slow]), let host = cluster.host(of: node.id),
                !machines.wasSlow(host, within: Self.verdictDelay, now: cluster.now)
            else { continue }
            checker.fail(
                .sicknessTrue,
                "\(host.name) is called \(new.contains(.stalled) ? "stalled" : "slow") without a cause"
            )
        }
    }
}
