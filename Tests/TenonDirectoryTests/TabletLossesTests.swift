import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

struct TabletLossesTests {
    @Test func `the successor of a lost tablet gets no replica on a lost node`() throws {
        var records = DirectoryRecords()
        var upgrade = DirectoryChange(try records.state)
        upgrade.put(ClusterLogic(.aging))
        records.take(upgrade)
        var controller = DirectoryController()
        controller.read(try records.state, through: LogIndex(1))
        let lost = [1, 2, 3].map { NodeID($0) }
        let order = DirectoryOrder.abandonTablet(TabletID(2))
        let early = #expect(throws: Refusal.self) {
            try records.state.change(for: order, losses: controller.losses(of: lost))
        }
        #expect(early?.reason == .unavailable)
        records.take(controller.lostChange(lost))
        records.take(try records.state.change(for: order, losses: controller.losses(of: lost)))
        #expect(try records.state.tablet(TabletID(3))?.target.map(\.node) == [NodeID(4)])
    }
}
