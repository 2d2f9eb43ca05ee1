package import TenonCore
internal import TenonLog
internal import TenonNode
package import TenonNodeLoop
internal import TenonPeers
internal import TenonRaft
internal import TenonReplica
internal import TenonStore
internal import TenonWire

/// Checks the rules of the engine after every step of a cluster, from outside the engine.
///
/// The checker compares three sources:
/// - the state of each replica in memory (`TabletProbe`),
/// - the durable content of each disk (``DiskShadow``),
/// - the facts that any replica has established during the run (``TabletTruth``).
///
/// After a turn, the checker looks only at tablets whose state has changed.
package final class StepChecker: ClusterObserver {
    /// The first check that failed. The run ends there.
    package private(set) var failure: CheckFailure?
    unowned let cluster: SimulatedCluster
    /// The facts about each tablet. The tablet with number n has index n - 1.
    var truths: [TabletTruth]
    /// Tablets that splits or new keyspaces created during the run.
    private var laterTablets: Set<TabletID> = []
    /// Tablets of dropped keyspaces.
    var dropped: Set<TabletID> = []
    /// The state of each replica after its node's last turn, by rank of the host and index of the
    /// tablet. Nil if the host has no replica.
    var lastProbes: [[TabletProbe?]]
    /// Hosts with damaged disks. Their replicas may lose durable data.
    package var damaged: Set<NodeID> = []
    /// Hosts whose disks failed a call. Their processes may end.
    package var failing: Set<NodeID> = []
    private var clusterID: ClusterID?
    /// A digest of all steps. Equal seeds give equal digests.
    package private(set) var trace = Digest()
    /// Receives one line of text for each step, for the trace.
    package var tell: ((String) -> Void)?
    /// The number of steps so far.
    package private(set) var steps = 0
    var logReopenCount = 0
    private var clockAllowance = ClockAllowance()
    private var directoryCopies = DirectoryCopyCheck()
    /// For each witness, the last entry that it has dropped because its log was short of space.
    var forcedDrops: [ReplicaPlace: LogIndex] = [:]
    private var memtableAllowances: [ReplicaPlace: MemtableAllowance] = [:]

    package init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        let tabletCount = cluster.groupCount
        truths = Array(repeating: TabletTruth(), count: tabletCount)
        lastProbes = Array(
            repeating: Array(repeating: nil, count: tabletCount), count: cluster.hosts.count)
    }

    func fail(_ check: Check, _ message: @autoclosure () -> String) {
        guard failure == nil else { return }
        failure = CheckFailure(check, "at \(cluster.now.nanoseconds / 1_000) µs: \(message())")
    }

    /// Fails the run if `problem` is not nil.
    func check(_ check: Check, of host: SimulatedHost, _ tablet: Int, _ problem: String?) {
        guard let problem else { return }
        fail(check, "\(host.name), tablet \(tablet + 1): \(problem)")
    }

    /// Checks that a leader's memtables stay within their allowance.
    func checkPace(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let place = ReplicaPlace(node: host.id, tablet: tablet, replica: probe.replica)
        let size = cluster.options.store.memtableBytesMax
        let stretch = cluster.options.clients.stretch
        let excess = memtableAllowances[place, default: MemtableAllowance()].excess(
            of: probe, memtableBytesMax: size, longest: stretch.keyBytes + stretch.valueBytes,
            longestFaultValue: cluster.longestFaultValue)
        guard excess > 0 else { return }
        fail(
            .writesPaced,
            "\(host.name) leads tablet \(tablet + 1) with \(probe.memtableBytes) bytes in "
                + "memtables, \(excess) more than its writes may bring")
    }

    /// Checks the node's memory for writes. Followers pause a quarter above the bound, and each of
    /// their entries takes as much again in a memtable. Entries that await a commit come on top.
    func checkWriteMemory(of host: SimulatedHost) {
        let bytes = host.node?.probeWriteMemoryBytes ?? 0
        guard bytes > 4 * cluster.options.writeMemoryBytesMax else { return }
        fail(.boundedWrites, "\(host.name) has \(bytes) bytes in memtables and log entries")
    }

    // MARK: Shadows

    /// Returns the expected content of a disk. The model belongs to the disk and not to the host,
    /// because a fault can exchange a host's disk.
    func shadow(of disk: SimulatedDisk) -> DiskShadow {
        let shadow = disk.shadow ?? DiskShadow(tabletCount: truths.count)
        disk.shadow = shadow
        shadow.follow(count: truths.count)
        return shadow
    }

    /// Notes that a data folder was copied. The copy counts as outdated.
    package func copied(_ disk: SimulatedDisk, to copy: SimulatedDisk) {
        copy.shadow = DiskShadow(copyOf: shadow(of: disk))
    }

    /// Notes that a disk contains a wiped or outdated folder, which must take no part.
    package func noteStranger(_ disk: SimulatedDisk) { shadow(of: disk).isStranger = true }

    func isStranger(_ host: SimulatedHost) -> Bool { shadow(of: host.disk).isStranger }

    /// Whether the node of a member has an entry on disk, in the log of that member.
    func holdsDurably(
        _ replica: ReplicaID, of membership: Membership, _ index: LogIndex, _ term: Term,
        tablet: Int
    ) -> Bool {
        guard let node = membership.node(of: replica),
            let host = cluster.hosts.first(where: { $0.nodeID == node })
        else { return false }
        guard let shadow = newestDisk(of: host).shadow else { return index == .zero }
        shadow.follow(count: truths.count)
        if shadow.replicas[tablet].holds(index, term, as: replica) { return true }
        // The replica of a merged or dropped tablet can be gone before its answer arrives.
        return dropped.contains(TabletID(UInt64(tablet) + 1))
            && shadow.removedLogs[tablet]?.holds(index, term, as: replica) == true
    }

    /// The hosts' own disks, while a wiped or outdated folder replaces them.
    package var disksTakenOut: [NodeID: SimulatedDisk] = [:]

    private func newestDisk(of host: SimulatedHost) -> SimulatedDisk {
        disksTakenOut[host.id] ?? host.disk
    }

    // MARK: Trace

    func note(_ host: SimulatedHost, _ what: UInt64, _ text: @autoclosure () -> String) {
        steps += 1
        trace.combine(cluster.now.nanoseconds)
        trace.combine(UInt64(host.id.rawValue) << 32 | what)
        if let tell { tell("\(cluster.now.nanoseconds / 1_000) \(host.name) \(text())") }
    }

    // MARK: Events

    package func logBegins(_ work: LogWork, on host: SimulatedHost) {
        guard case .append(let records) = work else { return }
        note(host, UInt64(records.count), "writes \(records.count) records")
        shadow(of: host.disk).underWay = records
        guard !isStranger(host) else { return }
        for record in records { checkWritten(record, host) }
    }

    package func logEnded(_ work: LogWork, on host: SimulatedHost, _ result: LogResult) {
        note(host, 1, result.failure.map { "log: \($0)" } ?? "log written")
        guard case .append(let records) = work else { return }
        switch result.failure {
        case nil:
            let isSynced = host.disk.isLogSynced
            let isStranger = isStranger(host)
            for record in records where !isStranger {
                checkDropped(by: record, host)
                checkVote(in: record, host)
            }
            let shadow = shadow(of: host.disk)
            shadow.underWay = []
            shadow.unsynced += records
            guard isSynced else { return }
            shadow.apply(shadow.unsynced)
            shadow.unsynced = []
        case .full, .tooLarge: shadow(of: host.disk).underWay = []
        case .failed, .unsupportedFormat, .foreign, .configuration, .key: break
        }
    }

    /// The highest number of bytes that a node may hold for a client that reads no answers.
    private static let heldBytesMax = 64 << 20

    package func held(_ bytes: Int, on host: SimulatedHost) {
        guard bytes > StepChecker.heldBytesMax else { return }
        fail(
            .boundedAnswers,
            "\(host.name) holds \(bytes >> 20) MiB of answers for a client that reads none")
    }

    package func reportedAsNotApplied(_ message: String, openAttempts: Int) {
        guard openAttempts > 0 else { return }
        fail(.notAppliedProved, "a write with \(openAttempts) open attempts ends so: \(message)")
    }

    package func ended(_ host: SimulatedHost, isPowerCut: Bool) {
        note(host, 2, isPowerCut ? "loses power" : "ends (\(host.endReason ?? "killed"))")
        let wasRemoved = host.hasEndedAsRemoved
        if let reason = host.endReason, !failing.contains(host.id), !isStranger(host), !wasRemoved {
            fail(.noFalseEnd, "\(host.name) ended: \(reason)")
        }
        let rank = rank(of: host)
        for place in lastProbes[rank].indices {
            if wasRemoved, let probe = lastProbes[rank][place] { checkRemoved(probe, host, place) }
            lastProbes[rank][place] = nil
        }
    }

    package func started(_ host: SimulatedHost) {
        note(host, 3, "is started")
        guard let node = host.node, !isStranger(host) else { return }
        // ``opened(_:_:)`` has already compared the logs. Only a founder without a directory must
        // have all founding tablets.
        let isFounder = !host.isJoining && node.cluster.directory.version == .zero
        if isFounder, node.probeCount < cluster.groupCount, !damaged.contains(host.id) {
            fail(
                .noFalseDamage,
                "\(host.name) starts without some tablets: \(host.notices.suffix(3))")
        }
        for place in 0..<node.probeCount {
            let probe = node.probe(place)
            follow(probe)
            guard let tablet = followed(probe.tablet) else { continue }
            if probe.applied > .zero, !damaged.contains(host.id), !probe.isWitness {
                check(
                    .equalDigests, of: host, tablet,
                    truths[tablet].note(digest: probe.logDigest, at: probe.applied))
            }
            adopt(probe, node, place, host, tablet)
            var first = probe
            first.commit = .zero
            first.role = .follower
            lastProbes[rank(of: host)][tablet] = first
        }
    }

    /// Takes over the log with which a replica continues after it lost entries (Rule L7).
    private func adopt(
        _ probe: TabletProbe, _ node: Node, _ place: Int, _ host: SimulatedHost, _ tablet: Int
    ) {
        let shadow = shadow(of: host.disk)
        guard !shadow.replicas[tablet].isKnown else { return }
        var index = probe.last
        var terms: [Term] = []
        while index > .zero, let term = node.probeTerm(place, at: index) {
            terms.append(term)
            index = index.previous
        }
        var base = LogPosition.zero
        // If the log does not reach back to its beginning, the last term found belongs to the base.
        if index > .zero || terms.count > Int(probe.last.rawValue) {
            base = LogPosition(index: index.next, term: terms.popLast() ?? .zero)
        }
        var replica = shadow.replicas[tablet]
        replica.isKnown = true
        replica.base = base
        replica.terms = terms.reversed()
        replica.aside = replica.entriesFound.filter { $0.index > probe.last }
        shadow.replicas[tablet] = replica
    }

    package func turned(_ host: SimulatedHost, _ effects: Effects) {
        trace(effects, host)
        noteClocks()
        guard let node = host.node else { return }
        if isStranger(host) { return checkStranger(node, host, effects) }
        checkCluster(node, host)
        checkRemovals(node, host)
        for place in 0..<node.probeCount { checkTablet(node, place, host) }
        checkQuietSets(node, host)
        checkMemories(node, host)
        if let problem = directoryCopies.problem(of: node) {
            fail(.directoryCopies, "\(host.name): \(problem)")
        }
        for output in effects.peerOutput where output.stream == .consensus {
            checkMessages(output.bytes, of: host, node)
        }
    }

    package func ran(_ job: BackgroundJob, changing paths: [String], on host: SimulatedHost) {
        guard let problem = host.process?.jobOrder.note(job, changed: paths) else { return }
        fail(.jobsInOrder, "\(host.name): \(problem)")
    }

    private func trace(_ effects: Effects, _ host: SimulatedHost) {
        note(
            host, 4,
            "turn: \(effects.clientOutput.count) answers, \(effects.peerOutput.count) frames, "
                + "\(effects.jobs.count) jobs")
        // The first bytes of a frame contain the checksum of the rest.
        for output in effects.clientOutput { trace.combine(StepChecker.head(of: output.bytes)) }
        for output in effects.peerOutput { trace.combine(StepChecker.head(of: output.bytes)) }
        guard let tell else { return }
        for notice in effects.notices { tell("    \(host.name) says: \(notice.text)") }
        for output in effects.peerOutput where output.stream == .consensus {
            tellMessages(output.bytes, to: output.node)
        }
    }

    /// The first eight bytes of a frame: its length and checksum.
    private static func head(of frame: [UInt8]) -> UInt64 {
        frame.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    // MARK: Time

    /// Notes the clocks of all hosts. This runs after every turn, because a clock that jumps ahead
    /// and back leaves versions that are applied later.
    private func noteClocks() {
        clockAllowance.note(cluster.hosts.map(\.clock.wallOffset), at: cluster.now)
    }

    /// Notes that an operator accepts the time that most clocks show.
    package func noteClockAccepted() {
        noteClocks()
        clockAllowance.accept()
    }

    func checkVersion(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let known = truths[tablet].newest
        guard probe.lastVersion > known.version else { return }
        truths[tablet].newest = (probe.applied, probe.lastVersion)
        let entries = UInt64(max(0, known.index.distance(to: probe.applied)))
        let isLogical =
            probe.lastVersion.rawValue - known.version.rawValue <= (1 << 16) + entries * 4_096
        // The tolerance is 500 ms. The rest allows for errors in clock readings over slow links.
        let latest = Int64(cluster.wallTime.milliseconds) + clockAllowance.milliseconds + 800
        if !isLogical, Int64(probe.lastVersion.wallTime.milliseconds) > latest {
            fail(
                .timelyVersions,
                "\(host.name) applied version \(probe.lastVersion) in tablet \(tablet + 2), "
                    + "\(Int64(probe.lastVersion.wallTime.milliseconds) - latest) ms too early")
        }
    }

    /// Checks that the leader's set of idle groups contains every group in the follower's set of
    /// the same number (Rule C9).
    private func checkQuietSets(_ node: Node, _ host: SimulatedHost) {
        for other in cluster.hosts where other.id != host.id && !isStranger(other) {
            guard let leader = other.node, let held = node.probeQuietFollowed(of: other.nodeID),
                let led = leader.probeQuietLed(to: host.nodeID), held.number == led.number,
                held.leads == led.leads, held.follows == led.follows
            else { continue }
            for tablet in held.tablets where !led.tablets.contains(tablet) {
                fail(
                    .quietSets,
                    "\(host.name) rests with tablet \(tablet) in set \(held.number) of "
                        + "\(other.name), which holds \(led.tablets)")
            }
        }
    }

    func checkCluster(_ node: Node, _ host: SimulatedHost) {
        guard let cluster = node.formation.cluster else { return }
        guard let clusterID else { return self.clusterID = cluster }
        if cluster != clusterID {
            fail(.oneCluster, "\(host.name) is in cluster \(cluster), another in \(clusterID)")
        }
    }

    /// The index of a tablet in ``truths``; nil for a tablet that the checker has not seen yet.
    func followed(_ tablet: TabletID) -> Int? {
        let place = Int(tablet.rawValue) - 1
        return place < truths.count ? place : nil
    }

    /// Begins to follow a tablet that was created during the run.
    func follow(_ probe: TabletProbe) {
        let place = Int(probe.tablet.rawValue) - 1
        guard place >= cluster.groupCount, laterTablets.insert(probe.tablet).inserted else {
            return
        }
        // A tablet with a higher number may be seen first.
        while truths.count <= place { truths.append(TabletTruth()) }
        truths[place] = TabletTruth(birth: probe.birth, version: probe.lastVersion)
        for rank in lastProbes.indices {
            let missing = truths.count - lastProbes[rank].count
            lastProbes[rank] += Array(repeating: nil, count: missing)
        }
    }

    func rank(of host: SimulatedHost) -> Int { Int(host.id.rawValue) - 1 }
}
