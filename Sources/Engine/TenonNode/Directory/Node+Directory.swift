package import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
package import TenonWire

/// The copy of the directory on every node.
///
/// A node with a replica of tablet 1 reads the directory from this replica. Every node also fetches
/// newer copies from other nodes:
///
///     tablet 1 ── readDirectory ──▶ controller.state ──┐
///                                                      ├── adopt ──▶ cluster.directory ──▶ tablets
///     other nodes ── DirectoryPiece ──▶ assembly ──────┘
extension Node {
    /// This node's replica of tablet 1, while that replica leads and serves; otherwise nil.
    var ledDirectory: Tablet? {
        guard let tablet = tablets.peek(.directory), tablet.servesAsLeader else { return nil }
        return tablet
    }

    /// Reads new content of tablet 1, and saves the node's copy. If this node leads tablet 1, also
    /// runs the controller.
    func runDirectoryRound(now: Instant) {
        let tablet = tablets.peek(.directory)
        // A witness stores no data, so its node only fetches copies.
        if let tablet, cluster.scan != nil || !isDirectoryRead(tablet), !tablet.isWitness {
            readDirectory(tablet)
        }
        if tablet?.raft.role == .leader, let tablet = ledDirectory {
            controller.lead(in: tablet.raft.term)
            cluster.leader = id
            runController(on: tablet, now: now)
        } else if cluster.leader == id {
            cluster.leader = NodeID(0)
            controller.forget()
        }
        saveDirectory(now: now)
    }

    // MARK: Reading tablet 1

    /// Whether the controller has read all writes that are applied to tablet 1 here.
    func isDirectoryRead(_ tablet: Tablet) -> Bool {
        controller.stateIndex >= tablet.applying.lastWrite
    }

    /// Reads tablet 1 again after a write, a page in each turn.
    private func readDirectory(_ tablet: Tablet) {
        guard tablet.problem == nil, !tablet.applying.isPaused else { return }
        var scan = cluster.scan.take() ?? DirectoryScan(at: tablet.machine.appliedIndex)
        switch scan.step(tablet.machine) {
        case .waiting: cluster.scan = scan
        case .needs(let read):
            cluster.scan = scan
            start(
                .tablet(tablet.id, tablet.replica, .directoryBlocks), lane: .read,
                perform: BackgroundJob.loading(read))
        case .more:
            cluster.scan = scan
            wantTurn()
        case .stale: break
        case .malformed(let error):
            notice(.error, .fileDamaged, "the directory cannot be read: \(error)")
        case .done(let state): take(state, readAfter: scan.index)
        }
    }

    private func take(_ state: DirectoryState, readAfter index: LogIndex) {
        controller.read(state, through: index)
        guard controller.state.numbers != nil else { return }
        adopt(controller.state.directory)
        // A replica that still applies its log can have rules from before a revocation.
        if knowsAccessRules || isPlanted(.lostRulesGuessed) { adopt(controller.state.rules) }
    }

    func resumeDirectoryScan(with loaded: LoadedBlocks) {
        cluster.scan?.add(loaded)
        wantTurn()
    }

    // MARK: Copies

    /// Asks `node` for its copy of the directory, which has this version, if this node's copy is
    /// older.
    func fetchDirectory(_ version: Timestamp, from node: NodeID, now: Instant) {
        awaitDirectory(version, now: now)
        guard version > cluster.directory.version,
            cluster.assembly.isWanted(version, from: node, now: now)
        else { return }
        tell(.wantDirectory(cluster.directory.version, from: 0), to: node)
    }

    func take(_ piece: DirectoryPiece, from node: NodeID, now: Instant) {
        do throws(DecodingError) {
            switch try cluster.assembly.take(piece, from: node, now: now) {
            case .ignored: break
            case .more(let version, let offset):
                tell(.wantDirectory(version, from: offset), to: node)
            case .whole(let directory): adopt(directory)
            }
        } catch {
            notice(
                .warning, .messageDropped,
                "node \(node) sent a directory that cannot be read: \(error)")
        }
    }

    /// Replaces this node's copy of the directory if `copy` is newer, and applies the changes.
    func adopt(_ copy: Directory) {
        let before = cluster.directory
        guard cluster.update(copy) else { return }
        rememberLoss()
        if copy.nodes != before.nodes {
            adoptNodes(copy.nodes)
            members.nextReport = .zero
        }
        // Most changes concern only the record of a tablet, and no setting of the other tablets.
        let keepsSettings =
            copy.nodes == before.nodes && copy.keyspaces == before.keyspaces
            && copy.logic == before.logic && copy.backups == before.backups && cluster.homes.isEmpty
        guard keepsSettings else { return applyKeyspaces() }
        admission.adopt(copy, now: monitor.requests.now)
        applyLeaderPriority()
    }

