internal import TenonCore

/// Draws the setting of a run, and adds further kinds of faults to its scenario.
///
/// The seed draws each dimension independently, so that all combinations can occur. At the end,
/// `boundLoad` limits the cost of the run.
struct SettingDrawing {
    private var draws: SeededGenerator
    /// The draws for the balance of load, which leave all other draws unchanged.
    private var balanceDraws: SeededGenerator
    private var mergeDraws: SeededGenerator
    private var setting = Setting()

    /// The largest number of bytes that the clients of a run write, as keys and values.
    private static let loadBytesMax = 160 << 20
    /// The largest number of replicas in a run, because the simulator checks them after every step.
    private static let replicasMax = 400

    init(seed: UInt64) {
        draws = SeededGenerator(seed: seed ^ 0x0D1E_5E77)
        balanceDraws = SeededGenerator(seed: seed ^ 0x0BA1_A2CE)
        mergeDraws = SeededGenerator(seed: seed ^ 0x03E2_6E50)
    }

    /// Returns the setting for a run of `scenario`. Adds the drawn kinds of faults to the scenario.
    mutating func draw(for scenario: inout Scenario) -> Setting {
        setting = scenario.setting
        let isLarge = draws.below(4) != 0
        if isLarge { drawSizes(scenario) }
        drawUpkeep()
        drawManners(scenario)
        drawFaults(&scenario, isLarge: isLarge)
        boundLoad(scenario)
        if balanceDraws.below(3) == 0, !scenario.workloads.contains(StaleWorkload.name) {
            setting[.balanceAbove] = balanceDraws.pick([4, 40])
        }
        if mergeDraws.below(3) == 0, !scenario.workloads.contains(StaleWorkload.name) {
            setting[.mergeMilliseconds] = mergeDraws.pick([300, 2_000])
        }
        if mergeDraws.below(2) == 0 { setting[.sharedFrom] = 1 }
        if mergeDraws.below(2) == 0 { setting[.archivePercent] = mergeDraws.pick([50, 10_000]) }
        setting.apply(to: &scenario)
        return setting
    }

    private mutating func pick(_ values: Int...) -> Int { draws.pick(values) }

    /// Draws logs of a server's size, long keys and values, and many tablets.
    private mutating func drawSizes(_ scenario: Scenario) {
        setting[.segmentMebibytes] = pick(9, 9, 16, 64)
        setting[.segments] = max(pick(5, 6, 8), leastSegments(for: scenario))
        setting[.memtableKibibytes] = pick(32, 256, 4_096, 32_768)
        if draws.below(2) == 0 { setting[.valueBytes] = 1 << (10 + Int(draws.below(13))) }
        // A tablet computes the sums of additions, so they have no padding.
        if scenario.workloads.contains(PaydayWorkload.name) { setting[.valueBytes] = nil }
        if draws.below(4) == 0 { setting[.keyBytes] = pick(100, 2_000, 20_000, 65_536) }
        if draws.below(2) == 0 {
            let nodeCount = scenario.nodeCount + max(scenario.spareCount, 2)
            setting[.tablets] = min(
                pick(6, 20, 60, 100, 130), SettingDrawing.replicasMax / nodeCount)
        }
    }

    /// Returns the smallest number of segments for the run. Such a log has space for the largest
    /// entry of each node, and for one more. In a smaller log, entries that never commit could fill
    /// the log.
    private func leastSegments(for scenario: Scenario) -> Int {
        let nodeCount = scenario.nodeCount + max(scenario.spareCount, 2)
        let mebibytes = (nodeCount + 1) * 5
        let segmentMebibytes = setting[.segmentMebibytes] ?? 64
        return 4 + (mebibytes + segmentMebibytes - 1) / segmentMebibytes
    }

    /// Draws the length of the retained log and history, and the speed of background jobs.
    private mutating func drawUpkeep() {
        if draws.below(2) == 0 { setting[.unevenKibibytes] = pick(64, 1_024, 8_192) }
        if draws.below(3) == 0 { setting[.bulkMilliseconds] = pick(5, 20, 100) }
        if draws.below(3) == 0 {
            setting[.retentionMilliseconds] = pick(500, 1_000, 3_000)
            setting[.pageMilliseconds] = pick(200, 1_000, 3_000)
        }
    }

    /// Draws the behaviour of the clients.
    private mutating func drawManners(_ scenario: Scenario) {
        if draws.below(2) == 0 { setting[.singleAttempts] = pick(10, 50, 100) }
        if draws.below(2) == 0 { setting[.oldRoutes] = pick(5, 30) }
        guard !scenario.mix.hasWrongClocks else { return }
        if draws.below(2) == 0 { setting[.welcomedTime] = 1 }
        if draws.below(6) == 0 { setting[.restSeconds] = 90 }
    }

    private mutating func drawFaults(_ scenario: inout Scenario, isLarge: Bool) {
        let total = scenario.mix.weights.reduce(0) { $0 + $1.weight }
        if draws.below(2) == 0 {
            let kinds = draws.pick(FaultMix.companions)
            let weight = kinds.reduce(0) { $0 + $1.1 }
            // The added faults together are as likely as all faults of the scenario.
            scenario.mix.weights += kinds.map { ($0.0, max(1, $0.1 * total / weight)) }
            let needsSpares = kinds.contains { $0.0 == .change || $0.0 == .move }
            if needsSpares, scenario.spareCount == 0 { setting[.spares] = 2 }
        }
        if draws.below(2) == 0 { scenario.mix.weights += [(.stranger, max(1, total / 6))] }
        guard isLarge else { return }
        scenario.mix.weights += [(.absence, max(1, total / 12)), (.deafClient, max(1, total / 30))]
        scenario.mix.valueBytesMax = 1 << (12 + Int(draws.below(11)))
    }

    /// Limits the operations and the length of a run, so that the run writes a bounded number of
    /// bytes and ends soon.
    private mutating func boundLoad(_ scenario: Scenario) {
        let nodeCount = scenario.nodeCount + (setting[.spares] ?? scenario.spareCount)
        let replicas = nodeCount * (setting[.tablets] ?? scenario.tabletCount)
        var seconds = Int(scenario.span.wholeMilliseconds / 1_000)
        if replicas > SettingDrawing.replicasMax / 4 {
            seconds = 8
            setting[.spanSeconds] = seconds
        }
        // The average bytes of an operation. One value in four is long, and most long values are
        // far below the bound. A scan returns many keys.
        let bytes = 200 + (setting[.valueBytes] ?? 0) / 24 + (setting[.keyBytes] ?? 0) * 8
        let most = SettingDrawing.loadBytesMax / bytes / seconds
        if most < scenario.operationsPerSecond { setting[.operations] = max(10, most) }
    }
}
