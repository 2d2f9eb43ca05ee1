package import TenonCore
import TenonLog
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
package import TenonReplica
import TenonRequestGate
import TenonStore
import TenonWaiting
import TenonWire

/// The snapshots that a node sends and receives, the archived entries that spare them, and their
/// common pace.
package final class Snapshots {
    private let loop: NodeLoop
    private let gate: RequestGate
    private let tablets: TabletTable
    package let archive: LogArchive

    /// Requests of the tablets in this turn. The node acts on them after the turns of all tablets.
    private struct Requests {
        /// Followers that need a snapshot.
        var wanted: [(tablet: TabletID, follower: ReplicaID)] = []
        var checkpoints: [(key: SnapshotKey, manifest: SnapshotManifest)] = []
        /// Tablets whose stores have installed a snapshot.
        var installed: [TabletID] = []

    }

    package let outgoing: OutgoingSnapshots
    package let incoming: IncomingSnapshots
    package let catchUps: CatchUps
    package let pace = SnapshotPace()
    private let remains: SnapshotRemains
    private var requests = Requests()

    init(
        _ loop: NodeLoop, _ gate: RequestGate, _ tablets: TabletTable, _ archive: LogArchive,
        _ peers: Peers, _ idle: IdleGroups, _ outputs: TabletOutputs, _ folders: ReplicaFolders,
        _ storeKeys: StoreKeys, _ comparisons: Comparisons
    ) {
        self.loop = loop
        self.gate = gate
        self.tablets = tablets
        self.archive = archive
        outgoing = OutgoingSnapshots(loop, peers, tablets, outputs, folders, pace, archive)
        incoming = IncomingSnapshots(
            loop, peers, tablets, outputs, folders, pace, storeKeys, comparisons)
        remains = SnapshotRemains(tablets, folders)
        catchUps = CatchUps(loop, peers, tablets, idle, archive, pace)
    }

    /// Whether no transfer is under way.
    package var isEmpty: Bool {
        !pace.mayHaveWork
            || outgoing.transfers.isEmpty && incoming.transfers.isEmpty && catchUps.isEmpty
    }

    /// The tablets whose snapshots are on their way from or to this node.
    package var travellingTablets: [TabletID] {
        outgoing.transfers.map(\.key.tablet) + incoming.transfers.map(\.key.tablet)
    }

    /// Keeps the requests in the output of a tablet.
    package func take(_ output: TabletOutput, of tablet: TabletID) {
        guard
            !output.snapshotsWanted.isEmpty || output.checkpoint != nil
                || output.isSnapshotInstalled
        else { return }

        pace.mayHaveWork = true
        requests.wanted += output.snapshotsWanted
        if let made = output.checkpoint, let manifest = made.manifest {
            requests.checkpoints.append((made.key, manifest))
        }
        if output.isSnapshotInstalled { requests.installed.append(tablet) }
    }

    /// Acts on the requests of this turn, and continues every transfer as far as possible.
    ///
    /// - Parameter installed: runs for each replica that now continues after a snapshot.
    package func update(now: Instant, installed: (Tablet) -> Void) {
        guard exchange(&pace.mayHaveWork, with: false) else { return }
        let requests = exchange(&requests, with: Requests())
        for id in requests.installed {
            guard let tablet = tablets.prepare(id) else { continue }
            incoming.installed(tablet, now: now)
            installed(tablet)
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
        pace.mayHaveWork = true

        incoming.releaseStores()
        pace.endPauses(now: now)
        catchUps.continueAll(now: now)
        outgoing.continueAll(now: now)
        incoming.continueAll(now: now)
        outgoing.holdLogs()
        noteHeldBytes()
    }

    private func noteHeldBytes() {
        let sending = outgoing.transfers.reduce(0) { $0 + $1.heldBytes }
        let receiving = incoming.transfers.reduce(0) {
            $0 + ($1.waiting.count + ($1.isWriting ? 1 : 0)) * SnapshotChunk.bytesMax
        }
        loop.counters.snapshotBytesHeldMax = max(
            loop.counters.snapshotBytesHeldMax, UInt64(sending + receiving))
    }

    /// Tells the pace how busy the node is, and drops files that nobody needs.
    package func runUpkeep(now: Instant) {
        notePressure(now: now)
        archive.runUpkeep(now: now)
        remains.removeNeedless(now: now)
    }

    /// Notes that a job has deleted a folder of a tablet.
    package func noteDeleted(_ folder: String, of tablet: TabletID) {
        remains.noteDeleted(folder, of: tablet)
    }

    private func notePressure(now: Instant) {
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
