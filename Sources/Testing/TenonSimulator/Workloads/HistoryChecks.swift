package import TenonChecker
internal import TenonCore

extension Check {
    /// The history of each tablet agrees with a replay in the order of versions
    /// (``VersionReplay``).
    package static let replay = Check("replay")
    /// The replay of a history reaches a verdict within its bound.
    package static let undecided = Check("replay came to no verdict")
    /// Every write runs at most once. The sums of counters are exact, and all answers to a write
    /// are equal.
    package static let exactlyOnce = Check("exactly once")
    /// Every view of all accounts of a bank shows the same total.
    package static let bankTotal = Check("bank total")
}

/// The checks that every history must pass.
package enum HistoryChecks {
    /// The number of states that the linearizability search stores for one key. If the search
    /// reaches this bound, the verdict of the replay is enough.
    private static let statesMax = 100_000

    package static func failures(
        of history: [HistoryOperation], workload: String, in sections: KeySections = KeySections()
    ) -> [CheckFailure] {
        var failures: [CheckFailure] = []
        switch VersionReplay(sections: sections).verdict(of: history) {
        case .holds: break
        case .violated(let violation):
            failures.append(CheckFailure(.replay, "\(workload): \(violation.text)"))
        case .undecided(let reason):
            failures.append(CheckFailure(.undecided, "\(workload): \(reason)"))
        }
        var search = RegisterCheck()
        search.statesMax = statesMax
        if case .violated(let violation) = search.verdict(of: history) {
            failures.append(CheckFailure(.linearizability, "\(workload): \(violation.text)"))
        }
        return failures
    }
}
