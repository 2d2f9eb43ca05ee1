import TenonCore
import TenonLog
import TenonStore
import TenonWire

/// The snapshots that a node sends and receives, the archived entries that spare them, and their
/// common pace.
final class Snapshots: NodeComponent {
    /// Requests of the tablets in this turn. The node acts on them after the turns of all tablets.
    private struct Requests {
        /// Followers that need a snapshot.
        var wanted: [(tablet: TabletID, follower: ReplicaID)] = []
        var checkpoints: [(key: SnapshotKey, manifest: SnapshotManifest)] = []
        /// Tablets whose stores have installed a snapshot.
        var installed: [TabletID] = []
    }

    let outgoing: OutgoingSnapshots
    let incoming: IncomingSnapshots
    let archive: LogArchive
    let catchUps: CatchUps
    var pace = SnapshotPace()
    private var requests = Requests()
    /// False if no request and no transfer is known, so that most turns look no further.
    private var mayHaveWork = false

    override init(_ parts: SharedParts) {
        (outgoing, incoming) = (OutgoingSnapshots(parts), IncomingSnapshots(parts))
        archive = LogArchive(parts)
        catchUps = CatchUps(parts, archive)
        super.init(parts)
    }

    /// Whether no transfer is under way.
    var isEmpty: Bool {
        !mayHaveWork || outgoing.transfers.isEmpty && incoming.transfers.isEmpty && catchUps.isEmpty
    }

    /// Notes that a transfer has begun.
    func transferBegan() { mayHaveWork = true }

    /// Keeps the requests in the output of a tablet.
    func take(_ output: TabletOutput, of tablet: TabletID) {
        guard
            !output.snapshotsWanted.isEmpty || output.checkpoint != nil
                || output.isSnapshotInstalled
        else { return }
        mayHaveWork = true
        requests.wanted += output.snapshotsWanted
        if let made = output.checkpoint, let manifest = made.manifest {
            requests.checkpoints.append((made.key, manifest))
        }
        if output.isSnapshotInstalled { requests.installed.append(tablet) }
    }

    /// Acts on the requests of this turn, and continues every transfer as far as possible.
    func update(now: Instant) {
        guard exchange(&mayHaveWork, with: false) else { return }
        let requests = exchange(&requests, with: Requests())
        for id in requests.installed {
            if let tablet = tablets.prepare(id) { incoming.installed(tablet, now: now) }
        }
        for (key, manifest) in requests.checkpoints {
            outgoing.checkpointMade(manifest, for: key, now: now)
        }
        for (id, follower) in requests.wanted {
            guard let tablet = tablets.prepare(id), !catchUps.take(follower, of: tablet) else {
                continue
            }
            outgoing.wanted(tablet, by: follower, now: now)
        }
        guard outgoing.hasWork || incoming.hasWork || !catchUps.isEmpty else { return }
        mayHaveWork = true
        incoming.releaseStores()
        pace.endPauses(now: now)
        catchUps.continueAll(now: now)
        outgoing.continueAll(now: now)
        incoming.continueAll(now: now)
        outgoing.holdLogs()
        noteHeldBytes()
    }

    /// Counts bytes that leave for a replica on `node`. If the quorum needs this replica, a pause
    /// would only prolong the wait of all writes.
    func paceSending(_ bytes: Int, of tablet: Tablet, to node: NodeID, now: Instant) {
        guard tablet.hasQuorum(on: { $0 != node && peers.isAnswering($0) }) else { return }
        pace.sent(bytes, now: now)
    }

    private func noteHeldBytes() {
        let sending = outgoing.transfers.reduce(0) { $0 + $1.heldBytes }
        let receiving = incoming.transfers.reduce(0) {
            $0 + ($1.waiting.count + ($1.isWriting ? 1 : 0)) * SnapshotChunk.bytesMax
        }
        loop.counters.snapshotBytesHeldMax = max(
            loop.counters.snapshotBytesHeldMax, UInt64(sending + receiving))
    }

    /// Tells the pace how busy the node is. Runs at each upkeep.
    func notePressure(now: Instant) {
        let work = SnapshotPace.Work(
            events: Int(gate.meter.operations) + loop.log.status.syncs,
            logBytes: loop.log.status.bytesWritten)
        pace.note(gate.admission.pressure, work, now: now)
    }

    /// Ends the transfers of a tablet whose replica is removed.
    func forget(_ tablet: TabletID) {
        incoming.abandon(tablet)
        outgoing.abandon(tablet)
        archive.forget(tablet)
    }
}
