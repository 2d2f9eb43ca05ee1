import TenonCore
import TenonWire
import Testing

@testable import TenonClient

/// The additions that a client sends before an upgrade is finished (Rule U1).
@Suite struct OlderAdditionTests {
    @Test(
        arguments: [(3, false, false), (4, true, true), (6, true, true), (7, false, true)]
            as [(UInt16, Bool, Bool)])
    func `an addition asks to keep its lifetime`(logic: UInt16, keeps: Bool, isShared: Bool) {
        var directory = Directory(nodes: [], keyspaces: [], tablets: [])
        directory.logic.inForce = LogicVersion(logic)
        var addition = Addition(key: "a", amount: 1)
        var adjustment = addition.shared
        var transaction = Transaction(conditions: [], then: [.add(addition), .add(adjustment)])
        transaction.fitAdditions(toKeyspace: "default", in: directory)
        addition.keepsLifetime = keeps
        adjustment.isShared = isShared
        #expect(transaction.then == [.add(addition), .add(adjustment)])
    }
}
