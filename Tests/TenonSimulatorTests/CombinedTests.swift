import TenonCore
import TenonTestTraits
import Testing

@testable import TenonSimulator

/// Runs that draw their features and their layout.
@Suite(.needs(.optimisedEngine)) struct CombinedTests {
    private func run(_ values: [Dimension: Int], seed: UInt64 = 1) throws -> SimulationReport {
        let file = ReplayFile(
            scenario: "combined", seed: seed, setting: Setting(values), schedule: FaultSchedule())
        return try #require(Simulation.run(try ReplayFile(file.text)))
    }

    @Test func `each choice is drawn with and without each other choice`() throws {
        let files = try (UInt64(1)...100).map {
            try #require(ScenarioCatalogue.run(seed: $0, named: "combined"))
        }
        let choices: [Dimension] =
            [
                .threads, .keyMilliseconds, .mergeMilliseconds, .balanceAbove, .admissionWindow,
                .cities, .spares, .innerCuts, .placementChecks,
            ] + Setting.workloads
        for one in choices {
            for other in choices where other != one {
                let ways = Set(files.map { [$0.setting[one] == nil, $0.setting[other] == nil] })
                #expect(ways.count == 4, "\(one) and \(other)")
            }
        }
        for file in files { #expect(try ReplayFile(file.text) == file) }
    }

    @Test func `the digits of the cities place the nodes`() {
        let scenario = CombinedDrawing.base.with(Setting([.cities: 113, .spares: 1]))
        #expect(scenario.nodeCount == 5)
        #expect(scenario.mix.sites == [[1, 6], [2], [3, 4, 5]])
    }

    @Test func `a run names the features that had an effect`() throws {
        // A short run can miss a feature that is turned on, but never names one that is off.
        var features: Set<Feature> = []
        for seed in UInt64(1)...3 {
            let report = try run(
                [
                    .threads: 2, .keyMilliseconds: 500, .mergeMilliseconds: 100, .innerCuts: 1,
                    .tablets: 1, .lifetimes: 1, .stale: 1, .ledger: 1, .spanSeconds: 5,
                ], seed: seed)
            #expect(report.failure == nil)
            features.formUnion(report.features)
        }
        #expect(
            Set(Feature.allCases).subtracting(features) == [
                .load, .quotas, .lifts, .unevenCities, .switchOvers, .nodeChanges, .repairs,
                .drains, .stalledNodes, .slowNodes, .tunnels, .batches, .sharedHeartbeats,
                .archive, .appends,
            ])
    }

    @Test func `nodes return at each step of a repair`() {
        var missing = Set(RepairOutages.steps)
        var scenario = ScenarioCatalogue.repairs
        scenario.operationsPerSecond = 20
        for seed in UInt64(1)...20 where !missing.isEmpty {
            let report = Simulation.run(seed: seed, scenario)
            #expect(report.failure == nil, "seed \(seed)")
            missing.subtract(report.marks.map(\.mark))
        }
        #expect(missing.isEmpty)
    }

    @Test func `clients behind a load balancer pass all checks through tunnels`() throws {
        let report = try run([.oneAddress: 1, .ledger: 1, .spanSeconds: 2])
        #expect(report.failure == nil)
        #expect(report.features.contains(.tunnels))
    }

    @Test func `calls that share batches pass all checks`() throws {
        let report = try run([.batchMilliseconds: 100, .tablets: 1, .spanSeconds: 2])
        #expect(report.failure == nil)
        #expect(report.features.contains(.batches))
    }

    @Test func `cities of different sizes count as uneven`() throws {
        let report = try run([.cities: 113, .spanSeconds: 1])
        #expect(report.failure == nil)
        #expect(report.features.contains(.unevenCities))
    }

    @Test func `a feature that is only turned on does not count`() throws {
        let never = 1 << 30
        let report = try run([
            .keyMilliseconds: never, .mergeMilliseconds: never, .balanceAbove: never,
            .innerCuts: 1, .spares: 1, .cities: 111, .spanSeconds: 1,
        ])
        #expect(report.failure == nil)
        #expect(Set(report.features).isSubset(of: [.scans]))
    }

    @Test func `a pair has one name, whatever the order of its features`() {
        #expect(
            Feature.pairs(among: [.watches, .threads, .merges]) == [
                "threads+merges", "threads+watches", "merges+watches",
            ])
    }
}
