import TenonControl
package import TenonCore
import TenonDataDirectory
package import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonReplica
import TenonReplicaHost
package import TenonRequestGate
import TenonWaiting
package import TenonWire

/// The events that the server and the simulator report between two turns.
extension Node {
    // MARK: Clients

    /// Adds a client connection. Answers the client's hello with a welcome, or with a goodbye if
    /// this node refuses the client.
    package func clientOpened(
        _ connection: ConnectionID, hello: ClientHello, as credential: Credential, now: Instant
    ) {
        monitor.countConnection()
        gate.open(
            connection, hello: hello, as: credential, at: (formation.cluster, identity.epoch),
            now: now)
    }

    /// Removes a client connection that was closed.
    package func clientClosed(_ connection: ConnectionID) { gate.close(connection) }

    /// Handles a request of a client. An unreadable request ends the connection.
    package func received(
        _ frame: Frame, from connection: ConnectionID, signature: SignatureVerdict = .unchecked,
        now: Instant
    ) {
        guard let client = gate[connection], !client.isDismissed else { return }
        requests.received(frame, from: client, signature, now: now)
    }

    /// Notes that the server still holds `bytes` of answers, because the client's socket takes no
    /// more. The server reports this after the output of a turn, and again when the client has
    /// read.
    package func clientUnread(_ connection: ConnectionID, bytes: Int, now: Instant) {
        gate[connection]?.unread(bytes, now: now)
    }

    // MARK: Peers

    /// Returns the hello that this node sends to `receiver` on a new link.
    package func hello(to receiver: NodeID, stream: PeerStream) -> PeerHello {
        peers.hello(to: receiver, stream: stream)
    }

    /// Checks the identity of a peer. Returns the reason if this node refuses the peer.
    ///
    /// - Parameter isAnswer: whether this node has made the connection, to an address of the peer.
    package func heard(_ hello: PeerHello, isAnswer: Bool = false, now: Instant) -> String? {
        peers.heard(hello, isAnswer: isAnswer, now: now)
    }

    /// Whether the process with this nonce speaks for `node`. Otherwise, the caller closes the
    /// connection of this process instead of passing on its frames (Rule I2).
    package func isSpeaker(_ nonce: UInt64, of node: NodeID) -> Bool {
        peers.isSpeaker(nonce, of: node)
    }

    /// Handles a frame of an accepted peer. An unreadable frame closes the link.
    package func received(_ frame: Frame, from node: NodeID, _ stream: PeerStream, now: Instant) {
        peers.received(frame, from: node, stream, to: router, now: now)
    }

    /// Notes that a link from this node to a peer is up. The peer may have restarted, so it learns
    /// again what it must not miss.
    package func linkUp(_ node: NodeID, _ stream: PeerStream, now: Instant) {
        peers.linkUp(node, stream)
        switch stream {
        case .consensus:
            control.keys.tellOfEncryption(node)
            peers.tell(.haveDirectory(cluster.directory.version), to: node)
            gate.access.copy.announceSoon()
            host.holds.tellAll(to: node, now: now)
            host.comparisons.tellUndecided(to: node)
            host.snapshots.incoming.tellProgress(to: node)
            host.snapshots.catchUps.linkUp(node)
            peers.askAboutPeers()
        case .bulk: host.snapshots.outgoing.linkUp(node)
        }
        clock.askSoon()
        loop.schedule.wantRounds()
    }

    /// Notes that a link from this node was closed, or could not be opened.
    ///
    /// - Parameter isReset: whether the peer refused or closed the connection. Its process has
    ///   probably ended, so voters do not wait for their election timeouts (Rule C1).
    package func linkDown(
        _ node: NodeID, _ stream: PeerStream, problem: String, isReset: Bool, now: Instant
    ) {
        let hasEnded = peers.linkDown(node, stream, problem: problem, isReset: isReset)
        if stream == .bulk {
            host.snapshots.outgoing.linkDown(node)
            host.snapshots.incoming.linkDown(node)
        }
        if hasEnded, isFormed { host.elections.processEnded(on: node, now: now) }
    }

    /// Notes how many bytes for a peer the server still holds, because the socket has not taken
    /// them. The server reports this after each frame that it has taken, written or dropped.
    package func linkHolds(_ node: NodeID, _ stream: PeerStream, unwrittenBytes: Int) {
        if stream == .consensus { peers.linkHolds(node, unwrittenBytes: unwrittenBytes) }
    }

    // MARK: The log and jobs

