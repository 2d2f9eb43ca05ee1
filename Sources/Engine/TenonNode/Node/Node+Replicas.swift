import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// Replicas that are created and removed while the node runs.
extension Node {
    /// Divides the log space for absent followers, and the scrubber's rate, equally among all
    /// tablets.
    func shareTabletBudgets() {
        let part = configuration.retainedLogBytes / max(1, tablets.count)
        let scrubbed = configuration.scrubBytesPerSecond / max(1, tablets.count)
        let watched = configuration.writeMemoryBytesMax / 4 / max(1, tablets.count)
        for tablet in tablets.all {
            tablet.trimmer.retainedBytes = part
            tablet.scrub.bytesPerSecond = scrubbed
            tablet.reads.watches.recentBytesMax = min(
                WatchWork.tabletBytesMax, watched)
        }
    }

    // MARK: Creating

    /// Creates a replica at the request of the tablet's leader, the directory's leader, or this
    /// node after a split. If this node has a replica with a lower number, that replica is removed
    /// first (Rule I3).
    ///
    /// - Parameter configuration: the number of a committed configuration that lists the new
    ///   replica, and no other replica on this node; 0 if there is none yet. An existing replica
    ///   that knows a newer configuration stays.
    func create(_ record: ReplicaRecord, provedBy configuration: Generation, now: Instant) {
        guard isFormed, !stopping.isUnderWay else { return }
        if replicas.isUsedUp(record) {
            reached(.replicaRefusedByTombstone)
            // The directory must choose another number. Otherwise, it would wait forever for this
            // replica.
            return tell(.replicaRemoved(record.tablet, record.replica), to: cluster.leader)
        }
        // A late order must not bring a copy to a node that is about to end (Rule R5).
        if isLeaving, !record.membership.isVoter(record.replica) { return }
        if let tablet = scheduleTablet(record.tablet) {
            guard tablet.replica < record.replica else { return }
            remove(record.tablet, tablet.replica, provedBy: configuration, now: now)
            if self.scheduleTablet(record.tablet) != nil { return }
        }
        if configuration > .none, replicas.isBlocked(record) {
            // A damaged replica never asks whether it is still a member. Its number may be lost,
            // and can even equal the new number. So the tombstone also forbids the new number, and
            // the directory chooses another number (Rule I3).
            return remove(record.tablet, record.replica, provedBy: configuration, now: now)
        }
        awaitIfCatchingUp(record, now: now)
        // The replica of the parent tablet creates the new tablet itself when it applies the split.
        if let parent = scheduleTablet(record.parent), parent.problem == nil,
            parent.machine.appliedIndex < record.birth.index
        {
            return reached(.newTabletLeftToParent)
        }
        guard replicas.damaged[record.tablet] == nil, !isNewTabletUnderWay(record.tablet),
            !replicas.isOpening(record.parent), !replicas.isOpening(record.tablet),
            !replicas.isRemoving(record.tablet), !jobs.isDeleting(folder(of: record))
        else { return }
        // The checks above come first: after a split, the voter may be on its way, not forgotten.
        replicas.closeIfForgotten(record)
        guard replicas.mayCreate(record), prepareKey(of: record.keyspace) else { return }
        open(record)
    }

    /// Opens the store and the state machine of a new replica in a background job.
    func open(_ record: ReplicaRecord, isRecorded: Bool = false) {
        replicas.beginOpening(record)
        let opening = self.opening
        start(.openReplica(record, isRecorded: isRecorded), lane: .urgent) {
            do {
                return .replicaOpened(try opening.openNew(record))
            } catch let error as StoreError {
                return .storeFailure(error)
            } catch {
                return .storeFailure(.damaged(file: record.folderName, reason: "\(error)"))
            }
        }
    }

