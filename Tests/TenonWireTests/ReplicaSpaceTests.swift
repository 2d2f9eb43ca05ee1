import TenonCore
import Testing

@testable import TenonWire

@Suite struct ReplicaSpaceTests {
    private var plain: NodeStatus {
        var status = NodeStatus(
            node: NodeID(1), name: "n1", cluster: .none, boot: BootNumber(1), epoch: .first,
            state: "serving")
        status.tablets = [NodeStatus.Tablet(tablet: TabletID(2), role: "leader")]
        return status
    }

    private func decoded(_ status: NodeStatus, _ change: (inout [UInt8]) -> Void = { _ in }) throws
        -> NodeStatus
    {
        var writer = ByteWriter()
        status.encode(to: &writer)
        var bytes = writer.take()
        change(&bytes)
        var reader = ByteReader(bytes)
        return try NodeStatus(from: &reader)
    }

    @Test func `the space of replicas survives the wire, beside a replica without figures`() throws
    {
        var (status, space) = (plain, ReplicaSpace())
        (space.liveBytes, space.reclaimableBytes, space.retainedBytes) = (1, 2, 3)
        (space.tombstones, space.purgeBytesLeft) = (4, 0)
        space.holder = HistoryHolder(.backup, named: "daily", at: Timestamp(5))
        status.tablets[0].space = space
        status.tablets.append(NodeStatus.Tablet(tablet: TabletID(3), role: "quarantined"))
        #expect(try decoded(status) == status)
    }

    @Test func `the check of the master key survives the wire`() throws {
        var (status, health) = (plain, MasterKeyHealth())
        (health.checks, health.canStart, health.replaced) = (3, false, ["master key 01"])
        status.masterKey = health
        #expect(try decoded(status) == status)
    }

    @Test func `a status without later fields has no space`() throws {
        #expect(
            try decoded(plain) { $0 = $0.dropLast(17) + [0, 0, 0, 0] } == plain)
    }

    @Test func `a time that is ahead is read back, and an older node reports none`() throws {
        var status = plain
        status.clock.aheadMilliseconds = 7
        #expect(try decoded(status) == status)
        let older: [UInt8] = [5, 0, 0, 0, 0, 0, 0, 0, 0]
        #expect(try decoded(status) { $0 = $0.dropLast(17) + older } == plain)
    }
}
