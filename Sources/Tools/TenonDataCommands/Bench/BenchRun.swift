import Glibc
import Histogram
import TenonClient
import TenonCore
import TenonDrills
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// A benchmark with its preparation, its measurement and its check.
struct BenchRun {
    let threads: BenchThreads
    let plan: BenchPlan
    let room: BenchRoom
    /// The number of payments from each account that precede the workload `payment`.
    let history: Int
    /// Watches the machine for pauses; nil without `--probe`.
    let probe: PauseProbe?

    /// Runs the benchmark.
    ///
    /// - Throws: an error before or after the measurement. The report counts the errors of measured
    ///   operations.
    func run() async throws -> BenchReport {
        let keyspace = threads.keyspace(of: 0)
        let data = BenchData(keyspace: keyspace, keys: plan.keys)
        switch plan.workload {
        case .transfer, .closure:
            let account: BenchData.AccountKey = { plan.keys.account($0) }
            let opening = try await data.settledBalance(of: account)
            return try await measure { _ in try await data.compareSum(of: account, with: opening) }
        case .payment:
            return try await measurePayments(data)
        case .job:
            return try await measureJobs(in: keyspace)
        case .conditionalPut:
            return try await measure(.init(versions: data.refill(room))) {
                try await data.compare($0.flatMap(\.written))
            }
        case .put, .get, .mixed, .scan:
            try await data.prepare(room, fills: plan.workload != .put)
            return try await measure { try await data.compare($0.flatMap(\.written)) }
        case .queue, .sessions, .window, .dailySet:
            preconditionFailure("the workload \(plan.workload) belongs to AgingBench")
        }
    }

    private func measurePayments(_ data: BenchData) async throws -> BenchReport {
        let ledger = BenchLedger(keys: plan.keys)
        try await BenchLedgerPast(ledger: ledger, rounds: UInt64(history)).store(in: data.keyspace)
        let account: BenchData.AccountKey = { ledger.balanceKey($0) }
        let opening = try await data.settledBalance(of: account)
        return try await measure { results in
            var found = try await data.compareSum(of: account, with: opening)
            found.add(try await ledger.audit(results.flatMap(\.payments), in: data.keyspace))
            return found
        }
    }

    private func measureJobs(in keyspace: Keyspace) async throws -> BenchReport {
        let queue = BenchQueue(prefix: room.prefix, clients: plan.clients)
        return try await queue.whileConsuming(
            in: keyspace, on: threads.executor(of: 0), seconds: plan.seconds
        ) {
            try await measure(.init(queue: queue)) { results in
                BenchData.Comparison(
                    compared: results.reduce(0) { $0 + $1.latencies.count },
                    mismatches: try await queue.unfinishedLists(in: keyspace))
            }
        }
    }

    /// Runs the clients, and then `check` with their results.
    private func measure(
        _ supplies: BenchWorker.Supplies = .init(),
        check: ([BenchWorker.Result]) async throws -> BenchData.Comparison
    ) async throws -> BenchReport {
        let client = threads.first
        let before = try await StatusReport(asking: client)
        let cpuBefore = BenchRun.cpuSeconds
        let watch = Stopwatch()
        let start = DrillClock.now
        let results = await work(supplies)
        let seconds = watch.seconds
        let cpu = BenchRun.cpuSeconds - cpuBefore
        let pauses = probe?.pauses(since: start)
        let after = try await StatusReport(asking: client)
        let comparison = try await check(results)
        var report = BenchReport(
            plan: plan, seconds: seconds, results: results, comparison: comparison,
            nodes: BenchReport.nodes(before: before, after: after), clientCPUSeconds: cpu)
        report.pauses = pauses.map {
            BenchPauses($0, start: start, results: results, seconds: plan.seconds)
        }
        return report
    }

    private func work(_ supplies: BenchWorker.Supplies) async -> [BenchWorker.Result] {
        let start = ContinuousClock.now
        var random = SeededGenerator(seed: UInt64.random(in: 0 ... .max))
        return await withTaskGroup(of: BenchWorker.Result.self) { group in
            for number in 0..<plan.clients {
                // Seeds that differ by the step of the generator give the same sequence, shifted.
                // So the seeds are random.
                let seed: UInt64 = random.next()
                let work: @Sendable @concurrent () async -> BenchWorker.Result = {
                    await BenchWorker(
                        plan, threads.keyspace(of: number), number: number, seed: seed,
                        supplies: supplies
                    )
                    .run(from: start)
                }
                // Even a preference of nil costs a lock in each async call. Ordinary tasks have none.
                if let executor = threads.executor(of: number) {
                    group.addTask(executorPreference: executor, operation: work)
                } else {
                    group.addTask(operation: work)
                }
            }
            var results: [BenchWorker.Result] = []
            for await result in group { results.append(result) }
            if plan.rate != nil {
                // The time after the last due request belongs to the run. A cancellation ends it.
                try? await Task.sleep(until: start + .seconds(plan.seconds))
            }
            return results
        }
    }

    /// The user and system time of this process, in seconds.
    private static var cpuSeconds: Double {
        var usage = rusage()
        guard unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage) == 0 else { return 0 }
        let seconds: Int = usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
        let microseconds: Int = usage.ru_utime.tv_usec + usage.ru_stime.tv_usec
        return Double(seconds) + Double(microseconds) / 1e6
    }
}

/// The results of a benchmark.
struct BenchReport: Sendable {
    /// The work of a node during the measurement.
    struct Node: Sendable {
        let name: String
        let syncs: UInt64
        let bytesWritten: UInt64
        let scanSteps: UInt64
        let cpuSeconds: Double
    }

