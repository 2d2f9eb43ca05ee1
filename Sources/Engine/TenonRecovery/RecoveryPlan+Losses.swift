import TenonCore
import TenonRaft
import TenonWire

/// The losses that a recovery causes only if the operator has accepted them by name (Rule C10).
extension RecoveryPlan {
    /// Returns the sorted names of the keyspaces that may serve a part of a transaction.
    package func tornKeyspaces(_ names: KeyspaceNames) -> [String] {
        let tablets = Set(torn.flatMap { $0.keeping + $0.losing } + unchecked)
        return Set(tablets.compactMap { names[$0] }).sorted()
    }

    /// Checks that no keyspace but the `accepted` ones may serve a part of a transaction.
    package func requireWholeTransactions(
        _ names: KeyspaceNames, accepting accepted: Set<String> = []
    ) throws(RecoveryError) {
        let torn = tornKeyspaces(names)
        guard accepted.isSuperset(of: torn) else { throw .tornTransactions(keyspaces: torn) }
    }

    /// Checks that no node but the `accepted` ones may have writes that the plan discards for lack
    /// of its report.
    package func requireAllCopies(
        in reports: [SurvivorReport], without accepted: Set<String> = []
    ) throws(RecoveryError) {
        let losing = Set(tablets.map(\.tablet) + abandoned)
        let recorded = reports.flatMap(\.directory.tablets).filter { losing.contains($0.id) }
        let copies = reports.flatMap(\.tablets).filter { losing.contains($0.tablet) }
        let members = recorded.flatMap(\.voters) + copies.flatMap { $0.membership?.members ?? [] }
        let holders = Set(members.map(\.node))
        let names = missing.filter { holders.contains($0.id) }.map(\.name)
        guard accepted.isSuperset(of: names) else { throw .unreported(nodes: names) }
    }
}
