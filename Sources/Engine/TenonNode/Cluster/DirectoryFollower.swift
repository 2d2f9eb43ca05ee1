import TenonCore
import TenonDirectory
import TenonWire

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
final class DirectoryFollower: NodeComponent {
    /// The scan of tablet 1 that is under way on this node.
    private var scan: DirectoryScan?
    /// Whether the controller's state lacks only the writes that the replica has collected.
    private var followsWrites = false

    /// This node's replica of tablet 1, while that replica leads and serves; otherwise nil.
    var led: Tablet? {
        guard let tablet = tablets.peek(.directory), tablet.servesAsLeader else { return nil }
        return tablet
    }

    /// Reads new content of tablet 1, and saves the node's copy. If this node leads tablet 1, also
    /// runs the controller.
    func runRound(now: Instant) {
        let tablet = tablets.peek(.directory)
        // A witness stores no data, so its node only fetches copies.
        if let tablet, scan != nil || !isRead(tablet), !tablet.isWitness {
            readDirectory(tablet)
        }
        if tablet?.isLeader == true, let tablet = led {
            owner.control.controller.lead(in: tablet.term)
            cluster.leader = id
            owner.control.run(on: tablet, now: now)
        } else if cluster.leader == id {
            cluster.leader = NodeID(0)
            owner.control.controller.forget()
        }
        saveDirectory(now: now)
    }

    // MARK: Reading tablet 1

    /// Whether the controller has read all writes that are applied to tablet 1 here.
    func isRead(_ tablet: Tablet) -> Bool {
        owner.control.controller.stateIndex >= tablet.lastWrite
    }

    /// Reads the new writes of tablet 1. If these are unknown, scans it, a page in each turn.
    private func readDirectory(_ tablet: Tablet) {
        guard tablet.problem == nil, !tablet.isInstallingSnapshot else { return }
        if scan == nil {
            if let writes = tablet.takeDirectoryWrites(), followsWrites,
                let delta = owner.control.controller.read(writes, through: tablet.appliedIndex)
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
            wantTurn()
        case .stale: break
        case .malformed(let error):
            notice(.error, .fileDamaged, "the directory cannot be read: \(error)")
        case .done(let state):
            owner.control.controller.read(state, through: scan.index)
            followsWrites = true
            adoptState(nil)
        }
    }

    /// Adopts the state that the controller has read, by `delta` if that fits this node's copy.
    private func adoptState(_ delta: DirectoryDelta?) {
        guard owner.control.controller.state.numbers != nil else { return }
        if delta.map(adopt) != true { adopt(owner.control.controller.state.directory) }
        // A replica that still applies its log can have rules from before a revocation.
        if access.copy.isKnown || isPlanted(.lostRulesGuessed) {
            owner.rules.adopt(owner.control.controller.state.rules)
        }
    }

    /// Continues or ends the scan of tablet 1, after a job has tried to load its blocks.
    func resumeScan(after outcome: JobOutcome) {
        guard case .blocks(let loaded) = outcome else { return scan = nil }
        scan?.add(loaded)
        wantTurn()
    }

    /// Ends the scan of tablet 1, whose replica is removed.
    func endScan() { scan = nil }

    // MARK: Copies

    /// Follows the regular message of the directory's leader.
    func announced(_ version: Timestamp, by node: NodeID, now: Instant) {
        if cluster.leader != node { owner.control.controller.forgetMeasures() }
        cluster.leader = node
        fetch(version, from: node, now: now)
        peers.followLogic()
    }

    /// Asks `node` for its copy of the directory, which has this version, if this node's copy is
    /// older.
    func fetch(_ version: Timestamp, from node: NodeID, now: Instant) {
        owner.monitor.awaitDirectory(version, now: now)
        guard version > cluster.directory.version,
            cluster.assembly.isWanted(version, from: node, now: now)
        else { return }
        let own = cluster.directory.version
        let hasDeltas = logicInForce >= .judging
        peers.tell(
            hasDeltas ? .wantDirectoryChanges(after: own) : .wantDirectory(own, from: 0), to: node)
    }

