package import TenonCore
import TenonKV
import TenonNodeLoop
package import TenonPeerWire
package import TenonRaft
package import TenonStore
package import TenonWire

/// An order of the node that changes only the state of a replica. The next visit does the work
/// that follows, so the caller schedules a visit if the order needs one.
///
/// The steps of one subject stand in the file of that subject.
package enum TabletCommand {
    /// Asks for a flush of the memtable.
    case flush
    /// Gives the store new keys, under which it then rewrites its files.
    case useKeys((any Keyring)?)
    /// Sets the election priority of the node. Succeeds if that of the replica changes.
    case setPriority(LeaderPriority)
    /// Hands the leadership to a voter. Fails if the voter cannot take over now.
    case handOver(to: Member, now: Instant)
    /// Proposes a new floor of the access rules (Rule P1). Fails if no entry can be proposed now.
    case raiseRulesFloor(to: Timestamp)
    /// Notes that the node has refused a write, so that the other parts of its transaction need not
    /// keep their locks.
    case noteRefusal(of: Bytes)
    /// Notes that a heartbeat to a follower can arrive before earlier entries.
    case noteHeartbeatPassed(to: ReplicaID)
    /// Makes the node's readiness wait until this replica has caught up.
    case awaitCatchUp
    /// Adds lost entries that another replica has sent. Succeeds if they have helped.
    case restoreEntries(RepairAnswer, now: Instant)
    /// Forgets a divergence, because the replica has the leader's store. Succeeds if it had one.
    case forgetDivergence

    case members(Members)
    case range(Range)
    case snapshot(Snapshot)
    case rest(Rest)
    case holds(Holds)
}

/// An order of the node whose jobs, answers and notices cannot wait for the next visit.
package enum TabletWork {
    /// Advances a split that the directory has ordered.
    case split(TabletSplit)
    /// Links the store's files into a folder, for a snapshot.
    case checkpoint(for: SnapshotKey, in: String, now: Instant)
    /// Installs the files of a snapshot.
    case install(SnapshotReceiver)
    /// Saves the flush record that a witness gets instead of a snapshot (Rule C7).
    case installRecord(FlushRecord, now: Instant)
    /// Continues the log after the snapshot that the store now contains.
    case continueAfterSnapshot(now: Instant)
    /// Ends the replica's service until a snapshot has replaced its damaged store.
    case rebuild(because: String)
    /// Ends the replica's service, because it differs from other replicas (Rule S5).
    case diverge(DivergenceNote)
    /// Refuses all requests, because the replica leaves its node.
    case leave(Refusal)
}

extension Tablet {
    /// Carries out a command. Returns whether it has succeeded; most commands always do.
    @discardableResult
    package func perform(_ command: TabletCommand) -> Bool {
        switch command {
        case .flush: wantFlush()
        case .useKeys(let keyring): store.use(keyring: keyring)
        case .setPriority(let priority): return follow(priority)
        case .handOver(let voter, let now): return handOver(toVoter: voter, now: now)
        case .raiseRulesFloor(let floor): return proposeRulesFloor(floor)
        case .noteRefusal(let command): noteRefusal(of: command)
        case .noteHeartbeatPassed(let follower): raft.noteHeartbeatPassed(to: follower)
        case .awaitCatchUp: tally.isBehindSinceStart = true
        case .restoreEntries(let answer, let now): return restoreEntries(from: answer, now: now)
        case .forgetDivergence: return health.forgetDivergence()
        case .members(let step): return perform(members: step)
        case .range(let step): return perform(range: step)
        case .snapshot(let step): perform(snapshot: step)
        case .rest(let step): return perform(rest: step)
        case .holds(let step): return perform(holds: step)
        }
        return true
    }

    /// Starts work outside of a visit. Returns nil if the store is too busy for a snapshot now.
    package func start(_ work: TabletWork) -> TabletOutput? {
        var output = TabletOutput()
        switch work {
        case .split(let order): if beginSplit(order, into: &output) { output.isReportDue = true }
        case .checkpoint(let key, let folder, let now):
            return beginCheckpoint(for: key, in: folder, now: now)
        case .install(let files): return beginInstall(of: files)
        case .installRecord(let record, let now): return beginInstall(of: record, now: now)
        case .continueAfterSnapshot(let now):
            beginAfterSnapshot(now: now, into: &output)
            splitsReplaced()
        case .rebuild(let reason): rebuild(because: reason, into: &output)
        case .diverge(let note): take(note, into: &output)
        case .leave(let refusal):
            // No visit will take the output of this turn's requests.
            output = takeRequestOutput()
            refuseAll(refusal, into: &output)
        }
        return output
    }
}
