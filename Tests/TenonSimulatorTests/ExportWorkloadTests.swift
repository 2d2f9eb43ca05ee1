import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

/// The scenario `merged-exports`, and the planted faults of Rule M7.
@Suite(.needs(.optimisedEngine)) struct ExportWorkloadTests {
    private static func firstFailure(in seeds: ClosedRange<UInt64>) throws -> CheckFailure? {
        let scenario = try #require(ScenarioCatalogue.scenario(named: "merged-exports"))
        for seed in seeds {
            if let failure = Simulation.run(seed: seed, scenario).failure { return failure }
        }
        return nil
    }

    @Test func `scans and exports do not notice splits and merges`() throws {
        #expect(try Self.firstFailure(in: 1...3) == nil)
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds repeated keys and lost lifetimes`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .scanRestartsTablet
                #expect(try ExportWorkloadTests.firstFailure(in: 1...40)?.check == .scannedOnce)
                unsafe plantedFault = .backupKeepsPosition
                let lost = try ExportWorkloadTests.firstFailure(in: 1...40)
                #expect(lost?.check == .exportedLifetimes)
            }
        }
    #endif
}
