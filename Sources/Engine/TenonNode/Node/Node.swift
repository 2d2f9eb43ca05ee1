import TenonControl
package import TenonCore
package import TenonDataDirectory
import TenonLog
package import TenonNodeLoop
package import TenonNodeSettings
import TenonPeerWire
package import TenonPeers
import TenonRaft
package import TenonReplica
import TenonReplicaHost
import TenonRequestGate

/// A node, which hosts the replicas of many tablets. All replicas share one log.
///
/// The node takes events and fills ``Effects``. It has no thread, no socket and no clock. The
/// server drives one node on an event loop, and the simulator drives many nodes under virtual time.
///
///     received(frame) … logFinished(result) … jobFinished(job)    events of one turn
///     let effects = node.turn(now: now, wallTime: wall)           log write, jobs, frames to send
///
/// Most events only change state, and ``turn(now:wallTime:)`` then does the work. So all requests
/// that arrived together share one entry for each tablet, one log write, and one frame for each
/// peer.
///
/// This type is only the wiring. Each part has its own state.
package final class Node {
    // The layers, from the lowest to the highest. Their modules hide their state.
    let loop: NodeLoop
    let peers: Peers
    let gate: RequestGate
    let host: ReplicaHost
    let control: Control

    // The components of this module, which pass events to all layers.
    let monitor: NodeMonitor
    let reporter: StatusReporter
    let requests: ClientRequests
    let visits: TabletVisits
    let router: MessageRouter

    /// This node's view of the cluster. Only the event loop may use it.
    package let cluster: ClusterView
    let clock: NodeClock
    let tablets: TabletTable

    /// Creates a node from the state of its data directory.
    ///
    /// - Parameter workers: nil if the caller's thread does all work of a turn.
    package init(start: NodeStart, now: Instant, workers: (any Workers)? = nil) {
        loop = NodeLoop(start, now: now)
        peers = Peers(start, on: loop)
        let rules = RulesCopy(start.rules, assumedHolds: start.assumedHolds)
        gate = RequestGate(loop, access: AccessCheck(loop, copy: rules, scanNote: start.scanNote))
        host = ReplicaHost(
            loop, peers, gate, open: start.tablets, inventory: start.replicas,
            opening: start.opening, now: now)
        control = Control(loop, peers, gate, host)
        cluster = loop.cluster
        clock = loop.clock
        tablets = host.tablets

        monitor = NodeMonitor(loop, peers, gate, host, control)
        reporter = StatusReporter(loop, peers, gate, host, control, monitor)
        requests = ClientRequests(loop, peers, gate, control, reporter, host)
        let transactions = TransactionRouter(loop, peers, host.tablets, control.replica)
        visits = TabletVisits(loop, peers, gate, host, transactions, monitor, workers: workers)
        router = MessageRouter(loop, peers, gate, host, control, monitor, transactions, visits)

        resume(from: start, now: now)
    }

    /// Records the findings of the start, and begins the work of the replicas.
    private func resume(from start: NodeStart, now: Instant) {
        loop.log.append(
            start.newRecords.map {
                .metadata(key: ReplicaRecord.metadataKey(of: $0.tablet), value: $0.encoded())
            })
        for record in start.forgottenReplicas {
            let note = RepairNote(replica: record.replica, last: .zero, term: .zero)
            loop.log.append([
                .metadata(key: RepairNote.key(of: record.tablet), value: note.encoded())
            ])
        }
        host.replicas.rememberLoss()
        for tablet in tablets.all { host.splits.watch(tablet) }
        host.repairs.recordLosses()
        host.space.divideBudgets()
        control.directory.applyKeyspaces()
        // The first elections need the priorities of all replicas.
        while tablets.continueRenewal() {}
        if isFormed { host.elections.spreadAll(now: now) }
        peers.beginFormation(now: now)
    }

    /// The settings with which the node has started.
    package var configuration: NodeConfiguration { loop.configuration }
    /// The number of this node in its cluster.
    package var id: NodeID { loop.id }
    /// The identity in the data directory.
    package var identity: FolderIdentity { peers.identity }
    /// The progress of the cluster's formation (Rule I1).
    package var formation: Formation { peers.formation }
    /// Whether the cluster is formed, so that this node votes and serves.
    package var isFormed: Bool { peers.isFormed }
}
