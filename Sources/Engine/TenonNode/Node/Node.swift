package import TenonCore
import TenonLog
import TenonRaft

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
    // The shared parts, whose modules hide their state.

    let loop: NodeLoop
    /// This node's view of the cluster. Only the event loop may use it.
    package let cluster: ClusterView
    let clock: NodeClock
    let peers: Peers
    let gate: RequestGate
    let tablets: TabletTable
    let space: SharedSpace
    let elections: Elections

    // The way of requests and messages.

    let requests: ClientRequests
    let transactions: TransactionRouter
    let router: MessageRouter
    let visits: TabletVisits

    // The replicas of this node, beside those of other nodes.

    let replicas: ReplicaLifeCycle
    let removals: ReplicaRemovals
    let idle: IdleGroups
    let readRounds: ReadRounds
    let holds: HoldSpread
    let snapshots: Snapshots
    let repairs: Repairs
    let comparisons: Comparisons
    let splits: Splits
    let merges: Merges

    // The cluster.

    let directory: DirectoryFollower
    let control: ControlPlane
    let orders: OrderQueue
    let members: MemberChanges
    let leadership: Leadership
    let health: NodeHealth
    let rules: RulesSpread
    let time: Timekeeper
    let keys: NodeKeys
    let monitor: NodeMonitor
    let reporter: StatusReporter

    /// Creates a node from the state of its data folder.
    ///
    /// - Parameter workers: nil if the caller's thread does all work of a turn.
    package init(start: NodeStart, now: Instant, workers: (any Workers)? = nil) {
        let parts = SharedParts(start, now: now)
        (loop, cluster, clock) = (parts.loop, parts.loop.cluster, parts.loop.clock)
        (peers, gate, tablets) = (parts.peers, parts.gate, parts.tablets)
        (space, elections) = (parts.space, parts.elections)
        (requests, transactions) = (ClientRequests(parts), TransactionRouter(parts))
        (replicas, removals) = (ReplicaLifeCycle(parts, start: start), ReplicaRemovals(parts))
        (idle, holds, snapshots) = (IdleGroups(parts), HoldSpread(parts), Snapshots(parts))
        (repairs, comparisons) = (Repairs(parts), Comparisons(parts))
        (splits, merges, router) = (Splits(parts), Merges(parts), MessageRouter(parts))
        readRounds = ReadRounds(parts)
        visits = TabletVisits(parts, workers: workers, idle, holds, removals, snapshots)
        (directory, control) = (DirectoryFollower(parts), ControlPlane(parts))
        orders = OrderQueue(parts)
        (members, leadership, health) = (MemberChanges(parts), Leadership(parts), NodeHealth(parts))
        (rules, time, keys) = (RulesSpread(parts), Timekeeper(parts), NodeKeys(parts))
        (monitor, reporter) = (NodeMonitor(parts), StatusReporter(parts))
        parts.owner = self
        peers.listener = router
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
        replicas.rememberLoss()
        for tablet in tablets.all { splits.watch(tablet) }
        repairs.recordLosses()
        space.divideBudgets()
        directory.applyKeyspaces()
        if isFormed { elections.spreadAll(now: now) }
        peers.beginFormation(now: now)
    }

    /// The settings with which the node has started.
    package var configuration: NodeConfiguration { loop.configuration }
    /// The number of this node in its cluster.
    package var id: NodeID { loop.id }
    /// The identity in the data folder.
    package var identity: FolderIdentity { peers.identity }
    /// The progress of the cluster's formation (Rule I1).
    package var formation: Formation { peers.formation }
    /// Whether the cluster is formed, so that this node votes and serves.
    package var isFormed: Bool { peers.isFormed }
}