    func replicaOpened(
        _ record: ReplicaRecord, isRecorded: Bool, _ outcome: JobOutcome, now: Instant
    ) {
        replicas.endOpening(record.tablet)
        guard case .replicaOpened(let opened) = outcome else {
            monitor.awaited.forget(record.tablet)
            return notice(
                .warning, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(outcome)")
        }
        if replicas.isUsedUp(record) { return }
        if let loss = opened.loss {
            notice(
                .error, .storeDamaged, tablet: record.tablet,
                "tablet \(record.tablet): its new replica is damaged and begins anew: \(loss)")
        }
        opened.store.use(opening.cache)
        updateKeys(of: opened.store, in: record.keyspace)
        if isPlanted(.splitForgetsSessions), record.birth > .zero { opened.machine.loseSessions() }
        do throws(RestoreError) {
            let tablet = try opening.tablet(
                record, nil, opened, hasPromisedNothing: isRecorded, seed: generator.next(),
                now: now)
            // Scans of the parent tablet continue in the new tablet, and need its history.
            if let parent = tablets.peek(record.parent) {
                tablet.history.holds = parent.history.holds
            }
            tablets.insert(tablet)
            applyKeyspace(to: tablet)
            apply(leaderPriority, to: tablet)
        } catch {
            monitor.awaited.forget(record.tablet)
            return notice(
                .error, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(error)")
        }
        reached(.replicaCreated)
        awaitIfCatchingUp(record, now: now)
        log.append([
            .metadata(
                key: ReplicaRecord.metadataKey(of: record.tablet), value: record.encoded())
        ])
        shareTabletBudgets()
        notice(
            .info, .replicaCreated, tablet: record.tablet,
            "tablet \(record.tablet): replica \(record.replica) is made here")
        if isRecorded { newTabletOpened(record.tablet, now: now) }
        wantTurn()
    }

    // MARK: Removing

    /// Removes a replica that is no longer a member, and leaves a tombstone. When the tombstone is
    /// durable, the replica's folder is deleted.
    ///
    /// - Parameter configuration: the number of a committed configuration without the replica. A
    ///   replica that knows a newer configuration stays (Rule C4).
    func remove(
        _ id: TabletID, _ replica: ReplicaID, provedBy configuration: Generation, now: Instant
    ) {
        if let living = scheduleTablet(id) {
            // A delayed message about an earlier replica says nothing about the current replica.
            if living.replica > replica { return }
            // The sender does not know the replica's newest configuration, which may make the
            // replica a voter.
            let isProved = living.raft.membership.number <= configuration
            guard isProved || isPlanted(.removalUnproved) else {
                return reached(.removalRefused)
            }
        }
        let wasDamaged = replicas.damaged[id] != nil
        guard replicas.forbid(through: replica, of: id) else { return }
        let living = scheduleTablet(id)
        if let tablet = living {
            // The replica here may have a lower number than `replica`. It is removed as well,
            // because the tombstone forbids all lower numbers.
            let gone = Refusal(.staleDescriptor, "tablet \(id) is not on this node any more")
            take(tablet.takeRequestOutput(), of: tablet)
            with(tablet) { tablet.refuseAll(gone, into: &$0) }
            forgetIdleState(of: tablet)
            tablets.remove(id)
            retire(tablet)
            allowance.noteUncommitted(0, before: tablet.logShare.uncommittedBytes)
            allowance.memory.note(0, before: tablet.logShare.memoryBytes)
            snapshots.incoming.removeAll { $0.key.tablet == id }
            snapshots.abandonOutgoing(of: id)
            if case .making(let committed, let folder) = tablet.split.newReplica {
                removeFolder(folder, of: committed.split.newTablet)
            }
            shareTabletBudgets()
            notice(
                .info, .replicaRemoved, tablet: id,
                "tablet \(id): replica \(tablet.replica) is removed from here")
        }
        reached(.replicaRemoved)
        digests.forget(id)
        if id == .directory { cluster.scan = nil }
        replicas.beginRemoving(living?.replica ?? replica, of: id)
        log.append(
            [
                .metadata(key: ReplicaRecord.metadataKey(of: id), value: Bytes()),
                .remove(tablet: id, replica: replica),
            ], completing: [(id, .replicaRemoved)])
        if wasDamaged {
            // The log may have lost notes about the removed replica. Without new values, the next
            // start would apply this loss to a later replica of the tablet.
            log.append([
                .metadata(key: RepairNote.key(of: id), value: Bytes()),
                .metadata(key: DivergenceNote.key(of: id), value: Bytes()),
            ])
        }
        wantTurn()
    }

    /// Deletes the folder of a removed replica, because the tombstone is durable. Also deletes its
    /// damaged store, if the store was set aside.
    func removeFolder(ofReplicaIn id: TabletID) {
        let replica = replicas.takeRemoved(id)
        let folder = "\(opening.tabletsDirectory)/\(ReplicaRecord.folderName(id, replica))"
        removeFolder(folder, of: id)
        removeDamagedStore(beside: folder, of: id)
    }

    private func folder(of record: ReplicaRecord) -> String {
        "\(opening.tabletsDirectory)/\(record.folderName)"
    }

    /// Deletes a folder that is no longer in use. An earlier store job may still write to the
    /// folder, in the urgent lane or in the bulk lane. So the deletion passes through both lanes.
    func removeFolder(_ path: String, of tablet: TabletID) {
        start(.slicesEnded(folder: path, of: tablet), lane: .urgent) { .done }
    }

    func removeFolderInBulkLane(_ path: String, of tablet: TabletID) {
        let fileSystem = opening.fileSystem
        start(
            .deleteFolder(path, of: tablet), lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try fileSystem.removeTree(path)
            })
    }
}

extension SnapshotTransfers {
    /// Ends all transfers in which this node sends a snapshot of the tablet.
    mutating func abandonOutgoing(of tablet: TabletID) {
        for place in outgoing.indices where outgoing[place].key.tablet == tablet {
            outgoing[place].end()
        }
    }
}

/// Removal of replicas that are no longer members of their tablet.
///
/// A removal message carries the number of a committed configuration that does not list the
/// replica. If the replica's own log has a newer configuration, the replica stays (Rule C4).
///
/// So no message removes a current voter. In short (Docs/Design/Membership.md has the full
/// argument):
///
/// 1. The numbers of replicas and configurations only rise.
/// 2. A learner becomes a voter only when the configuration in force is durable in its log. This
///    configuration already lists the replica.
/// 3. A committed configuration without a current voter is from before its membership. So the
///    number of that configuration is too low, and the replica stays.
extension Node {
    // MARK: Asking

