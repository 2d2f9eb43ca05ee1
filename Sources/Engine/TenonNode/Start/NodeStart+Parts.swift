import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonPeers
import TenonReplica
import TenonWire

extension NodeLoop {
    /// Creates the loop of a node from the state of its data directory.
    convenience init(_ start: NodeStart, now: Instant) {
        let identity = start.identity
        let cluster = ClusterView(
            start.firstDirectory, of: identity.node, start.configuration,
            abandonedTablets: start.abandonedTablets)
        // The agreed time never begins below a version that this node has logged (Rule S2).
        let lastLogged = start.tablets.map(\.status.lastLoggedVersion.wallTime).max()
        let clock = AgreedClock(
            me: identity.node, members: identity.withoutLost(cluster.directory.nodes).map(\.id),
            floor: lastLogged ?? WallTime(milliseconds: 0))
        self.init(
            of: identity.node, start.configuration, dataDirectory: start.dataDirectory,
            fileSystem: start.opening.fileSystem, cluster: cluster, clock: NodeClock(clock),
            log: LogQueue(status: start.logStatus, hasRecords: start.hasEntries),
            generator: start.generator, now: now)
        folderKeys = start.opening.folderKeys
        log.rekeying = LogRekeying(folderKeys?.logKeyring)
    }
}

extension Peers {
    /// Creates the peers of a node from the state of its data directory.
    convenience init(_ start: NodeStart, on loop: NodeLoop) {
        let identity = start.identity
        let formation = Formation(
            me: identity.node, members: start.founders?.map(\.id) ?? [identity.node],
            cluster: identity.cluster, hasEntries: start.hasEntries || start.founders == nil,
            wait: start.configuration.foundingWait ?? .zero)
        self.init(
            loop, identity: identity, standing: start.standing, formation: formation,
            memories: start.peerMemories)
    }
}
