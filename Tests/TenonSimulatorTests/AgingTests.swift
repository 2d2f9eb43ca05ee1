import TenonChecker
import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@Suite(.needs(.optimisedEngine)) struct AgingTests {
    /// One size, ten times its history, and ten times its history and its live data.
    private static let sizes = [
        AgingSize(live: 12, perWrite: 1), AgingSize(live: 12, perWrite: 10),
        AgingSize(live: 120, perWrite: 10),
    ]

    /// The bounds of `AgedReplicaCheck` depend only on the live data.
    @Test(arguments: AgingLoad.Kind.allCases, sizes)
    func `space, memory and read cost follow the live data`(kind: AgingLoad.Kind, size: AgingSize)
        throws
    {
        var scenario = try #require(ScenarioCatalogue.scenario(named: "aging"))
        (scenario.workloads, scenario.agingSizes) = ([kind.workloadName], [size])
        (scenario.span, scenario.operationsPerSecond) = (.seconds(1), 100)
        let report = Simulation.run(seed: 1, scenario, schedule: FaultSchedule())
        #expect(report.failure == nil)
        #expect(report.answered > 50)
    }

    @Test(arguments: AgingLoad.Kind.allCases)
    func `a lost, a returned and a foreign record are violations`(kind: AgingLoad.Kind) {
        let load = AgingLoad(kind, prefix: "p/", liveCount: 2, valueBytes: 12)
        let live = load.live(after: 5)
        let foreign = load.record(key: "p/0000000003", value: "0000000003..")
        #expect(load.violation(in: [4, 3], expected: live) == nil)
        for found in [[4], [2, 3, 4], [3, 3, 4], [foreign, 4]] {
            #expect(load.violation(in: found, expected: live) != nil)
        }
    }
}