    /// Asks the directory whether the replica is still a member, if the replica has not heard a
    /// leader for ``MemberWork/patience``.
    func askWhetherMember(_ tablet: Tablet, now: Instant) {
        // A new group that waits for its first election has no reason to doubt its members.
        let isNew = tablet.awaitsElection && tablet.raft.term == .zero
        guard tablet.raft.leader == nil, !isNew else {
            return tablet.contacts.nextQuestion = nil
        }
        guard let due = tablet.contacts.nextQuestion else {
            return tablet.contacts.nextQuestion = now + MemberWork.patience
        }
        guard now >= due else { return }
        tablet.contacts.nextQuestion = now + MemberWork.patience
        if !tablet.raft.isWhole, logicInForce >= .combining, !isPlanted(.removalTrustsRecords) {
            // The lost entries can hold any configuration, so the directory's record proves
            // nothing. Only the tablet's leader answers this number (Rule R5).
            for node in cluster.directory.nodes {
                tell(.askMembership(tablet.id, tablet.replica, newest: .last), to: node.id)
            }
            return
        }
        let membership = tablet.raft.membership
        let question = ClusterMessage.askMembership(
            tablet.id, tablet.replica, newest: membership.number)
        if cluster.leader != NodeID(0) {
            tell(question, to: cluster.leader)
        } else {
            // The directory's leader is unknown, so the replica soon tries again.
            tablet.contacts.nextQuestion = now + MemberWork.pause
        }
        // The replica's newest configuration may never have been committed. The directory does not
        // know such a configuration, so the replica also asks the members.
        guard tablet.raft.commit < tablet.raft.membershipIndex else { return }
        for member in membership.members where member.node != id { tell(question, to: member.node) }
    }

    // MARK: Answering

    /// Tells a replica that it was removed, if this node can prove the removal. A member gets no
    /// answer. The leader of the directory answers from the directory's records. The leader of the
    /// tablet answers from its own configuration.
    func answerMembership(
        of replica: ReplicaID, in id: TabletID, newest: Generation, on node: NodeID, now: Instant
    ) {
        if let tablet = scheduleTablet(id) {
            answerAsLeader(tablet, Member(replica: replica, node: node), newest, now: now)
        }
        guard let directory = ledDirectory, isDirectoryRead(directory),
            let absent = controller.configurationNumber(without: replica, in: id),
            absent >= newest || isPlanted(.removalUnproved)
        else { return }
        tell(.removeReplica(id, replica, provedBy: absent), to: node)
    }

