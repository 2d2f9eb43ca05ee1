import TenonCore
import TenonWire

/// The parts of a node that all of its components use.
final class SharedParts {
    let loop: NodeLoop
    let peers: Peers
    let gate: RequestGate
    let tablets: TabletTable
    let census = ReplicaCensus()
    let space: SharedSpace
    let elections: Elections
    /// Nil only until the node has created its components.
    unowned var owner: Node?

    /// Creates the parts from the state of the data folder.
    init(_ start: NodeStart, now: Instant) {
        let (configuration, identity) = (start.configuration, start.identity)
        let cluster = ClusterView(
            start.firstDirectory, of: identity.node, configuration,
            abandonedTablets: start.abandonedTablets)
        let clock = AgreedClock(
            me: identity.node, members: identity.withoutLost(cluster.directory.nodes).map(\.id),
            floor: start.tablets.map(\.lastLoggedVersion.wallTime).max()
                ?? WallTime(milliseconds: 0))
        loop = NodeLoop(
            of: identity.node, configuration, dataFolder: start.dataFolder,
            fileSystem: start.opening.fileSystem, cluster: cluster, clock: NodeClock(clock),
            log: LogQueue(status: start.logStatus, hasRecords: start.hasEntries),
            generator: start.generator, now: now)
        loop.folderKeys = start.opening.folderKeys
        loop.log.rekeying = LogRekeying(loop.folderKeys?.logKeyring)
        let formation = Formation(
            me: identity.node, members: start.founders?.map(\.id) ?? [identity.node],
            cluster: identity.cluster, hasEntries: start.hasEntries || start.founders == nil,
            wait: configuration.foundingWait ?? .zero)
        peers = Peers(
            loop, identity: identity, standing: start.standing, formation: formation,
            memories: start.peerMemories)
        let rules = RulesCopy(start.rules, assumedHolds: start.assumedHolds)
        gate = RequestGate(loop, access: AccessCheck(loop, copy: rules, scanNote: start.scanNote))
        tablets = TabletTable(clock: loop.clock)
        space = SharedSpace(of: tablets, census, loop, now: now)
        elections = Elections(of: tablets, loop)
        for tablet in start.tablets {
            tablet.noteBehindSinceStart()
            tablets.insert(tablet)
        }
    }
}

/// One capability of a node, with private state.
///
/// This class lists all that a component may touch. A component reaches other components through
/// ``owner``, or through properties of its own, so that a reader sees each use.
class NodeComponent {
    final let configuration: NodeConfiguration
    final let id: NodeID
    final let loop: NodeLoop
    final let cluster: ClusterView
    final let clock: NodeClock
    final let peers: Peers
    final let gate: RequestGate
    final let access: AccessCheck
    final let tablets: TabletTable
    final let census: ReplicaCensus
    final let space: SharedSpace
    final let elections: Elections
    private let parts: SharedParts

    init(_ parts: SharedParts) {
        (self.parts, loop, peers, gate) = (parts, parts.loop, parts.peers, parts.gate)
        (configuration, id, cluster, clock) = (
            loop.configuration, loop.id, loop.cluster, loop.clock
        )
        (access, tablets, census) = (gate.access, parts.tablets, parts.census)
        (space, elections) = (parts.space, parts.elections)
    }

    /// The node, which has the other components.
    final var owner: Node {
        guard let owner = parts.owner else { preconditionFailure("node \(id) is not created yet") }
        return owner
    }

    /// Whether the cluster is formed, so that this node votes and serves.
    final var isFormed: Bool { peers.isFormed }
    /// The logic version of the entries that this node proposes, and of the requests that it takes.
    final var logicInForce: LogicVersion { cluster.logicInForce }

    /// Asks for another turn at once, because work is left.
    final func wantTurn() { loop.wantTurn() }

    /// Writes a line to the operator's log.
    final func notice(
        _ level: Notice.Level, _ event: Notice.Event, tablet: TabletID? = nil, _ text: String
    ) {
        loop.notice(level, event, tablet: tablet, text)
    }

    /// Lets `body` change a tablet outside of a visit, and carries out the tablet's output.
    final func with(_ tablet: Tablet, _ body: (inout TabletOutput) -> Void) {
        var output = TabletOutput()
        body(&output)
        carryOut(output, of: tablet)
    }

    /// Carries out what a tablet has returned outside of a visit, and schedules a visit.
    final func carryOut(_ output: TabletOutput, of tablet: Tablet) {
        tablets.touch(tablet)
        owner.visits.take(output, of: tablet)
    }
}
