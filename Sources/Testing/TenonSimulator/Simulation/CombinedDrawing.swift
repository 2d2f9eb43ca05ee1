internal import TenonCore

/// Draws a run of the scenario `combined`. Each feature, the layout, each special workload and each
/// group of faults is drawn independently of the others.
///
/// Every choice is a dimension of the setting or a fault. So a replay file repeats the run, and a
/// sweep can remove the choices that a failure does not need. Sizes stay small, so runs are cheap.
struct CombinedDrawing {
    /// The scenario without any drawn choice.
    static let base = Scenario(
        name: "combined", summary: "Drawn features, cities and workloads, all at once.",
        mix: FaultMix(
            weights: [(.crash, 3), (.powerCut, 2), (.isolate, 2), (.handOver, 4)],
            gapMax: .milliseconds(1_500), lasts: .milliseconds(50)...(.milliseconds(1_500))),
        tabletCount: 2, operationsPerSecond: 300, span: .seconds(8))

    private typealias Choice = (dimension: Dimension, percent: UInt64, values: [Int])

    /// The choices that also fit the scenario `aging`.
    private static let engine: [Choice] = [
        (.threads, 50, [2, 3, 4]), (.keyMilliseconds, 50, [1_000, 3_000]),
        (.mergeMilliseconds, 65, [200, 600, 1_500]), (.balanceAbove, 50, [4, 40]),
    ]
    private static let surroundings: [Choice] = [
        (.innerCuts, 70, [1]), (.admissionWindow, 40, [8, 2_048]), (.tablets, 40, [1, 3]),
        (.cities, 40, [113, 113, 122, 112]), (.spares, 40, [1]),
        (.singleAttempts, 20, [10, 50]), (.oldRoutes, 20, [5]), (.oneAddress, 30, [1]),
    ]
    private static let distances: [Choice] = [
        (.roundTripMilliseconds, 20, [30, 120, 300]), (.rerouteMilliseconds, 50, [700, 3_000]),
    ]
    /// The appends and the instants have a generator of their own.
    private static let workloads: [Choice] = Setting.workloads.dropLast(2).map { ($0, 40, [1]) }

    private static let lines: [Choice] = [
        (.lineKilobits, 100, [2_000, 5_000]), (.bufferMilliseconds, 70, [5, 200, 1_000]),
        (.importBytes, 60, [2_000, 6_000]),
    ]

    private static let faults: [FaultMix.Weights] = [
        FaultMix.processes, FaultMix.network, FaultMix.disks,
        [(.clockLeap, 2), (.clockDrift, 2)], [(.split, 4)],
    ]

    private let seed: UInt64
    private var draws: SeededGenerator

    /// Returns the run of `seed`. One seed in twelve runs the scenario `aging` instead, whose
    /// bounds hold only for its own workloads.
    static func run(seed: UInt64) -> ReplayFile {
        var drawing = CombinedDrawing(seed: seed, draws: SeededGenerator(seed: seed ^ 0xC03B_12ED))
        guard drawing.draws.below(12) > 0 else {
            let setting = drawing.draw(engine)
            return drawing.file(of: ScenarioCatalogue.aging.with(setting))
        }
        var setting = drawing.draw(engine + surroundings + workloads + distances)
        var repairs = SeededGenerator(seed: seed ^ 0x4E9A_14ED)
        if repairs.happens(percent: 30) { setting[.repairMilliseconds] = 1_000 }
        var hosts = SeededGenerator(seed: seed ^ 0x4057_5EED)
        if setting[.cities] == nil, hosts.happens(percent: 15) {
            setting[.hosts] = hosts.pick([112, 113, 222])
        }
        var appends = SeededGenerator(seed: seed ^ 0x0A99_E2D5)
        if appends.happens(percent: 30) { setting[.appends] = 1 }
        if appends.happens(percent: 30) { setting[.instants] = 1 }
        if setting[.appends] ?? setting[.instants] != nil, appends.happens(percent: 60) {
            setting[.skewMilliseconds] = 200
        }
        var scenario = base.with(setting)
        drawing.addFaults(to: &scenario)
        var file = drawing.file(of: scenario)
        if file.setting[.cities] != nil, drawing.draws.happens(percent: 50) {
            file.setting[.siteMilliseconds] = drawing.draws.pick([500, 1_500])
        }
        // The rule needs five voters, of which two are outside any city.
        if [113, 122].contains(file.setting[.cities]), drawing.draws.happens(percent: 60) {
            file.setting[.liftMilliseconds] = drawing.draws.pick([400, 1_500])
        }
        if repairs.happens(percent: 35) { file.setting[.compareSeconds] = 1 }
        if repairs.happens(percent: 50) {
            file.setting[.batchMilliseconds] = repairs.pick([40, 150])
        }
        if repairs.happens(percent: 40) { file.setting[.placementChecks] = 1 }
        if repairs.happens(percent: 25) {
            var sickness = PlacementDrawing(scenario, seed: seed)
            sickness.addSickness(to: &file.schedule)
        }
        var sharing = SeededGenerator(seed: seed ^ 0x054A_9ED0)
        if sharing.happens(percent: 60) { file.setting[.sharedFrom] = 1 }
        if sharing.happens(percent: 60) { file.setting[.archivePercent] = 10_000 }
        if sharing.happens(percent: 50) { file.setting[.compactionTurns] = 1 }
        if sharing.happens(percent: 40) { file.setting[.tinyTurns] = 1 }
        if sharing.happens(percent: 40) {
            file.setting[.fullMilliseconds] = sharing.pick([700, 6_000])
        }
        guard drawing.draws.happens(percent: 25) else { return file }
        let lines = drawing.draw(lines)
        for dimension in lines.dimensions { file.setting[dimension] = lines[dimension] }
        // The entries of an import do not fit into the batches of a small log.
        if lines[.importBytes] != nil {
            (file.setting[.segmentMebibytes], file.setting[.segments]) = (9, 8)
        }
        return file
    }

    private mutating func draw(_ choices: [Choice]) -> Setting {
        var setting = Setting()
        for choice in choices where draws.happens(percent: choice.percent) {
            setting[choice.dimension] = draws.pick(choice.values)
        }
        return setting
    }

    private mutating func addFaults(to scenario: inout Scenario) {
        for group in CombinedDrawing.faults where draws.happens(percent: 40) {
            scenario.mix.weights += group
        }
        let total = scenario.mix.weights.reduce(0) { $0 + $1.weight }
        // A repair needs some calm seconds, in which the other voters are up.
        if scenario.setting[.repairMilliseconds] != nil { scenario.mix.gapMax = .seconds(3) }
        if !scenario.mix.sites.isEmpty {
            scenario.mix.weights += [
                (.loseSite, total / 4), (.cutSite, total / 4), (.policy, total / 8),
            ]
        }
        guard scenario.spareCount > 0 else { return }
        // The orders come in addition to the other faults.
        scenario.mix.weights += [(.change, total), (.move, total / 2)]
        scenario.mix.gapMax = scenario.mix.gapMax / 2
    }

    private func file(of scenario: Scenario) -> ReplayFile {
        ReplayFile(
            scenario: scenario.name, seed: seed, setting: scenario.setting,
            schedule: Simulation.schedule(seed: seed, scenario))
    }
}