    private func answerAsLeader(
        _ tablet: Tablet, _ member: Member, _ newest: Generation, now: Instant
    ) {
        guard let absent = configurationNumber(without: member, in: tablet),
            tablet.split.proposed == nil
        else { return }
        if absent >= newest || newest == .last {
            return tellRemoved(tablet.id, member, provedBy: absent)
        }
        // The replica knows a configuration that was never committed, and waits for a newer number.
        // So the leader proposes the same members again, under the next number.
        do throws(MembershipChangeError) {
            try tablet.raft.restateMembers(now: now)
            reached(.membersRestated)
            wantTurn()
        } catch {
            reached(.memberChangeDeferred)
        }
    }

    /// Handles a message from a replica that the tablet's configuration does not list. If this node
    /// leads the tablet, and the message asks for a vote, tells the replica that it was removed.
    ///
    /// - Returns: whether to ignore the message.
    func handleNonMember(_ message: RaftMessage, of tablet: Tablet, from node: NodeID) -> Bool {
        switch message.body {
        case .preVoteRequest, .voteRequest: break
        default: return false
        }
        let stranger = Member(replica: message.from, node: node)
        guard let absent = configurationNumber(without: stranger, in: tablet) else { return false }
        reached(.strangerReplicaAsked)
        tellRemoved(tablet.id, stranger, provedBy: absent)
        return true
    }

    /// Returns the number of the tablet's configuration, if this configuration proves that `member`
    /// was removed. Returns nil in these cases:
    ///
    /// - This node does not lead the tablet, or has not committed an entry of its own term. Only
    ///   after that entry does a leader know all earlier decisions.
    /// - The configuration is not committed, or lists the replica.
    /// - The configuration lists an earlier replica on the same node. The node would remove that
    ///   replica, too.
    private func configurationNumber(without member: Member, in tablet: Tablet) -> Generation? {
        let membership = tablet.raft.membership
        guard tablet.servesAsLeader, tablet.raft.commit >= tablet.raft.membershipIndex,
            !membership.contains(member.replica),
            !membership.members.contains(where: {
                $0.node == member.node && $0.replica < member.replica
            })
        else { return nil }
        return membership.number
    }

    /// Tells a node that its replica is no longer a member. `configuration` is the number of the
    /// committed configuration that proves the removal.
    func tellRemoved(_ tablet: TabletID, _ member: Member, provedBy configuration: Generation) {
        // If the replica is on this node, `tell` defers the message. So the tablet is not removed
        // during its own turn.
        tell(.removeReplica(tablet, member.replica, provedBy: configuration), to: member.node)
    }

    // MARK: Removing

    /// Handles the message that a replica is not a member of the committed configuration with this
    /// number.
    func take(
        removalOf replica: ReplicaID, from id: TabletID, provedBy configuration: Generation,
        saidBy node: NodeID, now: Instant
    ) {
        // A tombstone forbids all lower numbers, too. With an invented number, this node could never
        // get the tablet again (Docs/Design/Membership.md). A deleted tablet needs no more numbers.
        guard configuration == .last || isGivenOut(replica, in: id) else {
            return reached(.removalRefused)
        }
        remove(id, replica, provedBy: configuration, now: now)
        // A replica that knows a newer configuration stays, and must not be reported as removed.
        // This question tells the sender that its number may be too low.
        if let living = scheduleTablet(id), living.replica <= replica {
            let newest = living.raft.membership.number
            return tell(.askMembership(id, living.replica, newest: newest), to: node)
        }
        tell(.replicaRemoved(id, replica), to: node)
    }

    /// Whether this node knows that the directory has given out a replica number. The node's own
    /// replica proves this even if the node's copy of the directory is old.
    private func isGivenOut(_ replica: ReplicaID, in id: TabletID) -> Bool {
        if let living = tablets.peek(id), replica <= living.replica { return true }
        return cluster.descriptor(of: id).map { replica < $0.nextReplica } ?? false
    }
}

extension Tablet {
    /// Returns the number of the newest configuration that is known to be committed, if this
    /// configuration lists `member` and no other replica on its node; 0 otherwise. The number
    /// proves that an earlier replica on that node must go.
    func configurationNumber(naming member: Member) -> Generation {
        let membership = raft.membership(at: raft.commit)
        let there = membership.members.filter { $0.node == member.node }
        return there == [member] ? membership.number : .none
    }
}
