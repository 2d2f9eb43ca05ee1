import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

struct TabletLossesTests {
    @Test func `only a tablet that the plan gave up gets a successor, on a survivor`() throws {
        var records = DirectoryRecords()
        var controller = DirectoryController()
        controller.read(try records.state, through: LogIndex(1))
        let lost = [1, 2, 3].map { NodeID($0) }
        let order = DirectoryOrder.abandonTablet(TabletID(2))
        let losses = controller.losses(of: lost, abandoned: [TabletID(2)])
        let early = #expect(throws: Refusal.self) {
            try records.state.change(for: order, losses: losses)
        }
        #expect(early?.reason == .unavailable)
        records.take(controller.lostChange(lost))
        let unplanned = #expect(throws: Refusal.self) {
            try records.state.change(for: order, losses: controller.losses(of: lost))
        }
        #expect(unplanned?.reason == .invalid)
        records.take(try records.state.change(for: order, losses: losses))
        #expect(try records.state.tablet(TabletID(3))?.target.map(\.node) == [NodeID(4)])
    }
}
