import TenonCore
import TenonPlacement
package import TenonText
package import TenonWire

/// The data of the console. Its size does not depend on the number of tablets.
struct Overview: Sendable {
    /// The largest numbers of keyspaces, events and findings.
    static let keyspacesMax = 200
    private static let eventsMax = 200
    private static let findingsMax = 50

    fileprivate let members: [JSON.Member]
    fileprivate let tablets: [TabletRow]

    fileprivate init(_ survey: ClusterSurvey) {
        let rows = TabletRow.all(in: survey)
        let byKeyspace = Dictionary(grouping: rows, by: \.tablet.keyspace)
        let keyspaces = survey.check.keyspaces
        let ordered = keyspaces.filter { !$0.id.isSystem } + keyspaces.filter(\.id.isSystem)
        let encryption = EncryptionReport(survey.directory.encryption, survey.status.nodes)
        let verdict = survey.status.verdict()
        let findings = verdict?.findings ?? []
        let backups = survey.directory.backups.map {
            survey.directory.json(of: $0, at: survey.time)
        }
        tablets = TabletRow.mostNotable(of: rows)
        members = [
            .init("timeMs", .integer(survey.time.milliseconds)),
            .init("servedBy", .string(survey.own.name)),
            .init("unreadyReasons", .strings(survey.own.unreadyReasons)),
            .init("cluster", .string("\(survey.own.cluster)")),
            .init("security", .string(survey.own.security)),
            .init("atRest", .string(encryption.summary)),
            .init("mode", .string(ClusterMode(survey.check).rawValue)),
            .init("findings", .array(findings.prefix(Self.findingsMax).map(\.json))),
            .init("findingCount", .integer(findings.count)),
            .init("stopped", .strings(verdict?.keyspaces(.stopped) ?? [])),
            .init("atRisk", .strings(verdict?.keyspaces(.atRisk) ?? [])),
            .init("repair", RepairReport(survey.directory).json),
            .init("tabletCount", .integer(rows.count)),
            .init("keyspaceCount", .integer(keyspaces.count)),
            .init("nodes", .array(survey.status.nodes.map(survey.json))),
            .init(
                "keyspaces",
                .array(
                    ordered.prefix(Self.keyspacesMax).map {
                        survey.json($0, byKeyspace[$0.id] ?? [])
                    })),
            .init("drills", .array(survey.directory.drills.map(\.json))),
            .init(
                "levelToRehearse",
                survey.check.levelToRehearse(in: survey.directory).map { .string($0.name) } ?? .null
            ),
            .init("backups", .array(backups)),
            .init("pair", PairState(of: survey.directory, at: survey.time)?.overview ?? .null),
            .init("comparison", survey.directory.comparison?.json ?? .null),
            .init("verification", survey.directory.verification?.json ?? .null),
            .init("events", .array(Self.events(of: survey))),
            .init("history", survey.history.json),
        ]
    }

    /// Returns the newest events of all nodes, newest first.
    private static func events(of survey: ClusterSurvey) -> [JSON] {
        let all = survey.directory.nodes.flatMap { node in
            (survey.sightings[node.id]?.report.events ?? []).map { (node: node.name, event: $0) }
        }
        return all.reversed().sorted { $0.event.time > $1.event.time }.prefix(eventsMax).map {
            $0.event.json(on: $0.node)
        }
    }
}

extension ClusterSurvey {
    /// Returns the data of the console for a principal with `rights`.
    package func overview(for rights: Rights) -> JSON {
        let overview = cache.withLock { cache in
            let overview = cache.overview ?? Overview(self)
            cache.overview = overview
            return overview
        }
        let tablets = overview.tablets.map { $0.json(in: self, for: rights) }
        return .object(overview.members + [.init("tablets", .array(tablets))])
    }

