internal import TenonChecker

/// The workloads that a scenario can name. To add a workload, add a file to `Workloads/` and a line
/// to `makers`.
package enum WorkloadCatalogue {
    /// The names of all workloads, in the order of reports.
    package static let names = makers.map(\.name) + aging

    /// The names of the loads that age.
    package static let aging = AgingLoad.Kind.allCases.map(\.workloadName)

    /// The workloads from which most scenarios draw. A change of this list changes their seeds.
    package static let general = [
        RegisterScript.name, CounterScript.name, ScanScript.name, TransactionScript.name,
        BankScript.name, SessionWorkload.name,
    ]

    /// Returns a new workload; nil if no workload has this name.
    package static func make(_ name: String, _ parameters: WorkloadParameters) -> (any Workload)? {
        if let kind = AgingLoad.Kind.allCases.first(where: { $0.workloadName == name }) {
            return AgingWorkload(kind, parameters)
        }
        return makers.first { $0.name == name }?.make(parameters)
    }

    private typealias Maker = @Sendable (WorkloadParameters) -> any Workload

    private static let makers: [(name: String, make: Maker)] = [
        (RegisterScript.name, { ScriptedWorkload<RegisterScript>($0) }),
        (CounterScript.name, { ScriptedWorkload<CounterScript>($0) }),
        (ScanScript.name, { ScriptedWorkload<ScanScript>($0) }),
        (TransactionScript.name, { ScriptedWorkload<TransactionScript>($0) }),
        (BankScript.name, { ScriptedWorkload<BankScript>($0) }),
        (SessionWorkload.name, { SessionWorkload($0) }),
        (LifetimeWorkload.name, { LifetimeWorkload($0) }),
        (SumLifetimeWorkload.name, { SumLifetimeWorkload($0) }),
        (StaleWorkload.name, { StaleWorkload($0) }),
        (ExportWorkload.name, { ExportWorkload($0) }),
        (LedgerWorkload.name, { LedgerWorkload($0) }),
        (PaydayWorkload.name, { PaydayWorkload($0) }),
        (BookingWorkload.name, { BookingWorkload($0) }),
        (AppendWorkload.name, { AppendWorkload($0) }),
        (InstantWorkload.name, { InstantWorkload($0) }),
    ]
}
