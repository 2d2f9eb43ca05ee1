package import TenonCore
import TenonDataDirectory
package import TenonDirectory
package import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWaiting
package import TenonWire

/// The copy of the directory on every node.
///
/// A node with a replica of tablet 1 reads the directory from this replica. Every node also fetches
/// newer copies from other nodes:
///
///     tablet 1 ── a scan, then its writes ──▶ controller.state ──┐
///                                                                ├──▶ cluster.directory ──▶ tablets
///     other nodes ── DirectoryDelta, or pieces of a whole copy ──┘
///
/// A whole copy is needed only after a start or a gap. Otherwise, a change costs the node only the
/// work for its records (Rule D4).
package final class DirectoryFollower {
    private let loop: NodeLoop
    private let cluster: ClusterView
    private let peers: Peers
    private let gate: RequestGate
    private let tablets: TabletTable
    private let replicas: ReplicaLifeCycle
    private let members: MemberChanges
    private let readiness: Readiness
    private let replica: DirectoryReplica
    private let rules: RulesSpread
    private let leadership: Leadership

    /// The scan of tablet 1 that is under way on this node.
    private var scan: DirectoryScan?
    private var scannedReplica = ReplicaID.none
    /// Whether the controller's state lacks only the writes that the replica has collected.
    private var followsWrites = false

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ tablets: TabletTable,
        _ replicas: ReplicaLifeCycle, _ members: MemberChanges, _ readiness: Readiness,
        _ replica: DirectoryReplica, _ rules: RulesSpread, _ leadership: Leadership
    ) {
        self.loop = loop
        cluster = loop.cluster
        self.peers = peers
        self.gate = gate
        self.tablets = tablets
        self.replicas = replicas
        self.members = members
        self.readiness = readiness
        self.replica = replica
        self.rules = rules
        self.leadership = leadership
    }

    /// Reads new content of tablet 1.
    package func read() {
        let tablet = tablets.peek(.directory)
        // A scan ends with its replica.
        if tablet?.replica != scannedReplica { scan = nil }
        // A witness stores no data, so its node only fetches copies.
        guard let tablet, scan != nil || !replica.isRead(tablet), !tablet.isWitness else { return }
        scannedReplica = tablet.replica
        readDirectory(tablet)
    }

    // MARK: Reading tablet 1

    /// Reads the new writes of tablet 1. If these are unknown, scans it, a page in each turn.
    private func readDirectory(_ tablet: Tablet) {
        guard tablet.problem == nil, !tablet.status.isInstallingSnapshot else { return }
        if scan == nil {
            if let writes = tablet.takeDirectoryWrites(), followsWrites,
                let delta = replica.controller.read(writes, through: tablet.appliedIndex)
            {
                return adoptState(delta)
            }
            followsWrites = false
        }
        var scan = self.scan.take() ?? DirectoryScan(at: tablet.appliedIndex)
        switch scan.step(tablet) {
        case .waiting: self.scan = scan
        case .needs(let read):
            self.scan = scan
            loop.start(
                .tablet(tablet.id, tablet.replica, .directoryBlocks), lane: .read,
                perform: BackgroundJob.loading(read))
        case .more:
            self.scan = scan
            loop.wantTurn()
        case .stale: break
        case .malformed(let error):
            loop.notice(.error, .fileDamaged, "the directory cannot be read: \(error)")
        case .done(let state):
            replica.controller.read(state, through: scan.index)
            followsWrites = true
            adoptState(nil)
        }
    }

    /// Adopts the state that the controller has read, by `delta` if that fits this node's copy.
    private func adoptState(_ delta: DirectoryDelta?) {
        guard replica.controller.state.numbers != nil else { return }
        if delta.map(adopt) != true { adopt(replica.controller.state.directory) }
        // A replica that still applies its log can have rules from before a revocation.
        if gate.access.copy.isKnown || isPlanted(.lostRulesGuessed) {
            rules.adopt(replica.controller.state.rules)
        }
    }

    /// Continues or ends the scan of tablet 1, after a job has tried to load its blocks.
    package func resumeScan(after outcome: JobOutcome) {
        guard case .blocks(let loaded) = outcome else { return scan = nil }
        scan?.add(loaded)
        loop.wantTurn()
    }

    // MARK: Copies

    /// Follows the regular message of the directory's leader.
    package func announced(_ version: Timestamp, by node: NodeID, now: Instant) {
        if cluster.leader != node { replica.controller.forgetMeasures() }
        cluster.leader = node
        fetch(version, from: node, now: now)
        peers.followLogic()
    }

    /// Asks `node` for its copy of the directory, which has this version, if this node's copy is
    /// older.
    package func fetch(_ version: Timestamp, from node: NodeID, now: Instant) {
        readiness.awaitDirectory(version, now: now)
        guard version > cluster.directory.version,
            cluster.assembly.isWanted(version, from: node, now: now)
        else { return }
        let own = cluster.directory.version
        let hasDeltas = cluster.hasLiveDirectory
        peers.tell(
            hasDeltas ? .wantDirectoryChanges(after: own) : .wantDirectory(own, from: 0), to: node)
    }

    /// Applies the changes that a node has sent. If they do not fit, asks for its whole copy.
    package func take(_ delta: DirectoryDelta, from node: NodeID, now: Instant) {
        guard cluster.assembly.takeAnswer(of: node), !adopt(delta),
            delta.version > cluster.directory.version,
            cluster.assembly.isWanted(delta.version, from: node, now: now)
        else { return }
        peers.tell(.wantDirectory(cluster.directory.version, from: 0), to: node)
    }

    /// Adds a piece of a newer copy, and asks for the next one.
    package func take(_ piece: DirectoryPiece, from node: NodeID, now: Instant) {
        do throws(DecodingError) {
            switch try cluster.assembly.take(piece, from: node, now: now) {
            case .ignored: break
            case .more(let version, let offset):
                peers.tell(.wantDirectory(version, from: offset), to: node)
            case .whole(let directory):
                // A new node begins with the form for clients, which differs from the records.
                if directory.cluster == .none || !cluster.hasLiveDirectory { adopt(directory) }
            }
        } catch {
            loop.notice(
                .warning, .messageDropped,
                "node \(node) sent a directory that cannot be read: \(error)")
        }
    }

    /// Replaces this node's copy of the directory if `copy` is newer, and applies the changes.
    func adopt(_ copy: Directory) {
        let hasNewNodes = copy.nodes != cluster.directory.nodes
        if cluster.update(copy) { applyAll(hasNewNodes: hasNewNodes) }
    }

    /// Applies a delta to this node's copy, and to the parts of the node that the delta concerns.
    ///
    /// - Returns: false if the delta is not newer than the copy, or does not fit it.
    private func adopt(_ delta: DirectoryDelta) -> Bool {
        let new = delta.changed
        let hasNewNodes = new.nodes != cluster.directory.nodes
        let concernsAll =
            hasNewNodes || new.logic != cluster.directory.logic
            || new.backups != cluster.directory.backups || new.repair != cluster.directory.repair
        let altered = Set(delta.keyspaces.filter { cluster.directory.keyspace($0) != nil })
        let hasQuotas = cluster.concerns(delta) { $0.quota != KeyspaceQuota() }
        guard cluster.apply(delta) else { return false }
        guard !concernsAll else {
            applyAll(hasNewNodes: hasNewNodes)
            return true
        }
        replicas.rememberLoss()
        if hasQuotas || !delta.removedKeyspaces.isEmpty {
            gate.admission.adopt(cluster.directory, now: gate.meter.now)
        }
        var concerned = delta.tablets.compactMap(tablets.peek)
        if altered.isEmpty {
            gate.meter.add(new.keyspaces)
        } else {
            gate.meter.adopt(cluster.directory.keyspaces)
            // The directory may not list the new tablet of a split yet.
            concerned += tablets.all.filter { altered.contains($0.keyspace) }
        }
        let priority = leadership.priority
        for tablet in concerned {
            replicas.applyKeyspace(to: tablet)
            if tablet.perform(.setPriority(priority)) { tablets.touch(tablet) }
        }
        return true
    }

    private func applyAll(hasNewNodes: Bool) {
        replicas.rememberLoss()
        if hasNewNodes {
            tablets.restChecks.append(contentsOf: peers.adopt(cluster.directory.nodes))
            members.reportAllSoon()
        }
        applyKeyspaces()
    }

    /// Applies the settings of the keyspaces, and the leader priority, to all tablets.
    package func applyKeyspaces() {
        gate.meter.adopt(cluster.directory.keyspaces)
        gate.admission.adopt(cluster.directory, now: gate.meter.now)
        for tablet in tablets.all { replicas.applyKeyspace(to: tablet) }
        leadership.applyPriority()
    }

    /// Saves this node's copy, if that is due.
    package func save(now: Instant) {
        guard cluster.beginSaving(now: now) else { return }
        let copy = cluster.directory
        let folder = loop.dataDirectory
        let fileSystem = loop.fileSystem
        let keyring = loop.folderKeys?.logKeyring
        loop.start(
            .saveDirectory, lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try DirectoryFile.write(copy, in: folder, fileSystem: fileSystem, keyring: keyring)
            })
    }

    /// Notes the end of a write of the copy. If the write has failed, the node tries again later:
    /// the copy only helps the next start.
    package func saved(_ outcome: JobOutcome) {
        guard case .fileFailure(let error) = outcome else {
            return cluster.endSaving(hasFailed: false)
        }
        cluster.endSaving(hasFailed: true)
        loop.notice(.warning, .fileFailed, "the copy of the directory cannot be written: \(error)")
    }

    /// Returns the directory for a client: this node's copy, with the leaders as far as the node
    /// knows them.
    package func describe() -> Directory {
        var copy = cluster.directory
        copy.cluster = peers.identity.cluster
        copy.epoch = peers.identity.epoch
        copy.memberListDigest = peers.identity.memberListDigest
        copy.revokedNodes = gate.access.rules.revocations.filter(\.holder.isNode)
        copy.tablets.removeAll { $0.voters.isEmpty }
        for index in copy.tablets.indices {
            copy.tablets[index].leader = knownLeader(
                of: copy.tablets[index].id, recorded: copy.tablets[index].leader)
        }
        return copy
    }

    private func knownLeader(of tablet: TabletID, recorded: NodeID) -> NodeID {
        let leader = tablets.peek(tablet)?.leaderNode ?? NodeID(0)
        if leader != NodeID(0) { return leader }
        // This node does not lead the tablet, so a report that names this node is outdated.
        let last = replica.controller.reportedLeader(of: tablet) ?? recorded
        return last == loop.id ? NodeID(0) : last
    }
}