    /// Notes in the log which replicas this node may have forgotten (Rule I3).
    func rememberLoss() {
        let lastTablet = cluster.directory.tablets.map(\.id).max() ?? .directory
        guard let note = replicas.rememberLoss(through: lastTablet) else { return }
        log.append([.metadata(key: LossNote.key, value: note.encoded())])
    }

    private func adoptNodes(_ all: [Directory.Node]) {
        let nodes = identity.withoutLost(all)
        guard nodes.contains(where: { $0.id == id }) else { return endAsRemoved() }
        for link in peers.links where !nodes.contains(where: { $0.id == link.node }) {
            // The removed node is told at once, because this cluster will not answer that node any
            // more.
            if let frame = peers.lastFrame(
                .cluster(.removedNode(cluster.directory.version)), to: link.node,
                logPosition: log.promisedPosition)
            {
                effects.peerOutput.append((link.node, .consensus, frame))
            }
            effects.peersToClose.append((link.node, "it was removed from the cluster"))
        }
        registry.setMembers(nodes.map(\.id))
        let others = nodes.filter { $0.id != id }
        peers.setOthers(others.map(\.id))
        inquiries.setOthers(others.map(\.id))
        for id in heartbeats.setOthers(others.map(\.id)) { rests.append(id) }
        cluster.addresses.setNodes(nodes)
        effects.peersWanted = cluster.addresses.wanted
    }

    func endAsRemoved() {
        effects.halt =
            "this node was removed from the cluster, or a recovery has lost its join: keep its "
            + "folder until all tablets serve; to come back it joins as a new node, with an "
            + "empty folder"
        effects.isHaltFinal = true
    }

    /// The election priority of this node's replicas.
    ///
    /// Replicas of a drained or sick node stand for election late, because the directory would soon
    /// move their leadership away. If the node's clock is wrong, they stand last (Rule S2).
    var leaderPriority: LeaderPriority {
        if clock.agreed.state.isOwnClockWrong { return .last }
        let isServing = cluster.directory.node(id).map { $0.state == .serving } ?? true
        guard isServing, sickness == nil else { return .drained }
        return cluster.directory.repair.troubles(of: id).contains(.crashLoop) ? .remote : .first
    }

    /// Applies the current ``leaderPriority`` to all tablets. If a tablet has another voter in a
    /// more preferred city, its priority is lower.
    func applyLeaderPriority() {
        let own = leaderPriority
        for tablet in tablets.all { apply(own, to: tablet) }
    }

    func apply(_ own: LeaderPriority, to tablet: Tablet) {
        let priority = own == .first && tablet.settings.isRemote ? .remote : own
        guard tablet.raft.priority != priority else { return }
        tablet.raft.priority = priority
        tablets.touch(tablet)
    }

    /// Applies the settings of the keyspaces, and the leader priority, to all tablets.
    func applyKeyspaces() {
        monitor.requests.adopt(cluster.directory.keyspaces)
        admission.adopt(cluster.directory, now: monitor.requests.now)
        for tablet in tablets.all { applyKeyspace(to: tablet) }
        applyLeaderPriority()
    }

    /// Applies the settings of a tablet's keyspace to the tablet, from this node's copy of the
    /// directory.
    ///
    /// - Complexity: O(keyspaces + log nodes).
    func applyKeyspace(to tablet: Tablet) {
        tablet.settings.isRemote = cluster.homes.isRemote(id, tablet.id)
        let logic = isPlanted(.newestLogicAtOnce) ? .newest : logicInForce
        if tablet.proposalLogic < .aging, logic >= .aging {
            tablet.expiry.lastOlderEntry = tablet.raft.lastPosition
        }
        // A new logic version can start the review of the tablet's expiries.
        if exchange(&tablet.settings.logicVersion, with: logic) != logic,
            tablet.machine.expiries.needsReview
        {
            tablets.touch(tablet)
            wantTurn()
        }
        let keyspaceID = tablet.record.keyspace
        tablet.raft.dataSites = cluster.sites.sites(of: keyspaceID)
        guard keyspaceID != .directory else {
            tablet.history.retention = configuration.retention
            return
        }
        let keyspace = cluster.directory.keyspace(keyspaceID)
        tablet.history.retention = keyspace.map {
            $0.retention > .zero ? $0.retention : configuration.retention
        }
        tablet.history.backups = keyspaceID.isSystem ? [] : cluster.directory.backups
        tablet.raft.usesLeases = keyspace?.policy.reads == .lease
        tablet.settings.splitAboveBytes = keyspace?.splitAboveBytes ?? 0
        tablet.settings.splitsByLoad =
            keyspace?.allowsLoadSplits == true || isPlanted(.loadSplitsUnasked)
        tablet.settings.gate = keyspaceID.isSystem ? .open : KeyspaceGate(keyspace?.state)
    }

