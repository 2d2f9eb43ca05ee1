import TenonCore
import TenonText
import TenonWire

/// The metrics about replicas, other nodes, survival and upkeep.
extension MetricsPage {
    /// Groups `parts` by the label of their keyspace.
    func byLabel<Part>(_ parts: [Part], _ keyspace: (Part) -> KeyspaceID)
        -> [(name: String, parts: [Part])]
    {
        let named = Set(metrics.keyspaces.compactMap(\.id))
        let groups = Dictionary(grouping: parts) {
            named.contains(keyspace($0)) ? keyspace($0) : nil
        }
        return metrics.keyspaces.map { ($0.name, groups[$0.id] ?? []) }
    }

    mutating func addReplicas() {
        let keyspaces = byLabel(reading.replicas, \.status.keyspace)
        page.begin(.gauge, "replicas", "Replicas on this node.")
        for (name, replicas) in keyspaces {
            let leaders = replicas.count { $0.status.leader == status.node }
            let witnesses = replicas.count { $0.status.role == "witness" }
            page.add(leaders, ["keyspace": name, "role": "leader"])
            page.add(replicas.count - leaders - witnesses, ["keyspace": name, "role": "follower"])
            page.add(witnesses, ["keyspace": name, "role": "witness"])
        }
        page.begin(.gauge, "tablets_leaderless", "Replicas on this node that know no leader.")
        for (name, replicas) in keyspaces {
            let count = replicas.count { $0.status.leader == NodeID(0) }
            page.add(count, ["keyspace": name])
        }
        page.begin(.gauge, "store_bytes", "Size of the tables on this node.")
        for (name, replicas) in keyspaces {
            page.add(replicas.reduce(0) { $0 + $1.status.bytesOnDisk }, ["keyspace": name])
        }
        page.counter("elections_total", "Elections that replicas have begun.", counters.elections)
        page.begin(.counter, "leadership_transfers_total", "Hand-overs that leaders have begun.")
        for reason in NodeMetrics.TransferReason.allCases {
            page.add(metrics.transfers[reason] ?? 0, ["reason": reason.rawValue])
        }
        page.begin(.counter, "snapshots_total", "Snapshots that have ended.")
        page.add(counters.snapshotsSent, ["direction": "sent", "result": "done"])
        page.add(count(.snapshotSendFailed), ["direction": "sent", "result": "failed"])
        page.add(counters.snapshotsInstalled, ["direction": "received", "result": "done"])
        page.add(count(.snapshotReceiveFailed), ["direction": "received", "result": "failed"])
    }

    mutating func addTransactions() {
        let keyspaces = byLabel(reading.replicas, \.status.keyspace)
        page.begin(
            .gauge, "transactions_open",
            "Transactions over tablets that hold locks, in the tablets that this node leads.")
        for (name, replicas) in keyspaces {
            page.add(replicas.reduce(0) { $0 + $1.openTransactions }, ["keyspace": name])
        }
        page.begin(.gauge, "transaction_age_seconds", "Age of the oldest of these transactions.")
        for (name, replicas) in keyspaces {
            let age = replicas.map { $0.oldestVoteAge(at: status.clock.time) }.max() ?? .zero
            page.add(Double(age.wholeMilliseconds) / 1e3, ["keyspace": name])
        }
    }

    mutating func addPeers() {
        let peers = status.peers.map { ($0, reading.directory.node($0.node)?.name ?? "\($0.node)") }
        let lags = Dictionary(grouping: reading.replicas.flatMap(\.lags), by: \.node)
        page.begin(.gauge, "peer_connected", "1 if the other node answers this node's heartbeats.")
        for (peer, name) in peers { page.add(peer.isAnswering ? 1 : 0, ["peer": name]) }
        page.begin(.gauge, "peer_rate_bytes", "Bytes per second that the other node has confirmed.")
        for (peer, name) in peers { page.add(peer.bytesPerSecond, ["peer": name]) }
        page.begin(.gauge, "peer_queued_bytes", "Bytes for the other node that wait or travel.")
        for (peer, name) in peers { page.add(peer.queuedBytes, ["peer": name]) }
        page.begin(.gauge, "peer_line_full", "1 if data waits for the line to the other node.")
        for (peer, name) in peers { page.add(peer.isFull ? 1 : 0, ["peer": name]) }
        page.begin(.histogram, "peer_round_trip_seconds", "Round trips of heartbeats.")
        for (peer, name) in peers {
            page.add(metrics.roundTrips[peer.node] ?? DurationHistogram(), ["peer": name])
        }
        page.begin(
            .gauge, "replication_lag_entries",
            "Committed entries that the other node lacks, in the tablets that this node leads.")
        for (peer, name) in peers {
            page.add(lags[peer.node]?.reduce(0) { $0 + $1.entries } ?? 0, ["peer": name])
        }
        page.begin(.gauge, "replication_lag_seconds", "Age of the oldest of these entries.")
        for (peer, name) in peers {
            let now = status.clock.time
            let since = min(now, lags[peer.node]?.map(\.since).min() ?? now)
            page.add(Double(now.milliseconds - since.milliseconds) / 1e3, ["peer": name])
        }
        page.counter(
            "messages_relayed_total", "Messages that this node has forwarded between other nodes.",
            counters.messagesRelayed)
        page.gauge(
            "clock_error_seconds", "Distance of this node's clock from the cluster's time.",
            Double(status.clock.errorMilliseconds) / 1e3)
        page.gauge(
            "clock_stopped", "1 if the cluster's time stands still after a step of the clocks.",
            status.clock.isStopped ? 1 : 0)
        page.gauge(
            "clock_ahead_seconds", "Distance by which the cluster's time is ahead of the clocks.",
            Double(status.clock.aheadMilliseconds) / 1e3)
    }

