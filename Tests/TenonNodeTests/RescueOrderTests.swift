import TenonCore
import TenonPlacement
import TenonWire
import Testing

@testable import TenonDirectory

/// The choices of the planner and of the failure detector in a repair (Rules R1 to R4).
struct RescueOrderTests {
    private func tablet(_ id: UInt64, voters: UInt32) -> Placement.Tablet {
        Placement.Tablet(
            id: TabletID(id), replicas: Int(voters),
            voters: (1...voters).map { Member(replica: ReplicaID(UInt64($0)), node: NodeID($0)) },
            nextReplica: ReplicaID(9))
    }

    private func moved(_ nodes: [Placement.Node], _ tablets: [Placement.Tablet]) -> [UInt64] {
        var history = MoveHistory()
        return Placement(nodes: nodes, tablets: tablets).steps(&history, now: .zero).compactMap {
            if case .retarget(let id, _, _, _) = $0 { id.rawValue } else { nil }
        }
    }

    @Test func `the most endangered tablets come first, four at a time`() throws {
        var nodes = (1...6).map { Placement.Node(id: NodeID($0), isAlive: $0 > 1) }
        nodes[0].health.losesVoters = true
        let tablets = (1...6).map { tablet($0, voters: $0 == 6 ? 3 : 5) }
        guard moved(nodes, tablets) == [6, 1, 2, 3] else {
            throw BrokenPromise(promise: "the endangered tablet is first")
        }
    }

    @Test(arguments: [false, true])
    func `balance spares the voters of a node that is expected back`(isExpected: Bool) {
        var nodes = (1...4).map { Placement.Node(id: NodeID($0), isAlive: $0 > 1) }
        nodes[0].health.isExpectedBack = isExpected
        #expect(moved(nodes, (1...3).map { tablet($0, voters: 3) }).isEmpty == isExpected)
    }

    @Test(arguments: [(209, 0), (210, 1), (310, 2)])
    func `the copies of a dead node do not fill a small disk`(spare: Int, moves: Int) throws {
        var nodes = (1...4).map { Placement.Node(id: NodeID($0), isAlive: $0 > 1) }
        (nodes[0].health.losesVoters, nodes[3].health.hasLowSpace) = (true, true)
        nodes[3].health.disk = DiskReport(
            spareBytes: spare, reserveBytes: 10, largestReplicaBytes: 100, isFull: false)
        guard moved(nodes, (2...6).map { tablet($0, voters: 3) }).count == moves else {
            throw BrokenPromise(promise: "the copies fit")
        }
    }

    @Test func `other moves leave two places to repairs`() {
        var nodes = (1...4).map { Placement.Node(id: NodeID($0), isAlive: $0 != 3) }
        nodes[2].health.losesVoters = true
        var tablets = (1...8).map { tablet($0, voters: $0 > 4 ? 3 : 1) }
        for place in 0..<4 {
            tablets[place].target = [Member(replica: ReplicaID(8), node: NodeID(2))]
        }
        #expect(moved(nodes, tablets) == [5, 6])
    }

    @Test(arguments: [(209, 0), (210, 1)])
    func `a voter leaves a full disk only for a disk with space`(spare: Int, moves: Int) {
        var nodes = (1...4).map { Placement.Node(id: NodeID($0)) }
        nodes[0].health.losesVoters = true
        for (place, bytes) in [(0, 0), (3, spare)] {
            nodes[place].health.disk = DiskReport(
                spareBytes: bytes, reserveBytes: 10, largestReplicaBytes: 100, isFull: bytes == 0)
        }
        #expect(moved(nodes, [tablet(2, voters: 3)]).count == moves)
    }

    /// Returns the problems of node 1 after 400 s, in which `boot` names its boot in each second.
    private func troubles(hearsLeader: Bool = true, _ boot: (Int) -> BootNumber?)
        -> RepairRecord.Troubles?
    {
        let nodes = (1...3).map {
            Directory.Node(id: NodeID($0), name: "n", address: "", locality: "")
        }
        let directory = Directory(nodes: nodes, keyspaces: [], tablets: [])
        var detector = FailureDetector()
        for second in 0..<400 {
            detector.look(at: directory, hearsLeader: hearsLeader, now: .zero + .seconds(second)) {
                $0 == NodeID(1) ? boot(second) : BootNumber(1)
            }
        }
        return detector.findings(in: directory, now: .zero + .seconds(400))[NodeID(1)]?.troubles
    }

    @Test func `an answer restarts the delay, unless the node is in a crash loop`() {
        #expect(troubles { _ in nil } == [.absent, .dead])
        #expect(troubles { $0 % 20 == 0 ? BootNumber(1) : nil } == .absent)
        let looping = troubles { $0 % 20 == 0 ? BootNumber(UInt64($0)) : nil }
        #expect(looping == [.absent, .dead, .crashLoop])
    }

    @Test func `a node that is cut off counts no silence`() {
        #expect(troubles(hearsLeader: false) { _ in nil } == [])
    }
}
