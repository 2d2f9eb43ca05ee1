package import TenonChecker
package import TenonCore

/// The result of a run.
package struct SimulationReport: Sendable {
    package var seed: UInt64
    package var scenario: String
    /// A hash of all steps. Two runs of the same seed have equal hashes.
    package var trace: UInt64 = 0
    /// Ended calls of clients. Of these calls, ``answered`` got an answer, and ``unknown`` have an
    /// unknown outcome.
    package var operations = 0
    package var answered = 0
    package var unknown = 0
    package var virtualTime = TimeSpan.zero
    /// Events that the simulation has run. ``steps`` counts the checked steps.
    package var events = 0
    package var steps = 0
    /// The number of faults of each kind.
    package var faults: [(name: String, count: Int)] = []
    /// The marks of rare branches that the run has reached, each with its count.
    package var marks: [(mark: Mark, count: Int)] = []
    /// The features that had an effect in the run.
    package var features: [Feature] = []
    /// The first check that failed; nil if all checks passed.
    package var failure: CheckFailure?
    /// The setting that changed the scenario.
    package var setting = Setting()
    /// The faults of the run, with their times.
    package var schedule = FaultSchedule()
    /// The operations of all workloads, as the clients saw them.
    package var history: [HistoryOperation] = []

    init(seed: UInt64, scenario: String) {
        self.seed = seed
        self.scenario = scenario
    }

    /// The replay file that repeats this run.
    package var replay: ReplayFile {
        ReplayFile(scenario: scenario, seed: seed, setting: setting, schedule: schedule)
    }
}