    mutating func addSurvival() {
        let labels = byLabel(check.keyspaces, \.id).filter { !$1.isEmpty }
        page.begin(
            .gauge, "spare_failures",
            "Further nodes, datacenters or cities that may fail; -1 if a tablet does not serve.")
        for (name, keyspaces) in labels {
            for level in FailureLevel.allCases {
                let counts = keyspaces.compactMap { check.spareFailures(of: $0, at: level) }
                if let least = counts.min() {
                    page.add(least, ["keyspace": name, "level": level.name])
                }
            }
        }
        page.begin(
            .gauge, "keyspace_at_risk", "1 if the keyspace would not survive a loss in its policy.")
        for (name, keyspaces) in labels {
            page.add(keyspaces.contains { !$0.risks.isEmpty } ? 1 : 0, ["keyspace": name])
        }
        page.begin(.gauge, "mode", "1 for the largest loss under which the cluster works now.")
        let current = ClusterMode(check)
        for mode in ClusterMode.allCases {
            page.add(mode == current ? 1 : 0, ["mode": mode.rawValue])
        }
        page.gauge(
            "predicted_failure", "1 if the node's disk or network is ten times slower than usual.",
            counters.predictedFailure)
    }

    mutating func addDamage() {
        page.gauge(
            "replicas_quarantined", "Replicas that serve no request because of damage.",
            reading.summary.tablets.count + reading.replicas.count(where: \.isQuarantined))
        page.counter(
            "digest_mismatches_total", "Comparisons in which replicas have differed.",
            count(.digestsDiffer))
        page.begin(.counter, "damage_found_total", "Findings of damaged data.")
        page.add(count(.logDamaged), ["where": "log"])
        page.add(count(.storeDamaged), ["where": "store"])
        page.add(count(.fileDamaged), ["where": "file"])
        page.begin(.counter, "damage_repaired_total", "Replicas that other nodes have repaired.")
        page.add(counters.tabletsRepaired, ["where": "log"])
        page.add(counters.storesRebuilt, ["where": "store"])
        page.counter(
            "scrubbed_bytes_total", "Bytes of tables that the scrubber has checked.",
            counters.scrubbedBytes)
    }

    mutating func addComparison() {
        let record = reading.directory.comparison ?? ComparisonRecord()
        func seconds(_ time: WallTime?) -> UInt64 {
            let moment = time?.milliseconds ?? 0
            return (moment - min(moment, status.clock.aheadMilliseconds)) / 1_000
        }
        let (end, due) = (seconds(record.last?.time), seconds(record.progressDueAt))
        page.begin(.gauge, "comparison_tablets", "Tablets in the last comparison of replicas.")
        page.add(record.last?.equal ?? 0, ["result": "equal"])
        page.add(record.differing, ["result": "differing"])
        page.add(record.last?.incomplete ?? 0, ["result": "incomplete"])
        page.gauge(
            "comparison_end_timestamp_seconds", "End of this comparison; 0 before the first.", end)
        page.gauge(
            "comparison_due_timestamp_seconds", "Time of its next progress; 0 if none is planned.",
            due)
    }

    mutating func addStorage() {
        page.histogram(
            "log_sync_duration_seconds", "Time to write and sync a batch of the log.",
            metrics.logSyncs)
        page.counter(
            "log_written_bytes_total", "Bytes written to the log.", counters.logBytesWritten)
        page.counter(
            "store_written_bytes_total", "Bytes written to tables.", counters.storeBytesWritten)
        page.counter(
            "user_written_bytes_total", "Bytes of keys and values that the stores have accepted.",
            counters.storeBytesTaken)
        page.gauge(
            "compaction_backlog_bytes", "Bytes of tables that wait for a merge.",
            reading.replicas.reduce(0) { $0 + $1.compactionBytes })
        page.begin(.counter, "block_cache_lookups_total", "Reads of blocks.")
        page.add(counters.cacheHits, ["result": "hit"])
        page.add(counters.cacheMisses, ["result": "miss"])
    }

