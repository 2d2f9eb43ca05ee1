import TenonCore
import TenonWire
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

/// The moments at which the drill `bit-flip` orders a content digest.
@Suite struct DigestOrdersTests {
    private func replica(of tablet: UInt64, term: UInt64) -> NodeStatus.Tablet {
        var replica = NodeStatus.Tablet(tablet: TabletID(tablet), role: "follower")
        replica.term = term
        return replica
    }

    @Test("an accepted order for a digest is repeated only after an election")
    func oneOrderPerTerm() {
        var orders = DigestOrders(tablets: [TabletID(2)])
        #expect(orders.isDue(for: replica(of: 2, term: 4)))
        orders.accepted(for: replica(of: 2, term: 4))
        #expect(!orders.isDue(for: replica(of: 2, term: 4)))
        #expect(orders.isDue(for: replica(of: 2, term: 5)))
    }

    @Test("each tablet of the drill gets its own order, and other tablets get no order")
    func tabletsOfTheDrill() {
        var orders = DigestOrders(tablets: [TabletID(2), TabletID(4)])
        orders.accepted(for: replica(of: 2, term: 1))
        #expect(orders.isDue(for: replica(of: 4, term: 1)))
        #expect(!orders.isDue(for: replica(of: 3, term: 1)))
    }
}
