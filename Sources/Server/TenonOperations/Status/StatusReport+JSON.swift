import TenonCore
package import TenonText
package import TenonWire

extension StatusReport {
    /// The report as JSON, for scripts.
    package var json: JSON {
        let security = nodes.lazy.compactMap { $0.status?.security }.first ?? "unknown"
        let verdict = verdict()
        return [
            "verdict": verdict.map { .string($0.name) } ?? .null,
            "findings": .array(verdict?.findings.map(\.json) ?? []),
            "security": .string(security), "mode": mode.map { .string($0.rawValue) } ?? .null,
            "cluster": nodes.lazy.compactMap { $0.status?.cluster }.first
                .map { .string($0.description) } ?? .null,
            "repair": repair?.json ?? .null,
            "comparison": comparison?.json ?? .null, "pair": pair?.json ?? .null,
            "nodes": .array(nodes.map(json)),
            "atRest": encryption.plan == nil ? .null : encryption.json,
        ]
    }

    /// Returns the part of the report about one node.
    func json(_ node: Node) -> JSON {
        var members: [JSON.Member] = [
            .init("node", .integer(node.node.id.rawValue)), .init("name", .string(node.node.name)),
            .init("address", .string(node.node.address)),
            .init("addresses", .strings(node.node.addresses)),
            .init("locality", .string(node.node.locality)),
            .init("reachable", .bool(node.status != nil)),
        ]
        guard let status = node.status else {
            return .object(members + [.init("problem", .string(node.problem))])
        }
        members += [
            .init("state", .string(status.state)), .init("security", .string(status.security)),
            .init("release", .string(status.release)),
            .init("ready", .bool(status.unreadyReasons.isEmpty)),
            .init("unreadyReasons", .strings(status.unreadyReasons)),
            .init("http", status.httpOrigin.isEmpty ? .null : .string(status.httpOrigin)),
            .init("warnings", .strings(status.warnings)),
            .init("faultInjection", .bool(status.counters.faultInjection > 0)),
            .init("faultsInForce", .integer(max(1, status.counters.faultInjection) - 1)),
            .init("boot", .integer(status.boot.rawValue)),
            .init("epoch", .integer(status.epoch.rawValue)),
            .init("uptimeMs", .integer(status.uptimeMilliseconds)),
            .init("counters", StatusReport.json(status.counters)),
            .init("clock", status.clock.json), .init("space", status.space.json),
            .init("peers", .array(status.peers.map(StatusReport.json))),
            .init("auditTablet", .integer(status.auditTablet.rawValue)),
            .init("tablets", .array(status.tablets.map(json))),
        ]
        return .object(members)
    }

