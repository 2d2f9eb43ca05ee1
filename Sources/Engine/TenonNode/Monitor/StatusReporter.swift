import TenonControl
import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonStore
import TenonWaiting
import TenonWire

/// Collects the state of all components, for `tenon status`, the console and the metrics.
final class StatusReporter {
    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    private let peers: Peers
    private let gate: RequestGate
    private let host: ReplicaHost
    private let control: Control
    private let monitor: NodeMonitor

    /// The age of an unfinished write of the log from which the status warns.
    private static let stallWarningAge = TimeSpan.seconds(3)

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ host: ReplicaHost,
        _ control: Control, _ monitor: NodeMonitor
    ) {
        self.loop = loop
        configuration = loop.configuration
        self.peers = peers
        self.gate = gate
        self.host = host
        self.control = control
        self.monitor = monitor
    }

    /// Returns the state of this node, without a visit to any tablet. The figures of a replica can
    /// be a second old.
    ///
    /// - Complexity: O(keyspaces + nodes).
    func reading(now: Instant) -> NodeReading {
        var metrics = monitor.metrics
        metrics.keyspaces = gate.meter.keyspaces.filter { !$0.name.isEmpty }
        metrics.peerMessagesSent = peers.sentMessageCount
        metrics.archiveBytes = UInt64(host.snapshots.archive.bytes)
        metrics.archiveBytesSent = host.snapshots.catchUps.sentBytes
        metrics.applies = gate.meter.applies
        metrics.requestsWaiting = gate.memory.requestCount
        metrics.requestBytes = gate.memory.requestBytes
        metrics.requestMemoryBytesMax = configuration.requestBytesMax + configuration.answerBytesMax
        gate.admission.report(to: &metrics)
        metrics.snapshotChunksPaced = host.snapshots.pace.pacedChunks
        return NodeReading(
            summary: summary(now: now), replicas: host.census.figures, metrics: metrics,
            directory: loop.cluster.directory)
    }

    /// Returns the state and the counters of this node, for `tenon status`.
    ///
    /// - Complexity: O(tablets).
    func status(now: Instant) -> NodeStatus {
        var status = summary(now: now)
        status.add(host.tablets.all.map(\.status.figures))
        status.clientProtocol = gate.oldestProtocol
        return status
    }

    /// Returns the status without the working replicas and their part of the counters.
    private func summary(now: Instant) -> NodeStatus {
        var status = NodeStatus(
            node: loop.id, name: configuration.name, cluster: peers.identity.cluster,
            boot: peers.identity.boot,
            epoch: peers.identity.epoch, state: stateName)
        status.uptimeMilliseconds = UInt64(now.since(loop.schedule.started).wholeMilliseconds)
        status.programLogic = configuration.clusterVersions.upperBound
        status.folderLogic = peers.identity.clusterVersion
        status.counters = loop.counters
        status.counters.logSyncs = UInt64(loop.log.status.syncs)
        status.counters.logBytesWritten = UInt64(loop.log.status.bytesWritten)
        status.counters.logBytesReserved = UInt64(loop.log.status.fileBytes)
        status.counters.logSegmentsUsed = UInt64(loop.log.status.segmentsUsed)
        status.counters.logSegmentsTotal = UInt64(loop.log.status.segmentsReserved)
        status.counters.operations = gate.meter.operations
        status.counters.predictedFailure = control.health.isAiling(loop.id) ? 1 : 0
        status.warn(.predictedFailure, control.health.forecastWarning)
        status.warn(.diskFull, diskWarning)
        status.warn(.diskStalled, stallWarning(now: now))
        status.warn(.memory, memoryWarning)
        status.problems += control.keys.warnings
        for text in loop.cluster.ruleWarnings() { status.warn(.acknowledgement, text) }
        status.encryption = control.keys.encryptionStatus
        status.masterKey = control.keys.masterKeyHealth
        status.counters.diskReserveBytes = UInt64(host.space.reserve.bytes)
        status.counters.diskShort = host.space.reserve.isShort ? 1 : 0
        status.counters.replicaMemoryBytes = UInt64(host.census.replicaMemoryBytes)
        status.counters.memoryExcessBytes = UInt64(
            monitor.memoryShares.excessBytes(withWrites: host.space.writeMemoryBytes))
        status.unreadyReasons = monitor.unreadyReasons(now: now)
        status.httpOrigin = configuration.httpOrigin
        status.counters.damagedEntries = host.replicas.inventory.lostEntryCount
        status.counters.cacheHits = UInt64(host.replicas.opening.cache.hits)
        status.counters.cacheMisses = UInt64(host.replicas.opening.cache.misses)
        status.counters.answerBytes = UInt64(gate.memory.answerBytes)
        status.counters.writeMemoryBytes = UInt64(host.space.writeMemoryBytes)
        status.clock = loop.clock.status(now: now)
        gate.access.reportAccess(in: &status, now: now)
        status.problems += gate.admission.quotas.warnings(in: loop.cluster.directory)
        status.peers = peers.status(now: now)
        for id in host.replicas.inventory.damaged.keys.sorted() {
            var damaged = NodeStatus.Tablet(tablet: id, role: "quarantined")
            damaged.health = host.replicas.inventory.damaged[id] ?? "damaged"
            status.tablets.append(damaged)
        }
        return status
    }

    private var diskWarning: String? {
        guard host.space.reserve.isShort else { return nil }
        return "the disk of \(configuration.name) has less than its reserve, so the node takes "
            + "only reads and deletes: delete data, or enlarge the disk"
    }

    /// If the disks of a majority hang, the directory cannot record that, so the node must say it.
    private func stallWarning(now: Instant) -> String? {
        guard let start = loop.log.busySince, now.since(start) > Self.stallWarningAge else {
            return nil
        }
        return "the disk of \(configuration.name) does not finish a write: check its hardware"
    }

    private var memoryWarning: String? {
        guard monitor.memoryShares.excessBytes > 0 else { return nil }
        return "the table indexes and sessions of \(configuration.name) do not fit into its "
            + "memory budget, so it refuses most writes: raise --memory-bytes, or add nodes"
    }

    private var stateName: String {
        if loop.isStopping { return "stopping" }
        return peers.isFormed ? "serving" : "forming"
    }

    /// Returns the status as far as a caller may see it.
    ///
    /// A caller could guess the value in a small tablet from its content digest. So without the
    /// right to scan a tablet, the caller gets a digest that it can only compare between replicas.
    func status(for caller: Caller, now: Instant) -> NodeStatus {
        var status = status(now: now)
        for (index, shown) in status.tablets.enumerated() where shown.contentDigest != 0 {
            if let tablet = host.tablets.peek(shown.tablet),
                caller.mayScan(tablet.bounds, in: tablet.keyspace)
            {
                continue
            }
            status.tablets[index].contentDigest = SipHash.hash(
                shown.contentDigest, key: gate.access.rules.auditSecret)
        }
        return status
    }
}
