import Histogram
import TenonChecker
import TenonOperations
import TenonText
import TenonWire

/// The results of an ``AgingBench``.
struct AgingReport: EncodableAsFields {
    /// The first wrong answer; nil if every read was correct.
    private(set) var violation: String?
    private let bench: AgingBench
    private let clients: Int
    private let seconds: Double
    private let recordsPerSecond: Double
    /// The size of the live keys and values.
    private let liveBytes: Int
    private let readsUnderLoad: Histogram<UInt64>
    private var readsAfterRest = BenchPart.emptyHistogram
    private var scanStepsPerRead = 0.0
    /// The nodes after the rest. Their figures include all keyspaces.
    private var nodes: [NodeStatus] = []

    init(_ bench: AgingBench, afterWriting workers: [AgingWorker], for duration: Duration) {
        self.bench = bench
        clients = workers.count
        seconds = duration / .seconds(1)
        recordsPerSecond = Double(workers.reduce(0) { $0 + $1.written }) / seconds
        liveBytes = workers.reduce(0) { $0 + $1.load.liveCount * $1.load.recordBytes }
        readsUnderLoad = AgingReport.latencies(of: workers)
    }

    /// Adds the reads after the rest, which ran between the two status reports.
    mutating func finish(_ workers: [AgingWorker], before: StatusReport, after: StatusReport) {
        violation = workers.lazy.compactMap(\.violation).first
        readsAfterRest = AgingReport.latencies(of: workers)
        nodes = after.nodes.compactMap(\.status)
        let steps = BenchReport.nodes(before: before, after: after).map { Double($0.scanSteps) }
        scanStepsPerRead = steps.reduce(0, +) / Double(readsAfterRest.totalCount)
    }

    private static func latencies(of workers: [AgingWorker]) -> Histogram<UInt64> {
        var histogram = BenchPart.emptyHistogram
        for latency in workers.flatMap(\.latencies) {
            histogram.record(UInt64(latency / .microseconds(1)))
        }
        return histogram
    }

    var fields: JSONFields {
        let nodes = nodes.map { node in
            node.sizes.reduce(["name": node.name] as JSONFields) {
                $0.adding([$1.name + "Bytes": $1.bytes])
            }
        }
        return [
            "workload": bench.kind.rawValue, "keyspace": bench.plan.keyspace, "clients": clients,
            "clientThreads": bench.plan.clientThreads, "valueSize": bench.plan.keys.valueSize,
            "keys": bench.plan.keys.count, "history": bench.history, "liveBytes": liveBytes,
            "seconds": JSON.decimal(seconds, digits: 3), "verified": violation == nil,
            "recordsPerSecond": JSON.decimal(recordsPerSecond, digits: 1), "nodes": nodes,
            "readMicrosUnderLoad": readsUnderLoad.fields,
            "readMicrosAfterRest": readsAfterRest.fields,
            "scanStepsPerRead": JSON.decimal(scanStepsPerRead, digits: 1),
        ]
    }

    /// The report for a person.
    var text: String {
        let table = TextTable(
            header: ["node"] + (nodes.first?.sizes.map(\.name) ?? []),
            rows: nodes.map { [$0.name] + $0.sizes.map { ByteSize.rounded($0.bytes) } })
        return """
            \(bench.kind.rawValue): \(Int(recordsPerSecond)) records/s (\(clients) clients, \
            \(ByteSize.rounded(UInt64(liveBytes))) in \(bench.plan.keys.count) live keys, written \
            \(bench.history) times, \(JSON.decimal(seconds, digits: 1).text) s)
            reads under load: \(readsUnderLoad.text)
            reads after the rest: \(readsAfterRest.text)
            scan steps per read: \(JSON.decimal(scanStepsPerRead, digits: 1).text)
            values: \(violation ?? "all correct")

            \(table)
            """
    }
}

extension NodeStatus {
    /// The sizes that must follow the live data. Live data and garbage lie in tables or memtables.
    /// The memory is that of memtables, log entries, indexes and sessions.
    fileprivate var sizes: [(name: String, bytes: UInt64)] {
        [
            ("table", counters.tabletBytesOnDisk), ("live", space.liveBytes),
            ("garbage", space.reclaimableBytes &+ space.retainedBytes),
            ("memory", counters.writeMemoryBytes &+ counters.replicaMemoryBytes),
            ("resident", counters.memoryResidentBytes),
        ]
    }
}
