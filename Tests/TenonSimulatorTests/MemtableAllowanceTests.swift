import TenonCore
import TenonNode
import TenonRaft
import TenonReplica
import Testing

@testable import TenonSimulator

/// The bound of the check "writes wait for the store".
@Suite struct MemtableAllowanceTests {
    /// A leader with memtables of 256 KiB, which is flushing 512 KiB.
    private struct Leader {
        private var allowance = MemtableAllowance()
        private var probe: TabletProbe

        init() throws {
            let cluster = SimulatedCluster(ClusterOptions(seed: 1))
            try #require(cluster.form())
            probe = try #require(cluster.hosts[0].node).probe(0)
            probe.role = .leader
            probe.frozenBytes = 512 << 10
        }

        /// Returns whether the check accepts the next state. `kib` is the size of the memtable that
        /// takes writes.
        mutating func isAccepted(
            last: UInt64, applied: UInt64, kib: Int, isFailing: Bool = false
        ) -> Bool {
            probe.isStoreFailing = isFailing
            probe.last = LogIndex(last)
            probe.applied = LogIndex(applied)
            probe.memtableBytes = probe.frozenBytes + kib << 10
            let excess = allowance.excess(
                of: probe, memtableBytesMax: 256 << 10, longest: 0, longestFaultValue: 0)
            return excess == 0
        }
    }

    @Test func `a write that takes the space of earlier entries fails the check`() throws {
        var leader = try Leader()
        let verdicts = [
            leader.isAccepted(last: 8, applied: 1, kib: 0),
            leader.isAccepted(last: 8, applied: 2, kib: 290),
            leader.isAccepted(last: 9, applied: 2, kib: 290),
            leader.isAccepted(last: 9, applied: 8, kib: 512),
            leader.isAccepted(last: 9, applied: 9, kib: 640),
        ]
        #expect(verdicts == [true, true, true, true, false])
    }

    @Test func `a failed flush excuses only the writes that were proposed meanwhile`() throws {
        var leader = try Leader()
        let verdicts = [
            leader.isAccepted(last: 7, applied: 7, kib: 512),
            leader.isAccepted(last: 8, applied: 7, kib: 512, isFailing: true),
            leader.isAccepted(last: 9, applied: 8, kib: 640),
            leader.isAccepted(last: 9, applied: 9, kib: 768),
        ]
        #expect(verdicts == [true, true, true, false])
    }

    @Test func `a write that is proposed into a full memtable fails the check`() throws {
        var leader = try Leader()
        let verdicts = [
            leader.isAccepted(last: 8, applied: 1, kib: 0),
            leader.isAccepted(last: 8, applied: 7, kib: 512),
            leader.isAccepted(last: 9, applied: 7, kib: 512),
            leader.isAccepted(last: 9, applied: 8, kib: 512),
            leader.isAccepted(last: 9, applied: 9, kib: 640),
        ]
        #expect(verdicts == [true, true, true, true, false])
    }
}
