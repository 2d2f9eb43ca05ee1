import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonOperations

@Suite(.waits)
struct DigestOrderTests {
    private struct Replica {
        var role = "follower"
        var term: UInt64 = 3
        var digested: UInt64 = 10
        var floor: UInt64 = 0
        var log: ClosedRange<UInt64> = 1...20
        var boot: UInt64 = 1
        var snapshots: UInt64 = 0
    }

    private let leader = Replica(role: "leader")
    private let digested = Replica(role: "leader", digested: 11)

    private func report(_ replicas: [Replica]) -> StatusReport {
        StatusReport(
            zip(UInt32(1)..., replicas).map { number, replica in
                let node = Directory.Node(
                    id: NodeID(number), name: "n\(number)", address: "", locality: "")
                var status = NodeStatus(
                    node: node.id, name: node.name, cluster: ClusterID(high: 1, low: 1),
                    boot: BootNumber(replica.boot), epoch: Epoch(1), state: "serving")
                status.counters.snapshotsInstalled = replica.snapshots
                var tablet = NodeStatus.Tablet(tablet: TabletID(2), role: replica.role)
                tablet.term = replica.term
                tablet.contentDigestVersion = Timestamp(replica.digested)
                tablet.historyFloor = Timestamp(replica.floor)
                (tablet.first, tablet.last) = (replica.log.lowerBound, replica.log.upperBound)
                status.tablets = [tablet]
                return StatusReport.Node(node: node, status: status, problem: "")
            })
    }

    private func order(after replicas: [Replica]) -> DigestOrder {
        DigestOrder(for: TabletID(2), witnesses: [], after: report(replicas))
    }

    private func isLost(_ later: Replica..., after earlier: [Replica]? = nil) -> Bool {
        var order = order(after: earlier ?? [leader, Replica()])
        return order.isLost(in: report(later))
    }

    @Test func `an order is fulfilled when all replicas have the same new digest`() {
        let order = order(after: [leader, Replica()])
        #expect(!order.isFulfilled(in: report([leader, Replica()])))
        #expect(!order.isFulfilled(in: report([digested, Replica()])))
        #expect(order.isFulfilled(in: report([digested, Replica(digested: 11)])))
    }

    @Test func `an election repeats the order until a digest is made`() {
        #expect(!isLost(leader))
        #expect(isLost(Replica(role: "leader", term: 4)))
        #expect(!isLost(Replica(role: "leader", term: 4, digested: 11)))
    }

    @Test func `the order is repeated while a deposed leader can take it`() {
        func isRepeated(_ newer: String, _ older: String) -> Bool {
            let (newer, older) = (Replica(role: newer, term: 4), Replica(role: older))
            return isLost(newer, older, after: [newer, older])
        }
        #expect(isRepeated("leader", "leader"))
        #expect(!isRepeated("leader", "pre-candidate"))
        #expect(!isRepeated("candidate", "follower"))
        #expect(!isRepeated("candidate", "leader"))
    }

    @Test func `the order is repeated for a replica that can no longer make its digest`() {
        #expect(isLost(digested, Replica(floor: 12)))
        #expect(isLost(digested, Replica(boot: 2)))
        #expect(isLost(digested, Replica(log: 90...95, snapshots: 1)))
        #expect(isLost(digested, Replica(), after: [leader]))
    }

    @Test func `a replica that may still be scanning is left alone`() {
        #expect(!isLost(digested, Replica(floor: 11)))
        #expect(!isLost(leader, Replica(floor: 12)))
        #expect(!isLost(digested, Replica(log: 90...95)))
        #expect(!isLost(digested, Replica(log: 21...95, snapshots: 1)))
        #expect(!isLost(digested, Replica(digested: 11, floor: 12, boot: 2)))
    }
}