    let plan: BenchPlan
    let seconds: Double
    let operations: Int
    let errors: Int
    /// The requests that were due at a fixed rate, but were not sent. They have no latency.
    let unsent: Int
    let problem: String?
    let comparison: BenchData.Comparison
    /// The number of wrong values, found during the measurement or when reading back.
    let mismatches: Int
    let latency: Histogram<UInt64>
    /// The figures for equal parts of the run. They show whether the cluster becomes slower.
    let parts: [BenchPart]
    let nodes: [Node]
    let clientCPUSeconds: Double
    /// The pauses of the machine; nil without `--probe`.
    var pauses: BenchPauses?

    /// Whether every value that was read is correct.
    var isVerified: Bool { violation == nil }
    /// The failed check, for a person; nil if all checks have passed.
    var violation: String? {
        if let change = comparison.sumChange, change != 0 {
            return "the sum of the accounts has changed by \(change)"
        }
        return mismatches == 0 ? nil : "\(mismatches) values differ from the written ones"
    }
    var operationsPerSecond: Double { Double(operations) / seconds }

    init(
        plan: BenchPlan, seconds: Double, results: [BenchWorker.Result],
        comparison: BenchData.Comparison, nodes: [Node], clientCPUSeconds: Double
    ) {
        self.plan = plan
        self.seconds = seconds
        self.comparison = comparison
        self.nodes = nodes
        self.clientCPUSeconds = clientCPUSeconds
        operations = results.reduce(0) { $0 + $1.latencies.count }
        errors = results.reduce(0) { $0 + $1.errors }
        unsent = results.reduce(0) { $0 + $1.unsent }
        problem = results.lazy.compactMap(\.problem).first
        mismatches = results.reduce(comparison.mismatches) { $0 + $1.mismatches }
        parts = BenchPart.cut(results, seconds: plan.seconds)
        latency = parts.reduce(into: BenchPart.emptyHistogram) { $0.add($1.latency) }
    }

    /// Returns the work of each node between two status reports. A node without a status in either
    /// report is left out. If a node restarted meanwhile, only its work after the restart counts.
    static func nodes(before: StatusReport, after: StatusReport) -> [Node] {
        after.nodes.compactMap { node in
            guard let after = node.status,
                let before = before.nodes.first(where: { $0.node.id == node.node.id })?.status
            else { return nil }
            let now = after.counters
            let then = after.boot == before.boot ? before.counters : NodeStatus.Counters()
            return Node(
                name: node.node.name, syncs: now.logSyncs &- then.logSyncs,
                bytesWritten: now.logBytesWritten &- then.logBytesWritten
                    &+ now.storeBytesWritten &- then.storeBytesWritten,
                scanSteps: now.scanSteps &- then.scanSteps,
                cpuSeconds: Double(now.cpuMicroseconds &- then.cpuMicroseconds) / 1e6)
        }
    }
}

extension BenchReport: EncodableAsFields {
    var fields: JSONFields {
        let nodes: [JSONFields] = nodes.map {
            [
                "name": $0.name, "syncs": $0.syncs, "bytesWritten": $0.bytesWritten,
                "cpuSeconds": JSON.decimal($0.cpuSeconds, digits: 3),
            ]
        }
        var all: JSONFields = [
            "workload": plan.workload.rawValue, "keyspace": plan.keyspace, "clients": plan.clients,
            "clientThreads": plan.clientThreads, "connections": plan.connections,
            "executor": plan.executor.rawValue, "valueSize": plan.keys.valueSize,
            "keys": plan.keys.count, "seconds": JSON.decimal(seconds, digits: 3),
            "opsPerSecond": BenchPart.rate(operationsPerSecond), "errors": errors,
            "verified": isVerified, "valuesCompared": comparison.compared,
            "latencyMicros": latency.fields, "parts": parts, "nodes": nodes,
            "clientCpuSeconds": JSON.decimal(clientCPUSeconds, digits: 3),
        ]
        if let rate = plan.rate {
            all = all.adding(["rate": BenchPart.rate(rate), "unsent": unsent])
        }
        if let change = comparison.sumChange { all = all.adding(["sumChange": change]) }
        return all.adding(pauses?.fields ?? [:])
    }

    /// The report for a person.
    var text: String {
        var lines = [
            "\(plan.workload.rawValue): \(BenchPart.rateText(operationsPerSecond)) operations/s "
                + "(\(plan.clients) clients, \(plan.keys.valueSize) B, \(plan.keys.count) keys, "
                + "\(JSON.decimal(seconds, digits: 1).text) s)",
            "latency: \(latency.text)",
            "errors: \(errors)" + (problem.map { " (\(Console.field($0)))" } ?? ""),
            "values compared: \(comparison.compared), wrong: \(mismatches)",
            "client CPU: \(JSON.decimal(clientCPUSeconds, digits: 2).text) s",
        ]
        if unsent > 0 {
            lines.append("not sent: \(unsent) due requests, whose wait is not in the latency")
        }
        if plan.workload.movesMoney {
            let unknown =
                "not checked (still changing, or --keys is above \(BenchData.accountsMax))"
            let change = comparison.sumChange.map { $0 == 0 ? "unchanged" : "changed by \($0)" }
            lines.append("sum of the accounts: \(change ?? unknown)")
        }
        if let pauses { lines.append(pauses.line) }
        if parts.count > 1 {
            let rows = parts.map(\.row)
            lines += ["", TextTable(header: BenchPart.header, rows: rows).description, ""]
        }
        for node in nodes {
            lines.append(
                "\(node.name): \(node.syncs) syncs, \(ByteSize.rounded(node.bytesWritten)) "
                    + "written, \(JSON.decimal(node.cpuSeconds, digits: 2).text) s CPU")
        }
        return lines.joined(separator: "\n")
    }
}
