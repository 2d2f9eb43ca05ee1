import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

/// Safety checks count full and lagging copies as missing (Rule R3).
struct FullCopyTests {
    private var directory = Sample.directory()
    private var statuses: [NodeStatus]

    init() {
        statuses = directory.nodes.map { [directory] in Sample.status(of: $0, in: directory) }
    }

    private var check: TopologyCheck {
        TopologyCheck(directory, down: [], missing: MissingReplicas(directory, statuses))
    }

    @Test mutating func `full disks stop a drain and a rolling restart, but need no recovery`() {
        #expect(check.risks.isEmpty && check.obstacle(toStopping: NodeID(1)) == nil)
        for place in [3, 4] { statuses[place].counters.diskShort = 1 }
        #expect(check.risks.contains { $0.hasSuffix("has a full disk") })
        #expect(check.obstacle(toStopping: NodeID(1))?.contains("n4, n5") == true)
        #expect(check.obstacle(toStopping: NodeID(4)) == nil)
        #expect(statuses[3].obstacles == ["its disk is full"])
        statuses[2].counters.diskShort = 1
        #expect(ClusterMode(check) == .normal)
    }

    /// The ages are those of the last writes on a follower and on its leader, in seconds.
    @Test(arguments: [(900, 0, 1, false), (1, 0, 900, false), (900, 9, 1, true), (9, 0, 900, true)])
    mutating func `a replica lags if it lacks an old write`(
        ownAge: Int, leaderAge: Int, behind: Int, lags: Bool
    ) {
        statuses[1].clock.time = Sample.time.later(by: .seconds(900))
        statuses[0].tablets[0].applied = UInt64(behind)
        for (place, age) in [(0, leaderAge), (1, ownAge)] {
            statuses[place].tablets[0].lastVersion = Timestamp(
                Sample.time.later(by: .seconds(900 - age)))
        }
        let missing = MissingReplicas(directory, Array(statuses.prefix(2))).voters(of: TabletID(2))
        #expect(missing.map(\.reason) == (lags ? ["lags by \(behind) entries"] : []))
    }

    @Test mutating func `the status shows the progress of a repair`() throws {
        #expect(RepairReport(directory).remarks.isEmpty)
        var node = RepairRecord.Node(id: NodeID(2), troubles: [.absent, .dead], phase: .copying)
        (node.copies, node.copiesLeft) = (7, 4)
        directory.repair.nodes = [node]
        let status = StatusReport([], in: try Directory(decoding: directory.encoded()))
        #expect(status.table.contains("repair: n2 is dead: 3 of 7 copies are replaced"))
        #expect(status.json.text.contains(#""phase":"copying","copies":7,"copiesLeft":4"#))
    }
}