    mutating func addGarbage() {
        let keyspaces = byLabel(reading.replicas, \.status.keyspace).map {
            ($0.name, $0.parts.compactMap(\.status.space))
        }
        let sums = keyspaces.map { ($0, ReplicaSpace(sumOf: $1)) }
        page.begin(
            .gauge, "data_bytes",
            "Estimated bytes of tables and memtables that are live, reclaimable or retained.")
        for (name, sum) in sums {
            page.add(sum.liveBytes, ["keyspace": name, "state": "live"])
            page.add(sum.reclaimableBytes, ["keyspace": name, "state": "reclaimable"])
            page.add(sum.retainedBytes, ["keyspace": name, "state": "retained"])
        }
        page.begin(
            .gauge, "garbage_held_bytes",
            "Retained bytes of the leaders that a scan, backup, transaction or legal hold keeps.")
        for (name, spaces) in keyspaces {
            for kind in HistoryHolder.Kind.allCases {
                let held = ReplicaSpace(sumOf: spaces.filter { $0.holder?.kind == kind })
                page.add(held.retainedBytes, ["keyspace": name, "by": "\(kind)"])
            }
        }
        page.begin(.gauge, "tombstones", "Stored deletions of keys and of ranges.")
        for (name, sum) in sums { page.add(sum.tombstones, ["keyspace": name]) }
        page.counter("purges_total", "Rewrites of tables that removed garbage.", counters.purges)
        page.counter(
            "scan_steps_total", "Entries that scans have visited, including garbage.",
            counters.scanSteps)
    }

    mutating func addUpkeep() {
        page.gauge("ready", "1 if /health/ready succeeds.", status.unreadyReasons.isEmpty ? 1 : 0)
        page.begin(.gauge, "build_info", "Always 1. The labels name the node and its release.")
        page.add(1, ["node": status.name, "version": status.release])
        page.begin(.gauge, "feature_level", "The logic version in force, and the newest known one.")
        page.add(reading.directory.logic.inForce.rawValue, ["kind": "cluster"])
        page.add(status.programLogic.rawValue, ["kind": "program"])
        page.gauge(
            "fault_injection_enabled", "1 if operators can make this node fail.",
            min(counters.faultInjection, 1))
        page.begin(
            .gauge, "certificate_expiry_timestamp_seconds",
            "End of the certificate of the node, of its CA, and of the first client to expire.")
        for (role, end) in server.certificates {
            page.add(end.milliseconds / 1_000, ["role": role])
        }
        page.begin(
            .gauge, "drill_passed_timestamp_seconds",
            "End of the last run of a drill that has passed on this cluster; 0 if none has.")
        // A drill writes, so a standby cannot run one.
        if reading.directory.standby == nil,
            let level = check.levelToRehearse(in: reading.directory)
        {
            // A result from an earlier layout would raise an alert that no drill can end.
            for drill in reading.directory.lossDrills where drill.level <= level {
                page.add(
                    drill.passedAt.milliseconds / 1_000,
                    ["drill": drill.name, "level": drill.level.name])
            }
            // Without a series, no alert could fire on a cluster that was never drilled.
            if !reading.directory.lossDrills.contains(where: { $0.level == level }) {
                page.add(0, ["drill": "(none)", "level": level.name])
            }
        }
        page.gauge("backups", "Backups that the cluster knows.", reading.directory.backups.count)
        page.begin(
            .gauge, "backup_closed_timestamp_seconds",
            "Time up to which a backup has all keyspaces; 0 before its first full backup.")
        for backup in reading.directory.backups {
            // An alert compares this time with a clock, so a time that is ahead would hide a lag.
            let closed = backup.completeThrough.wallTime.milliseconds
            let byClocks = closed - min(closed, status.clock.aheadMilliseconds)
            page.add(byClocks / 1_000, ["backup": backup.name])
        }
        page.begin(
            .gauge, "backup_key_not_stored",
            "1 if no export and no recovery key opens the newest backups.")
        page.add(status.problems.contains { $0.kind == .backupKey } ? 1 : 0)
        page.begin(.gauge, "backup_interval_seconds", "Time between two rounds of a backup.")
        for backup in reading.directory.backups {
            page.add(max(1, backup.interval.wholeMilliseconds / 1_000), ["backup": backup.name])
        }
    }
}
