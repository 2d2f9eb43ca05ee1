internal import TenonCore

/// Draws a run of the scenario `placement`: a layout, operators' orders, and faults that last long
/// enough for the cluster to judge them (Rules R6 to R8).
struct PlacementDrawing {
    /// The scenario without any drawn choice. Its faults are the orders, and a few short outages.
    static let base = Scenario(
        name: "placement",
        summary: "Orders of operators beside sick nodes, small disks and cut links.",
        mix: FaultMix(
            weights: [
                (.change, 14), (.move, 5), (.keyspace, 3), (.policy, 2), (.crash, 1),
                (.handOver, 1),
            ],
            gapMax: .milliseconds(1_600)),
        tabletCount: 2, workloadsPerRun: 1, operationsPerSecond: 20, span: .seconds(30),
        isSmall: false)

    private var draws: SeededGenerator
    private let hostCount: Int
    /// The length of the load, in milliseconds.
    private let span: Int

    init(_ scenario: Scenario, seed: UInt64) {
        draws = SeededGenerator(seed: seed ^ 0x91AC_E3E7)
        hostCount = scenario.nodeCount + scenario.spareCount
        span = scenario.span.wholeMilliseconds
    }

    /// Returns the run of `seed`.
    static func run(seed: UInt64) -> ReplayFile {
        var draws = SeededGenerator(seed: seed ^ 0x1A70_0715)
        var setting = Setting([
            .placementChecks: 1, .ballastKibibytes: 400, .memtableKibibytes: 8,
            .unevenKibibytes: 16,
        ])
        setting[.cities] = draws.pick([nil, 4, 31, 32, 111, 112, 112, 122, 113])
        setting[.spares] = draws.pick([1, 1, 2])
        setting[.deadMilliseconds] = draws.pick([nil, 2_000, 6_000])
        setting[.mergeMilliseconds] = draws.pick([nil, nil, 8_000])
        setting[.balanceAbove] = draws.pick([nil, nil, nil, 4])
        if setting[.cities] != nil { setting[.siteMilliseconds] = draws.pick([nil, nil, 10_000]) }
        var hosts = SeededGenerator(seed: seed ^ 0x4057_5EED)
        if hosts.happens(percent: 20) {
            (setting[.cities], setting[.hosts]) = (nil, hosts.pick([112, 113, 222, 1_122, 133]))
            setting[.siteMilliseconds] = hosts.pick([nil, 10_000])
            // With so many replicas on each node, the planner keeps copysets.
            setting[.tablets] = hosts.pick([nil, nil, 12])
        }
        let scenario = base.with(setting)
        var drawing = PlacementDrawing(scenario, seed: seed)
        var schedule = Simulation.schedule(seed: seed, scenario)
        for _ in 0...draws.below(3) { drawing.addLastingFault(to: &schedule) }
        return ReplayFile(scenario: base.name, seed: seed, setting: setting, schedule: schedule)
    }

    /// Lets the disk of a node hang, throttles the node, or freezes it again and again.
    mutating func addSickness(to schedule: inout FaultSchedule) {
        let target = draws.happens(percent: 25) ? .leader : FaultTarget.nodes([drawNode()])
        let faults: [Fault] = [
            .diskStall(target), .diskStall(target),
            .throttle(target, runs: 10, stops: draws.pick([90, 190])),
            .throttle(target, runs: draws.pick([300, 1_000]), stops: draws.pick([300, 700])),
        ]
        add(draws.pick(faults), to: &schedule)
    }

    private mutating func addLastingFault(to schedule: inout FaultSchedule) {
        let node = drawNode()
        switch draws.below(8) {
        case 0...2: addSickness(to: &schedule)
        case 3, 4:
            // The disk has its reserve, and space for about one replica with ballast or for none.
            add(.diskFull(.nodes([node]), slackBytes: (40 + draw(below: 100)) << 10), to: &schedule)
        case 5, 6:
            let other = (node + draw(below: hostCount - 1)) % hostCount + 1
            let ways = [FaultWay(node, other), FaultWay(other, node)]
            add(.cut(ways, isBreaking: true), to: &schedule)
        default: add(.crash(.nodes([node])), to: &schedule)
        }
    }

    /// Adds a fault that begins in the first quarter of the load, and often lasts until its end.
    private mutating func add(_ fault: Fault, to schedule: inout FaultSchedule) {
        let start = span / 20 + draw(below: span / 5)
        let lasts = min(span - start, span / 3 + draw(below: span))
        let place = schedule.events.firstIndex { $0.beginsAt > start } ?? schedule.events.count
        schedule.events.insert(.init(beginsAt: start, lasts: lasts, fault), at: place)
    }

    private mutating func draw(below bound: Int) -> Int { Int(draws.below(UInt64(bound))) }
    private mutating func drawNode() -> Int { 1 + draw(below: hostCount) }
}
