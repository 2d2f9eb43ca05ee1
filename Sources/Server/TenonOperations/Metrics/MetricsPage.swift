import TenonCore
import TenonText
import TenonWire

/// All metrics of a node. No label is a tablet, a key or a client.
///
/// `Docs/Reference/Metrics.md` is generated from the texts in this type.
struct MetricsPage {
    let reading: NodeReading
    let status: NodeStatus
    let check: TopologyCheck
    let server: ServerFigures
    private let events: [Notice.Event: UInt64]
    var page = PrometheusText()

    init(
        _ reading: NodeReading, _ check: TopologyCheck, _ server: ServerFigures,
        events: [Notice.Event: UInt64]
    ) {
        self.reading = reading
        self.check = check
        self.server = server
        self.events = events
        status = reading.status
        addLatency()
        addTraffic()
        addErrors()
        addSaturation()
        addAdmission()
        addQuotas()
        addReplicas()
        addTransactions()
        addPeers()
        addSurvival()
        addFindings()
        addRepair()
        addDamage()
        addComparison()
        addStorage()
        addGarbage()
        addUpkeep()
        addPair()
    }

    var bytes: [UInt8] { page.bytes }
    var counters: NodeStatus.Counters { status.counters }
    var metrics: NodeMetrics { reading.metrics }

    func count(_ kinds: Notice.Event...) -> UInt64 {
        kinds.reduce(0) { $0 + events[$1, default: 0] }
    }

    /// Adds a series for each keyspace and each operation that has occurred. Puts and gets always
    /// have a series, so that a rate also counts their first requests.
    private mutating func addByOperation(
        _ add: (inout PrometheusText, KeyspaceMetrics.Requests, PrometheusText.Labels) -> Void
    ) {
        for keyspace in metrics.keyspaces {
            for kind in RequestKind.allCases {
                let isUsual = keyspace.id?.isSystem == false && (kind == .put || kind == .get)
                guard isUsual || keyspace[kind].duration.count + keyspace[kind].slow > 0 else {
                    continue
                }
                add(&page, keyspace[kind], ["op": "\(kind)", "keyspace": keyspace.name])
            }
        }
    }

    private mutating func addByKeyspace(_ histogram: (KeyspaceMetrics) -> DurationHistogram) {
        for keyspace in metrics.keyspaces
        where keyspace.id?.isSystem == false || histogram(keyspace).count > 0 {
            page.add(histogram(keyspace), ["keyspace": keyspace.name])
        }
    }

    private mutating func addLatency() {
        page.begin(
            .histogram, "request_duration_seconds", "Time from a served request to its answer.")
        addByOperation { $0.add($1.duration, $2) }
        page.begin(
            .histogram, "admission_wait_seconds",
            "Time from the arrival of an entry's first write to the entry's proposal.")
        addByKeyspace(\.admissions)
        page.begin(.histogram, "commit_duration_seconds", "Time from a proposal to its commit.")
        addByKeyspace(\.commits)
        page.histogram(
            "apply_duration_seconds", "Time that a committed entry waits until it is applied.",
            metrics.applies)
        page.begin(
            .histogram, "read_confirm_duration_seconds",
            "Time until a majority confirms a round of reads.")
        addByKeyspace(\.readConfirmations)
        page.begin(
            .histogram, "probe_duration_seconds",
            "Time of the node's own writes to the audit log, as a client of the cluster.")
        if let probes = server.probes { page.add(probes.durations, ["op": "txn"]) }
    }

    private mutating func addTraffic() {
        page.begin(.counter, "requests_total", "Served requests.")
        addByOperation { $0.add($1.duration.count, $2) }
        page.begin(.counter, "request_bytes_total", "Bytes of served requests.")
        addByOperation { $0.add($1.requestBytes, $2) }
        page.begin(.counter, "response_bytes_total", "Bytes of the answers to served requests.")
        addByOperation { $0.add($1.responseBytes, $2) }
        page.begin(.counter, "client_connections_opened_total", "Accepted connections of clients.")
        page.add(metrics.connectionsOpened, ["protocol": "tenon"])
        page.add(server.http.opened, ["protocol": "http"])
        page.begin(.gauge, "client_connections", "Open connections of clients.")
        page.add(counters.clientConnections, ["protocol": "tenon"])
        page.add(server.http.connections, ["protocol": "http"])
        page.begin(.counter, "http_responses_total", "Answers at the HTTP address.")
        for (code, count) in server.http.answers.sorted(by: { $0.key < $1.key }) {
            page.add(count, ["code": "\(code)"])
        }
        page.counter(
            "network_sent_bytes_total", "Bytes for clients and other nodes, without TLS and TCP.",
            counters.networkBytesSent)
        page.counter(
            "peer_messages_sent_total", "Messages for other nodes, without snapshots.",
            reading.metrics.peerMessagesSent)
        page.gauge(
            "archive_bytes", "Old entries on the disk for nodes that lack them.",
            reading.metrics.archiveBytes)
        page.counter(
            "archive_sent_bytes_total", "Such entries that were sent instead of snapshots.",
            reading.metrics.archiveBytesSent)
    }