    /// Returns a node. If the node does not answer, its figures are the last known ones.
    fileprivate func json(_ member: StatusReport.Node) -> JSON {
        let (node, locality) = (member.node, check.topology.node(member.node.id)?.locality)
        let rates = (member.status?.tablets ?? []).map { UInt64($0.requestsPerSecond) }
        let members: [JSON.Member] = [
            .init("name", .string(node.name)), .init("address", .string(node.address)),
            .init("addresses", .strings(node.addresses)),
            .init("city", locality?.name(at: "city").map(JSON.string) ?? .null),
            .init("dc", locality?.name(at: "dc").map(JSON.string) ?? .null),
            .init("host", locality?.name(at: "host").map(JSON.string) ?? .null),
            .init("witness", .bool(node.isWitness)), .init("state", .string(node.state.name)),
            .init("reachable", .bool(member.status != nil)),
            .init("problem", .string(member.problem)),
            .init("leads", .integer(directory.tablets.count { $0.leader == node.id })),
            .init("requestsPerSecond", .integer(rates.reduce(0, +))),
        ]
        guard let sighting = sightings[node.id] else { return .object(members) }
        let (last, counters) = (sighting.report.status, sighting.report.status.counters)
        let figures: [JSON.Member] = [
            .init("seenAtMs", .integer(sighting.time.milliseconds)),
            .init("release", .string(last.release)), .init("http", .string(last.httpOrigin)),
            .init("unreadyReasons", .strings(last.unreadyReasons)),
            .init("warnings", .strings(last.warnings)), .init("clock", .string(last.clock.state)),
            .init("faultInjection", .bool(counters.faultInjection > 0)),
            .init("uptimeMs", .integer(last.uptimeMilliseconds)),
            .init("replicas", .integer(last.tablets.count)),
            .init("diskFreeBytes", .integer(counters.diskFreeBytes)),
            .init("diskSizeBytes", .integer(counters.diskSizeBytes)),
            .init("diskReserveBytes", .integer(counters.diskReserveBytes)),
            .init("storeBytes", .integer(counters.tabletBytesOnDisk)),
            .init("logBytes", .integer(counters.logBytesReserved)),
            .init("memoryBytes", .integer(counters.memoryResidentBytes)),
            .init("cpuMicros", .integer(sighting.report.history.last?[.cpuMicros] ?? 0)),
            .init("peers", .array(last.peers.map(json))),
        ]
        return .object(members + figures)
    }

    private func json(_ peer: NodeStatus.Peer) -> JSON {
        [
            "node": name(of: peer.node), "answering": .bool(peer.isAnswering),
            "relay": name(of: peer.relay), "problem": .string(peer.problem),
            "roundTripMicros": .integer(peer.roundTripMicroseconds),
            "bytesPerSecond": .integer(peer.bytesPerSecond),
            "queuedBytes": .integer(peer.queuedBytes), "full": .bool(peer.isFull),
        ]
    }

    /// The history of the whole cluster: the sums of all counts, and the worst of all percentiles.
    /// It ends with the last second that all answering nodes have reported.
    var history: [HistoryPoint] {
        let end = answeringNodes.compactMap { sightings[$0.id]?.report.history.last?.time }.min()
        return HistoryPoint.sum(
            of: sightings.values.map(\.report.history), step: 1_000, count: HistoryPoint.keptMax,
            until: end ?? WallTime(milliseconds: 0))
    }
}

extension PairState {
    /// The data of the picture. Only a standby knows the follower.
    fileprivate var overview: JSON {
        [
            "role": .string(pairing.role.name), "term": .integer(newestTerm),
            "partnerEndpoints": .string(pairing.partnerEndpoints),
            "lagMs": lag.map { .integer($0.wholeMilliseconds) } ?? .null,
            "follower": progress?.overview ?? .null,
        ]
    }
}

extension StandbyProgress {
    fileprivate var overview: JSON {
        let result: JSON? = comparison.map {
            [
                "timeMs": .integer($0.beganAt.wallTime.milliseconds),
                "differences": .integer($0.differences),
            ]
        }
        return [
            "location": .string(location), "copying": .bool(isCopying),
            "newestMs": newest == .zero ? .null : .integer(newest.wallTime.milliseconds),
            "delayMs": .integer(delay.wholeMilliseconds), "comparison": result ?? .null,
        ]
    }
}

extension VerificationRecord {
    fileprivate var json: JSON {
        ["failed": .integer(failed), "timeMs": .integer(ranAt.milliseconds)]
    }
}

extension DrillRecord {
    fileprivate var json: JSON {
        [
            "name": .string(name), "level": isOfRecovery ? .null : .string(level.name),
            "passed": .bool(hasPassed),
            "gapMs": .integer(gap.wholeMilliseconds), "lost": .integer(lost),
            "ranAtMs": .integer(ranAt.milliseconds),
            "passedAtMs": passedAt.milliseconds == 0 ? .null : .integer(passedAt.milliseconds),
        ]
    }
}
