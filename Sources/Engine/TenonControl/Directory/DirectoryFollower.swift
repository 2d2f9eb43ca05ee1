package import TenonCore
import TenonDataDirectory
package import TenonDirectory
package import TenonNodeLoop
import TenonNodeSettings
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
/// work for its records (Rule D4). Jobs decode and index the copies that are long.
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
    /// Whether a job decodes a fetched copy. The node then fetches no other copy.
    private var isDecoding = false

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
        case .read(let records, let version):
            self.scan = scan
            let finish: @Sendable () -> JobOutcome = {
                var state = records
                state.finish(at: version)
                return .directoryIndexed(state, IndexedDirectory(state.directory))
            }
            guard scan.pages > 1 else { return endScan(of: tablet.replica, scan.index, finish()) }
            loop.start(.indexDirectory(tablet.replica, scan.index), lane: .read, perform: finish)
        }
    }

    /// Takes the content of a replica of tablet 1 after the entry `index`, unless its scan is void.
    package func endScan(of scanned: ReplicaID, _ index: LogIndex, _ outcome: JobOutcome) {
        guard case .directoryIndexed(let state, let copy) = outcome, scan?.index == index,
            tablets.peek(.directory)?.replica == scanned
        else { return }
        scan = nil
        if isLong(replica.controller.state.directory) { loop.free(replica.controller.state) }
        replica.controller.read(state, through: index)
        followsWrites = true
        guard state.numbers != nil else { return }
        adopt(copy)
        adoptRules()
    }

    /// Adopts the change that the controller has read.
    private func adoptState(_ delta: DirectoryDelta) {
        guard replica.controller.state.numbers != nil else { return }
        if delta.version > cluster.directory.version, !adopt(delta) {
            adopt(replica.controller.state.indexedDirectory)
        }
        adoptRules()
    }

    private func adoptRules() {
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
        guard version > cluster.directory.version, !isDecoding,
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
        switch cluster.assembly.take(piece, from: node, now: now) {
        case .ignored: break
        case .more(let version, let offset):
            peers.tell(.wantDirectory(version, from: offset), to: node)
        case .whole(let bytes):
            let decode: @Sendable () -> JobOutcome = {
                .directoryDecoded(IndexedDirectory.decoding(bytes))
            }
            guard bytes.count > DirectoryPiece.bytesMax else {
                return decoded(decode(), from: node)
            }
            isDecoding = true
            loop.start(.decodeDirectory(from: node), lane: .read, perform: decode)
        }
    }

    /// Takes the decoded copy of another node.
    package func decoded(_ outcome: JobOutcome, from node: NodeID) {
        isDecoding = false
        guard case .directoryDecoded(let result) = outcome else { return }
        switch result {
        case .success(let copy):
            // A new node begins with the form for clients, which differs from the records.
            if copy.directory.cluster == .none || !cluster.hasLiveDirectory { adopt(copy) }
        case .failure(let error):
            loop.notice(
                .warning, .messageDropped,
                "node \(node) sent a directory that cannot be read: \(error)")
        }
    }

    /// Replaces this node's copy of the directory if `copy` is newer, and applies the changes.
    func adopt(_ copy: IndexedDirectory) {
        let hasNewNodes = copy.directory.nodes != cluster.directory.nodes
        let replaced = cluster.update(copy)
        if isLong(copy.directory) { loop.free(replaced ?? copy) }
        guard replaced != nil else { return }
        replicas.rememberLoss()
        if hasNewNodes { adoptNodes() }
        applyKeyspaces()
    }

    /// Whether the release of a copy is worth a job.
    private func isLong(_ directory: Directory) -> Bool {
        directory.tablets.count > loop.configuration.turnBounds.directoryRecords
    }

    /// Applies a delta to this node's copy, and to the parts of the node that the delta concerns.
    ///
    /// - Returns: false if the delta is not newer than the copy, or does not fit it.
    private func adopt(_ delta: DirectoryDelta) -> Bool {
        let new = delta.changed
        let hasNewNodes = new.nodes != cluster.directory.nodes
        let altersKeyspace = delta.keyspaces.contains { cluster.directory.keyspace($0) != nil }
        let concernsAll =
            hasNewNodes || altersKeyspace || new.logic != cluster.directory.logic
            || new.backups != cluster.directory.backups || new.repair != cluster.directory.repair
            || new.standby?.heldFrom != cluster.directory.standby?.heldFrom
        let hasQuotas = cluster.concerns(delta) { $0.quota != KeyspaceQuota() }
        guard cluster.apply(delta) else { return false }
        replicas.rememberLoss()
        if hasNewNodes { adoptNodes() }
        if hasQuotas || !delta.removedKeyspaces.isEmpty {
            gate.admission.follow(
                changed: new.tablets, removed: delta.removedTablets, in: cluster.directory,
                now: gate.meter.now)
        }
        if altersKeyspace {
            gate.meter.adopt(cluster.directory.keyspaces)
        } else {
            gate.meter.add(new.keyspaces)
        }
        guard !concernsAll else {
            leadership.renewReplicas()
            return true
        }
        let priority = leadership.priority
        for tablet in delta.tablets.compactMap(tablets.peek) {
            replicas.applyKeyspace(to: tablet)
            if tablet.perform(.setPriority(priority)) { tablets.touch(tablet) }
        }
        return true
    }

    private func adoptNodes() {
        tablets.restChecks.append(contentsOf: peers.adopt(cluster.directory.nodes))
        members.reportAllSoon()
    }

    /// Applies the settings of the keyspaces to the gate and to the replicas.
    package func applyKeyspaces() {
        gate.meter.adopt(cluster.directory.keyspaces)
        gate.admission.adopt(cluster.directory, now: gate.meter.now)
        leadership.renewReplicas()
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