    private mutating func addErrors() {
        page.begin(
            .counter, "refusals_total",
            "Refused requests. The reasons notLeader and staleDescriptor are normal routing.")
        for keyspace in metrics.keyspaces {
            for reason in Refusal.Reason.allCases {
                page.add(keyspace[reason], ["reason": "\(reason)", "keyspace": keyspace.name])
            }
        }
        page.begin(
            .counter, "unknown_outcomes_total", "Writes that were answered with an unknown outcome."
        )
        for keyspace in metrics.keyspaces {
            page.add(keyspace.unknownOutcomes, ["keyspace": keyspace.name])
        }
        page.begin(.counter, "slow_operations_total", "Requests that took longer than --slow.")
        addByOperation { $0.add($1.slow, $2) }
        page.begin(.counter, "probe_failures_total", "Failed writes of the node to the audit log.")
        if let probes = server.probes { page.add(probes.failures, ["op": "txn"]) }
        page.begin(.counter, "connections_refused_total", "Connections that the node has refused.")
        page.add(counters.connectionsRefused, ["reason": "certificate"])
        page.add(server.http.refused, ["reason": "httpLimit"])
        page.counter(
            "audit_events_lost_total", "Events that did not fit into the queue of the audit log.",
            counters.auditEventsLost)
        page.gauge(
            "master_key_failing", "1 if the node could not open its keys at a start.",
            UInt64(status.masterKey?.canStart == false ? 1 : 0))
    }

    private mutating func addSaturation() {
        page.histogram(
            "loop_turn_duration_seconds", "Time of a turn of the event loop.", metrics.loopTurns)
        page.counter(
            "loop_busy_seconds_total", "Time in which the event loop had work.",
            Double(metrics.loopTurns.sumMicroseconds) / 1e6)
        page.gauge("requests_waiting", "Requests without an answer.", metrics.requestsWaiting)
        page.gauge(
            "writes_held", "Writes that wait until the stores catch up.", counters.writesHeld)
        page.gauge(
            "request_memory_bytes", "Memory of waiting requests and unread answers.",
            UInt64(metrics.requestBytes) + counters.answerBytes)
        page.gauge(
            "request_memory_limit_bytes", "The bound of tenon_request_memory_bytes.",
            metrics.requestMemoryBytesMax)
        page.gauge(
            "replica_memory_bytes", "Memory of table indexes, sessions and recent changes.",
            counters.replicaMemoryBytes)
        page.gauge(
            "memory_excess_bytes", "Memory of replicas and writes that does not fit the budget.",
            counters.memoryExcessBytes)
        page.gauge(
            "disk_reserve_bytes", "Free space below which the node takes only reads and deletes.",
            counters.diskReserveBytes)
        page.gauge("disk_short", "1 if the disk has less than this reserve.", counters.diskShort)
        page.gauge("disk_free_bytes", "Free space for the data folder.", counters.diskFreeBytes)
        page.gauge("disk_size_bytes", "Size of the data folder's disk.", counters.diskSizeBytes)
        page.begin(.gauge, "log_segments", "Segments of the write-ahead log.")
        let (used, total) = (counters.logSegmentsUsed, counters.logSegmentsTotal)
        page.add(used, ["state": "used"])
        page.add(total - min(used, total), ["state": "free"])
        page.counter(
            "stderr_dropped_lines_total", "Log lines that standard error has not taken.",
            server.droppedLogLines)
        page.gauge("process_open_fds", "Open file descriptors.", server.openFiles)
        page.gauge("process_max_fds", "The limit of file descriptors.", server.filesMax)
        page.gauge(
            "process_resident_memory_bytes", "Resident memory.", counters.memoryResidentBytes)
        page.gauge(
            "process_start_time_seconds", "Start of the process, in Unix time.",
            server.startedAt.milliseconds / 1_000)
        page.counter(
            "process_cpu_seconds_total", "User and system time of the process.",
            Double(counters.cpuMicroseconds) / 1e6)
    }
}
