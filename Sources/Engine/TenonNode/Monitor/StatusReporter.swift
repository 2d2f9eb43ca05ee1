import TenonCore
import TenonLog
import TenonStore
import TenonWire

/// Collects the state of all components, for `tenon status`, the console and the metrics.
final class StatusReporter: NodeComponent {
    /// The age of an unfinished write of the log from which the status warns.
    private static let stallWarningAge = TimeSpan.seconds(3)

    /// Returns the state of this node, without a visit to any tablet. The figures of a replica can
    /// be a second old.
    ///
    /// - Complexity: O(keyspaces + nodes).
    func reading(now: Instant) -> NodeReading {
        var metrics = owner.monitor.metrics
        metrics.keyspaces = gate.meter.keyspaces.filter { !$0.name.isEmpty }
        metrics.peerMessagesSent = peers.sentMessageCount
        metrics.archiveBytes = UInt64(owner.snapshots.archive.bytes)
        metrics.archiveBytesSent = owner.snapshots.catchUps.sentBytes
        metrics.applies = gate.meter.applies
        metrics.requestsWaiting = gate.memory.requestCount
        metrics.requestBytes = gate.memory.requestBytes
        metrics.requestMemoryBytesMax = configuration.requestBytesMax + configuration.answerBytesMax
        gate.admission.report(to: &metrics)
        metrics.snapshotChunksPaced = owner.snapshots.pace.pacedChunks
        return NodeReading(
            summary: summary(now: now), replicas: census.figures, metrics: metrics,
            directory: cluster.directory)
    }

    /// Returns the state and the counters of this node, for `tenon status`.
    ///
    /// - Complexity: O(tablets).
    func status(now: Instant) -> NodeStatus {
        var status = summary(now: now)
        status.add(tablets.all.map(\.figures))
        status.clientProtocol = gate.oldestProtocol
        return status
    }

    /// Returns the status without the working replicas and their part of the counters.
    private func summary(now: Instant) -> NodeStatus {
        var status = NodeStatus(
            node: id, name: configuration.name, cluster: peers.identity.cluster,
            boot: peers.identity.boot,
            epoch: peers.identity.epoch, state: stateName)
        status.uptimeMilliseconds = UInt64(now.since(loop.schedule.started).wholeMilliseconds)
        status.programLogic = configuration.logicVersions.upperBound
        status.folderLogic = peers.identity.logicVersion
        status.counters = loop.counters
        status.counters.logSyncs = UInt64(loop.log.status.syncs)
        status.counters.logBytesWritten = UInt64(loop.log.status.bytesWritten)
        status.counters.logBytesReserved = UInt64(loop.log.status.fileBytes)
        status.counters.logSegmentsUsed = UInt64(loop.log.status.segmentsUsed)
        status.counters.logSegmentsTotal = UInt64(loop.log.status.segmentsReserved)
        status.counters.operations = gate.meter.operations
        status.counters.predictedFailure = owner.monitor.isAiling(id) ? 1 : 0
        status.warn(.predictedFailure, owner.monitor.forecastWarning)
        status.warn(.diskFull, diskWarning)
        status.warn(.diskStalled, stallWarning(now: now))
        status.warn(.memory, memoryWarning)
        status.problems += owner.keys.warnings
        for text in cluster.ruleWarnings { status.warn(.acknowledgement, text) }
        status.encryption = owner.keys.encryptionStatus
        status.masterKey = owner.keys.vault?.health
        status.counters.diskReserveBytes = UInt64(space.reserve.bytes)
        status.counters.diskShort = space.reserve.isShort ? 1 : 0
        status.counters.replicaMemoryBytes = UInt64(census.replicaMemoryBytes)
        status.counters.memoryExcessBytes = UInt64(
            owner.monitor.memoryShares.excessBytes(withWrites: space.writeMemoryBytes))
        status.unreadyReasons = owner.monitor.unreadyReasons(now: now)
        status.httpOrigin = configuration.httpOrigin
        status.counters.damagedEntries = owner.replicas.inventory.lostEntryCount
        status.counters.cacheHits = UInt64(owner.replicas.opening.cache.hits)
        status.counters.cacheMisses = UInt64(owner.replicas.opening.cache.misses)
        status.counters.answerBytes = UInt64(gate.memory.answerBytes)
        status.counters.writeMemoryBytes = UInt64(space.writeMemoryBytes)
        status.clock = clock.status(now: now)
        access.reportAccess(in: &status, now: now)
        status.problems += gate.admission.quotas.warnings(in: cluster.directory)
        status.peers = peers.status(now: now)
        for id in owner.replicas.inventory.damaged.keys.sorted() {
            var damaged = NodeStatus.Tablet(tablet: id, role: "quarantined")
            damaged.health = owner.replicas.inventory.damaged[id] ?? "damaged"
            status.tablets.append(damaged)
        }
        return status
    }

    private var diskWarning: String? {
        guard space.reserve.isShort else { return nil }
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
        guard owner.monitor.memoryShares.excessBytes > 0 else { return nil }
        return "the table indexes and sessions of \(configuration.name) do not fit into its "
            + "memory budget, so it refuses most writes: raise --memory-bytes, or add nodes"
    }

    private var stateName: String {
        if loop.isStopping { return "stopping" }
        return isFormed ? "serving" : "forming"
    }

    /// Returns the status as far as a caller may see it.
    ///
    /// A caller could guess the value in a small tablet from its content digest. So without the
    /// right to scan a tablet, the caller gets a digest that it can only compare between replicas.
    func status(for caller: Caller, now: Instant) -> NodeStatus {
        var status = status(now: now)
        for (place, shown) in status.tablets.enumerated() where shown.contentDigest != 0 {
            if let tablet = tablets.peek(shown.tablet),
                caller.mayScan(tablet.bounds, in: tablet.keyspace)
            {
                continue
            }
            status.tablets[place].contentDigest = SipHash.hash(
                shown.contentDigest, key: access.rules.auditSecret)
        }
        return status
    }
}