    /// Takes the result of a write that the log thread has ended.
    package func logFinished(_ result: LogResult, now: Instant) {
        monitor.observe(result, now: now)
        let outcome = loop.log.finished(result, milliCores: loop.scarceMilliCores, now: now)
        host.space.noteLogDamage()
        switch outcome {
        case .written(let completions, let hasSpaceAgain):
            if hasSpaceAgain { loop.notice(.info, .logFreed, "the log has room again") }
            for completion in completions { recordsDurable(completion, now: now) }
        case .full(let isFirst):
            guard isFirst else { return }
            reached(.logWasFull)
            loop.notice(
                .error, .logFull,
                "the log is full: writes wait until its tablets have flushed and trimmed")
        case .failed(let failure): loop.effects.halt = "the log cannot be written: \(failure)"
        }
    }

    private func recordsDurable(_ completion: RecordBatch.Completion, now: Instant) {
        switch completion.event {
        case .persisted(let ticket):
            tablets.persisted(ticket, of: completion.tablet, now: now) {
                _ = peers.send($0, to: $1)
            }
        case .replicaRemoved: host.replicas.removeFolder(ofReplicaIn: completion.tablet)
        case .newTabletRecorded: host.splits.newTabletRecorded(of: completion.tablet)
        }
    }

    /// Takes the outcome of a background job that has ended.
    package func jobFinished(_ job: JobID, _ outcome: JobOutcome, now: Instant) {
        gate.meter.now = now
        loop.schedule.wantRounds()
        switch loop.finish(job) {
        case .tablet(let id, let replica, let job):
            guard let tablet = tablets.prepare(id), tablet.replica == replica else { return }
            if job == .directoryBlocks { control.directory.resumeScan(after: outcome) }
            if job == .mergeBlocks, case .blocks(let loaded) = outcome {
                host.merges.resumeSender(of: id, with: loaded)
            }
            visits.finished(job, outcome, of: tablet, now: now)
        case .measureDisk: host.space.diskMeasured(outcome)
        case .keys(let job): control.keys.finished(job, outcome, now: now)
        case .saveDirectory: control.directory.saved(outcome)
        case .decodeDirectory(let node): control.directory.decoded(outcome, from: node)
        case .indexDirectory(let replica, let index):
            control.directory.endScan(of: replica, index, outcome)
        case .freeMemory: break
        case .saveRules: control.rules.saved(outcome, now: now)
        case .openReplica(let record, let isRecorded):
            replicaOpened(record, isRecorded: isRecorded, outcome, now: now)
        case .saveIdentity(let identity):
            if case .fileFailure(let error) = outcome {
                loop.effects.halt = "the node's identity cannot be written: \(error)"
            } else {
                peers.identitySaved(identity, now: now)
            }
        case .snapshotSend(let key): host.snapshots.outgoing.jobFinished(key, outcome, now: now)
        case .snapshotReceive(let key): host.snapshots.incoming.jobFinished(key, outcome, now: now)
        case .archiveChange: host.snapshots.archive.changed(outcome)
        case .archiveRead(let node):
            host.snapshots.catchUps.jobFinished(for: node, outcome, now: now)
        case .slicesEnded(let folder, let id): host.folders.removeInBulkLane(folder, of: id)
        case .cleanUp: warn(ofFailureIn: outcome)
        case .deleteFolder(let folder, let id):
            if !warn(ofFailureIn: outcome) { host.snapshots.noteDeleted(folder, of: id) }
        }
    }

    /// Logs a warning if a job has failed to change files. Returns whether it has.
    @discardableResult
    private func warn(ofFailureIn outcome: JobOutcome) -> Bool {
        guard case .fileFailure(let error) = outcome else { return false }
        loop.notice(.warning, .fileFailed, "\(error)")
        return true
    }

    /// - Parameter isRecorded: whether a split has made the replica.
    private func replicaOpened(
        _ record: ReplicaRecord, isRecorded: Bool, _ outcome: JobOutcome, now: Instant
    ) {
        let isOpen = host.replicas.opened(
            record, isRecorded: isRecorded, outcome, priority: control.leadership.priority, now: now
        )
        guard isOpen, isRecorded, let early = host.splits.newTabletOpened(record.tablet) else {
            return
        }
        visits.step(early.message, from: early.sender, now: now)
    }

    // MARK: Stopping

    /// Hands over this node's leaderships, so that the cluster need not wait for elections. This is
    /// the first step of a graceful stop. A later call asks again for the tablets that no other
    /// node has taken.
    package func prepareToStop(now: Instant) {
        loop.isStopping = true
        control.leadership.handOverAll(now: now)
    }

    /// Saves that the folder is outdated, or that a recovery has continued without this node. The
    /// caller calls this method after the node has halted and its jobs have ended. Blocks the
    /// thread.
    package func recordFence() throws(FileError) { try peers.recordFence() }
}
