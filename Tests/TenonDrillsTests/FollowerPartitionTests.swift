import TenonCore
import TenonWire
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

/// The transfers of leadership that the drill `partition` makes while a follower is disconnected.
@Suite struct FollowerPartitionTests {
    private let data = TabletID(2)
    private let audit = TabletID(3)

    private func status(of node: UInt32, leads: [TabletID], follows: [TabletID]) -> NodeStatus {
        var status = NodeStatus(
            node: NodeID(node), name: "n\(node)", cluster: .none, boot: BootNumber(1),
            epoch: .first, state: "serving")
        status.auditTablet = audit
        status.tablets = leads.map { .init(tablet: $0, role: "leader") }
        status.tablets += follows.map { .init(tablet: $0, role: "follower") }
        return status
    }

    @Test("the leader of the data gives away its system tablet, and keeps the data")
    func inheritedTablet() {
        let statuses = [
            status(of: 1, leads: [data, audit], follows: [.directory]),
            status(of: 2, leads: [.directory], follows: [data, audit]),
        ]
        #expect(DrillFault.systemTabletSuccessors(among: statuses) == [audit: NodeID(2)])
    }

    @Test("a node that leads no data keeps its system tablets")
    func separateLeaders() {
        let statuses = [
            status(of: 1, leads: [data], follows: [.directory, audit]),
            status(of: 2, leads: [.directory, audit], follows: [data]),
            status(of: 3, leads: [], follows: [.directory, data, audit]),
        ]
        #expect(DrillFault.systemTabletSuccessors(among: statuses).isEmpty)
    }

    @Test("a successor follows the system tablet and leads no data")
    func choiceOfSuccessor() {
        let statuses = [
            status(of: 1, leads: [data, audit], follows: []),
            status(of: 2, leads: [TabletID(4)], follows: [audit]),
            status(of: 3, leads: [], follows: [data]),
            status(of: 4, leads: [], follows: [audit]),
        ]
        #expect(DrillFault.systemTabletSuccessors(among: statuses) == [audit: NodeID(4)])
    }
}