    private static func json(_ counters: NodeStatus.Counters) -> JSON {
        let named: [(String, UInt64)] = [
            ("logSyncs", counters.logSyncs), ("logBytesWritten", counters.logBytesWritten),
            ("logSegmentsUsed", counters.logSegmentsUsed),
            ("logSegmentsTotal", counters.logSegmentsTotal),
            ("logBytesReserved", counters.logBytesReserved),
            ("tabletBytesOnDisk", counters.tabletBytesOnDisk),
            ("storeBytesWritten", counters.storeBytesWritten),
            ("diskFreeBytes", counters.diskFreeBytes),
            ("memoryResidentBytes", counters.memoryResidentBytes),
            ("cpuMicroseconds", counters.cpuMicroseconds),
            ("longestTurnMicroseconds", counters.longestTurnMicroseconds),
            ("longestTurnCpuMicroseconds", counters.longestTurnCPUMicroseconds),
            ("clientConnections", counters.clientConnections), ("requests", counters.requests),
            ("elections", counters.elections), ("snapshotsSent", counters.snapshotsSent),
            ("snapshotsInstalled", counters.snapshotsInstalled),
            ("snapshotBytesHeldMax", counters.snapshotBytesHeldMax),
            ("damagedEntries", counters.damagedEntries),
            ("appliesDelayed", counters.appliesDelayed),
            ("scrubbedBytes", counters.scrubbedBytes),
            ("messagesRelayed", counters.messagesRelayed),
            ("groupsResting", counters.groupsResting), ("answerBytes", counters.answerBytes),
            ("clockHandOvers", counters.clockHandOvers), ("clockStops", counters.clockStops),
            ("untimelyEntries", counters.untimelyEntries),
            ("entriesRepaired", counters.entriesRepaired),
            ("tabletsRepaired", counters.tabletsRepaired),
            ("storesRebuilt", counters.storesRebuilt),
            ("storeBytesTaken", counters.storeBytesTaken),
            ("storeBytesWaiting", counters.storeBytesWaiting),
            ("openTransactions", counters.openTransactions),
            ("writesHeld", counters.writesHeld), ("cacheHits", counters.cacheHits),
            ("cacheMisses", counters.cacheMisses),
            ("writeMemoryBytes", counters.writeMemoryBytes),
            ("connectionsRefused", counters.connectionsRefused),
            ("requestsDenied", counters.requestsDenied),
            ("certificateSecondsLeft", counters.certificateSecondsLeft),
            ("auditBytesWaiting", counters.auditBytesWaiting),
            ("auditEventsLost", counters.auditEventsLost),
            ("diskSizeBytes", counters.diskSizeBytes),
            ("networkBytesSent", counters.networkBytesSent),
            ("energyMicrojoules", counters.energyMicrojoules),
            ("operations", counters.operations), ("predictedFailure", counters.predictedFailure),
            ("diskReserveBytes", counters.diskReserveBytes),
            ("diskShort", counters.diskShort),
            ("scanSteps", counters.scanSteps),
            ("purges", counters.purges),
            ("replicaMemoryBytes", counters.replicaMemoryBytes),
            ("memoryExcessBytes", counters.memoryExcessBytes),
        ]
        return .object(named.map { .init($0.0, .integer($0.1)) })
    }

    private static func json(_ peer: NodeStatus.Peer) -> JSON {
        [
            "node": .integer(peer.node.rawValue), "connected": .bool(peer.isConnected),
            "roundTripMicros": .integer(peer.roundTripMicroseconds),
            "problem": .string(peer.problem), "answering": .bool(peer.isAnswering),
            "relay": peer.relay == NodeID(0) ? .null : .integer(peer.relay.rawValue),
            "bytesPerSecond": .integer(peer.bytesPerSecond),
            "queuedBytes": .integer(peer.queuedBytes), "full": .bool(peer.isFull),
        ]
    }

    private func json(_ tablet: NodeStatus.Tablet) -> JSON {
        [
            "tablet": .integer(tablet.tablet.rawValue), "role": .string(tablet.role),
            "term": .integer(tablet.term), "leader": .integer(tablet.leader.rawValue),
            "first": .integer(tablet.first), "last": .integer(tablet.last),
            "commit": .integer(tablet.commit), "applied": .integer(tablet.applied),
            "flushed": .integer(tablet.flushed), "lag": .integer(lag(tablet)),
            "lastVersion": .string("\(tablet.lastVersion)"),
            "historyFloor": .string("\(tablet.historyFloor)"),
            "oldestScan": .string("\(tablet.oldestScan)"),
            "logDigest": .string(hexadecimal(tablet.logDigest, digits: 16)),
            "contentDigest": .string(hexadecimal(tablet.contentDigest, digits: 16)),
            "contentDigestVersion": .string("\(tablet.contentDigestVersion)"),
            "bytesOnDisk": .integer(tablet.bytesOnDisk), "sessions": .integer(tablet.sessions),
            "health": .string(tablet.health), "space": tablet.space?.json ?? .null,
            "requestsPerSecond": .integer(tablet.requestsPerSecond),
        ]
    }
}

extension NodeStatus.Clock {
    /// For scripts.
    package var json: JSON {
        [
            "state": .string(state), "timeMs": .integer(time.milliseconds),
            "errorMs": .integer(errorMilliseconds), "stepMs": .integer(stepMilliseconds),
            "known": .integer(known), "members": .integer(members),
            "aheadMs": .integer(aheadMilliseconds),
        ]
    }
}
