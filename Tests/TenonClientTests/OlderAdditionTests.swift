import TenonCore
import TenonWire
import Testing

@testable import TenonClient

/// The additions that a client sends before an upgrade is finished (Rule U1).
@Suite struct OlderAdditionTests {
    @Test(arguments: [(ClusterVersion.pagedTables, true), (.safeDefaults, false)])
    func `an addition asks to keep its lifetime`(logic: ClusterVersion, keeps: Bool) {
        var directory = Directory(nodes: [], keyspaces: [], tablets: [])
        directory.logic.inForce = logic
        var addition = Addition(key: "a", amount: 1)
        let adjustment = addition.shared
        var transaction = Transaction(conditions: [], then: [.add(addition), .add(adjustment)])
        transaction.fitAdditions(toKeyspace: "default", in: directory)
        addition.keepsLifetime = keeps
        #expect(transaction.then == [.add(addition), .add(adjustment)])
    }
}
