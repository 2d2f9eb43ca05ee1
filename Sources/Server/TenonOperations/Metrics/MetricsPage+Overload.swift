import TenonText
import TenonWire

/// The metrics of admission and quotas.
extension MetricsPage {
    /// Adds the state of the node's queues.
    mutating func addAdmission() {
        page.gauge(
            "admission_running", "Cost of the running requests, in small puts.",
            metrics.admissionRunning)
        page.gauge(
            "admission_window", "The cost from which requests wait for their turn.",
            metrics.admissionWindow)
        page.begin(.gauge, "admission_queued", "Requests that wait for their turn.")
        for keyspace in metrics.keyspaces where keyspace.id?.isSystem == false {
            page.add(keyspace.queued, ["keyspace": keyspace.name])
        }
        page.begin(
            .counter, "admission_refusals_total",
            "Requests above the keyspace's rate, or above the node's capacity.")
        for keyspace in metrics.keyspaces where keyspace.id?.isSystem != true {
            page.add(keyspace.overRate, ["cause": "rate", "keyspace": keyspace.name])
            page.add(keyspace.overCapacity, ["cause": "capacity", "keyspace": keyspace.name])
        }
        page.counter(
            "snapshot_chunks_paced_total", "Chunks of snapshots that have yielded to requests.",
            metrics.snapshotChunksPaced)
    }

    /// Adds the limits of the keyspaces that have some.
    mutating func addQuotas() {
        let quotas = metrics.keyspaces.compactMap { figures in
            figures.id.flatMap { reading.directory.keyspace($0) }.map {
                (name: $0.name, quota: $0.quota, bytes: figures.quotaBytes)
            }
        }
        page.begin(.gauge, "quota_rate_limit", "The --max-rate of a keyspace, for all nodes.")
        for (name, quota, _) in quotas {
            if let rate = quota.rateMax { page.add(rate, ["keyspace": name]) }
        }
        page.begin(.gauge, "quota_limit_bytes", "The --max-bytes of a keyspace.")
        for (name, quota, _) in quotas {
            if let bytes = quota.bytesMax { page.add(bytes, ["keyspace": name]) }
        }
        page.begin(.gauge, "quota_used_bytes", "The data on all nodes that counts towards it.")
        for (name, quota, bytes) in quotas where quota.bytesMax != nil {
            page.add(bytes, ["keyspace": name])
        }
    }
}