    private func saveDirectory(now: Instant) {
        guard cluster.beginSaving(now: now) else { return }
        let (copy, folder, fileSystem) = (cluster.directory, dataFolder, opening.fileSystem)
        let keyring = opening.folderKeys?.logKeyring
        start(
            .saveDirectory, lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try DirectoryFile.write(copy, in: folder, fileSystem: fileSystem, keyring: keyring)
            })
    }

    /// Notes the end of a write of the copy. If the write has failed, the node tries again later:
    /// the copy only helps the next start.
    func directorySaved(_ outcome: JobOutcome) {
        guard case .fileFailure(let error) = outcome else {
            return cluster.endSaving(hasFailed: false)
        }
        cluster.endSaving(hasFailed: true)
        notice(.warning, .fileFailed, "the copy of the directory cannot be written: \(error)")
    }

    /// Returns the directory for a client: this node's copy, with the leaders as far as the node
    /// knows them.
    package func describe() -> Directory {
        var copy = cluster.directory
        copy.cluster = identity.cluster
        copy.epoch = identity.epoch
        copy.memberListDigest = identity.memberListDigest
        copy.revokedNodes = accessRules.revocations.filter(\.holder.isNode)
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
        let last = controller.reportedLeader(of: tablet) ?? recorded
        return last == id ? NodeID(0) : last
    }
}

/// A node's part in the last step of an upgrade (Rule U1):
///
///     1. tablet 1 commits the required logic version V
///     2. each node saves V in its data folder, and tells the directory's leader
///     3. after all members have done so, tablet 1 commits V as the version in force
///
/// So an old program never meets an entry, a file or a message of version V.
extension Node {
    /// The logic version of the entries that this node proposes, and of the requests that it takes.
    var logicInForce: LogicVersion { cluster.directory.logic.inForce }

    /// Returns a refusal for a request that needs a logic version; nil if the version is in force.
    func refusal(needing version: LogicVersion) -> Refusal? {
        guard version > logicInForce else { return nil }
        // If the folder has the version already, this node may only lack the newest directory.
        return Refusal(
            version <= identity.logicVersion ? .unavailable : .invalid,
            "the request needs logic version \(version): see `tenon upgrade status`",
            retryAfterMilliseconds: 100)
    }

    /// Returns the newest logic version that a member knows; nil if the member does not answer.
    func program(of node: NodeID) -> LogicVersion? {
        guard node != id else { return configuration.logicVersions.upperBound }
        return isAnswering(node) ? registry.program(of: node) : nil
    }

    /// Saves the required version in the data folder, or reports that it is saved. Runs after each
    /// announcement of the directory's leader, so a lost report is repeated.
    func followLogic() {
        let logic = cluster.directory.logic
        guard logic.required > identity.logicVersion else {
            if identity.logicVersion > logic.inForce, cluster.directory.version > .zero {
                tell(.logicSaved(identity.logicVersion), to: cluster.leader)
            }
            return
        }
        guard configuration.logicVersions.contains(logic.required) else {
            effects.halt =
                "the cluster needs \(logic.required.remedy(for: configuration.logicVersions))"
            effects.isHaltFinal = true
            return
        }
        guard !jobs.isSavingIdentity else { return }
        var changed = identity
        changed.logicVersion = logic.required
        save(changed)
    }
}

extension LogicVersion {
    /// Returns the end of an error message, for a program whose `known` versions lack this one.
    package func remedy(for known: ClosedRange<LogicVersion>) -> String {
        self > known.upperBound
            ? "logic version \(self), and tenon \(Release.version) knows only \(known.upperBound): "
                + "install a newer release, because a finished upgrade cannot be undone"
            : "logic version \(self), which is too old for tenon \(Release.version): install an "
                + "earlier release first, and run `tenon upgrade finish`"
    }
}
