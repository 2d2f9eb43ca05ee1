package import TenonCore
import TenonLog
import TenonRaft
import TenonStore
package import TenonWire

extension Node {
    /// Returns the state and the counters of this node, for `tenon status`.
    ///
    /// - Complexity: O(tablets).
    package func status(now: Instant) -> NodeStatus {
        var status = summary(now: now)
        status.add(tablets.all.map(\.figures))
        status.clientProtocol = clients.all(where: { !$0.isDismissed }).map(\.version).min() ?? 0
        return status
    }

    /// Returns the status without the working replicas and their part of the counters.
    func summary(now: Instant) -> NodeStatus {
        var status = NodeStatus(
            node: id, name: configuration.name, cluster: identity.cluster, boot: identity.boot,
            epoch: identity.epoch, state: stateName)
        status.uptimeMilliseconds = UInt64(now.since(schedule.started).wholeMilliseconds)
        status.programLogic = configuration.logicVersions.upperBound
        status.folderLogic = identity.logicVersion
        status.counters = counters
        status.counters.logSyncs = UInt64(log.status.syncs)
        status.counters.logBytesWritten = UInt64(log.status.bytesWritten)
        status.counters.logBytesReserved = UInt64(log.status.fileBytes)
        status.counters.logSegmentsUsed = UInt64(log.status.segmentsUsed)
        status.counters.logSegmentsTotal = UInt64(log.status.segmentsReserved)
        status.counters.operations = monitor.requests.operations
        status.counters.predictedFailure = isAiling(id) ? 1 : 0
        status.warnings = [forecastWarning, diskWarning, memoryWarning].compactMap { $0 }
        status.warnings += keyWarnings
        status.encryption = encryptionStatus
        status.counters.diskReserveBytes = UInt64(disk.reserve.bytes)
        status.counters.diskShort = disk.reserve.isShort ? 1 : 0
        status.counters.replicaMemoryBytes = UInt64(monitor.census.replicaMemoryBytes)
        status.counters.memoryExcessBytes = UInt64(memoryShares.excessBytes)
        status.unreadyReasons = unreadyReasons(now: now)
        status.httpOrigin = configuration.httpOrigin
        status.counters.damagedEntries = replicas.lostEntryCount
        status.counters.cacheHits = UInt64(opening.cache.hits)
        status.counters.cacheMisses = UInt64(opening.cache.misses)
        status.counters.answerBytes = UInt64(clients.memory.answerBytes)
        status.counters.writeMemoryBytes = UInt64(allowance.memory.bytes)
        status.clock = clockStatus(now: now)
        reportAccess(in: &status, now: now)
        status.peers = peers.links.map { link in
            var peer = NodeStatus.Peer(
                node: link.node, isConnected: link.isUp,
                roundTripMicroseconds: roundTrip(to: link.node), problem: link.problem)
            peer.isAnswering = isFresh(link.node, now: now)
            peer.relay = heartbeats.via(link.node) ?? NodeID(0)
            return peer
        }
        for id in replicas.damaged.keys.sorted() {
            var damaged = NodeStatus.Tablet(tablet: id, role: "quarantined")
            damaged.health = replicas.damaged[id] ?? "damaged"
            status.tablets.append(damaged)
        }
        return status
    }

    private var diskWarning: String? {
        guard disk.reserve.isShort else { return nil }
        return "the disk of \(configuration.name) has less than its reserve, so the node takes "
            + "only reads and deletes: delete data, or enlarge the disk"
    }

    private var memoryWarning: String? {
        guard memoryShares.excessBytes > 0 else { return nil }
        return "the table indexes and sessions of \(configuration.name) do not fit into its "
            + "memory budget: raise --memory-bytes, or add nodes"
    }

    private var stateName: String {
        if stopping.isUnderWay { return "stopping" }
        return isFormed ? "serving" : "forming"
    }

    /// Returns the last round trip to `node` in microseconds; 0 if there was none.
    private func roundTrip(to node: NodeID) -> UInt64 {
        guard let place = heartbeats.index(of: node) else { return 0 }
        return heartbeats.peers[place].pulse.roundTrip.nanoseconds / 1_000
    }
}