    /// Applies the changes that a node has sent. If they do not fit, asks for its whole copy.
    func take(_ delta: DirectoryDelta, from node: NodeID, now: Instant) {
        guard cluster.assembly.takeAnswer(of: node), !adopt(delta),
            delta.version > cluster.directory.version,
            cluster.assembly.isWanted(delta.version, from: node, now: now)
        else { return }
        peers.tell(.wantDirectory(cluster.directory.version, from: 0), to: node)
    }

    /// Adds a piece of a newer copy, and asks for the next one.
    func take(_ piece: DirectoryPiece, from node: NodeID, now: Instant) {
        do throws(DecodingError) {
            switch try cluster.assembly.take(piece, from: node, now: now) {
            case .ignored: break
            case .more(let version, let offset):
                peers.tell(.wantDirectory(version, from: offset), to: node)
            case .whole(let directory):
                // A new node begins with the form for clients, which differs from the records.
                if directory.cluster == .none || logicInForce < .judging { adopt(directory) }
            }
        } catch {
            notice(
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
        owner.replicas.rememberLoss()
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
        let priority = owner.leadership.priority
        for tablet in concerned {
            applyKeyspace(to: tablet)
            if tablet.follow(priority) { tablets.touch(tablet) }
        }
        return true
    }

    private func applyAll(hasNewNodes: Bool) {
        owner.replicas.rememberLoss()
        if hasNewNodes {
            tablets.restChecks.append(contentsOf: peers.adopt(cluster.directory.nodes))
            owner.members.reportAllSoon()
        }
        applyKeyspaces()
    }

    /// Applies the settings of the keyspaces, and the leader priority, to all tablets.
    func applyKeyspaces() {
        gate.meter.adopt(cluster.directory.keyspaces)
        gate.admission.adopt(cluster.directory, now: gate.meter.now)
        for tablet in tablets.all { applyKeyspace(to: tablet) }
        owner.leadership.applyPriority()
    }

    /// Applies the settings of a tablet's keyspace to the tablet.
    func applyKeyspace(to tablet: Tablet) {
        guard tablet.follow(cluster, on: id) else { return }
        tablets.touch(tablet)
        wantTurn()
    }

    private func saveDirectory(now: Instant) {
        guard cluster.beginSaving(now: now) else { return }
        let (copy, folder, fileSystem) = (cluster.directory, loop.dataFolder, loop.fileSystem)
        let keyring = loop.folderKeys?.logKeyring
        loop.start(
            .saveDirectory, lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try DirectoryFile.write(copy, in: folder, fileSystem: fileSystem, keyring: keyring)
            })
    }

    /// Notes the end of a write of the copy. If the write has failed, the node tries again later:
    /// the copy only helps the next start.
    func saved(_ outcome: JobOutcome) {
        guard case .fileFailure(let error) = outcome else {
            return cluster.endSaving(hasFailed: false)
        }
        cluster.endSaving(hasFailed: true)
        notice(.warning, .fileFailed, "the copy of the directory cannot be written: \(error)")
    }

    /// Returns the directory for a client: this node's copy, with the leaders as far as the node
    /// knows them.
    func describe() -> Directory {
        var copy = cluster.directory
        copy.cluster = peers.identity.cluster
        copy.epoch = peers.identity.epoch
        copy.memberListDigest = peers.identity.memberListDigest
        copy.revokedNodes = access.rules.revocations.filter(\.holder.isNode)
        copy.tablets.removeAll { $0.voters.isEmpty }
        for place in copy.tablets.indices {
            copy.tablets[place].leader = knownLeader(
                of: copy.tablets[place].id, recorded: copy.tablets[place].leader)
        }
        return copy
    }

    private func knownLeader(of tablet: TabletID, recorded: NodeID) -> NodeID {
        let leader = tablets.peek(tablet)?.leaderNode ?? NodeID(0)
        if leader != NodeID(0) { return leader }
        // This node does not lead the tablet, so a report that names this node is outdated.
        let last = owner.control.controller.reportedLeader(of: tablet) ?? recorded
        return last == id ? NodeID(0) : last
    }
}
