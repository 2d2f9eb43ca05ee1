import TenonChecker
import TenonClient
import TenonDrills
import TenonTerminal
import TenonText

/// Runs the benchmark of a plan in a room, and prints its report.
struct BenchJob: Sendable {
    /// The plan, whose keys have no prefix yet.
    let plan: BenchPlan
    let watches: Int
    /// The folder whose disk is watched for pauses.
    let probe: String?
    /// The ``AgingBench/history`` or the ``BenchRun/history``.
    let history: Int
    /// The ``AgingBench/rest``.
    let rest: Duration
    let output: Output

    func run(_ client: TenonClient, in room: BenchRoom) async throws {
        var plan = plan
        plan.keys = BenchKeys(
            count: plan.keys.count, valueSize: plan.keys.valueSize, prefix: room.prefix)
        try await BenchThreads.with(client, for: plan) { threads in
            guard let kind = plan.workload.aging else {
                let report = try await measure(plan, threads, in: room)
                return try show(report, report.text, violation: report.violation)
            }
            let report = try await AgingBench(
                kind: kind, plan: plan, keyPrefix: room.prefix, history: history, rest: rest
            ).run(threads)
            try show(report, report.text, violation: report.violation)
        }
    }

    private func measure(_ plan: BenchPlan, _ threads: BenchThreads, in room: BenchRoom)
        async throws -> BenchReport
    {
        var pauseProbe: PauseProbe?
        try await reportingClusterErrors { pauseProbe = try probe.map(PauseProbe.init) }
        defer { pauseProbe?.stop() }
        return try await BenchWatches(count: watches, plan: plan).during(like: threads.first) {
            try await BenchRun(
                threads: threads, plan: plan, room: room, history: history, probe: pauseProbe
            ).run()
        }
    }

    private func show(_ report: some Encodable, _ text: String, violation: String?) throws {
        try output.show(report, text: text)
        guard let violation else { return }
        throw Exit.negative.reporting("\(violation): keep the data folders")
    }
}
