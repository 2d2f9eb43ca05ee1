import TenonCore
import TenonPlacement
import TenonPlacement
import TenonWire
import Testing

@testable import TenonDirectory

@Suite struct `The control plane` {
    private static let whole = TabletID(2)
    private static let newTablet = TabletID(3)

    @Test func `no split while members change, and no change while a split is under way`() throws {
        let founded = try DirectoryRecords().state
        let order = DirectoryOrder.splitTablet(Self.whole, at: "m")
        let move = DirectoryOrder.moveReplica(Self.whole, from: "n1", to: "n4")
        var moving = DirectoryRecords()
        moving.take(try founded.change(for: move))
        #expect(refusal(order, moving)?.contains("members of tablet 2 are changing") == true)
        var splitting = DirectoryRecords()
        splitting.take(try founded.change(for: order))
        #expect(try splitting.state.splits.map(\.newTablet) == [Self.newTablet])
        #expect(refusal(move, splitting)?.contains("is being split") == true)
        #expect(refusal(order, splitting)?.contains("is being split") == true)
        let drop = DirectoryOrder.dropKeyspace(name: "default")
        var dropped = DirectoryRecords()
        dropped.take(try founded.change(for: drop))
        #expect(refusal(order, dropped)?.contains("is dropped") == true)
    }

    @Test func `a keyspace dropped during a split goes after the planned replicas are removed`()
        throws
    {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .splitTablet(Self.whole, at: "m")))
        records.take(try records.state.change(for: .dropKeyspace(name: "default")))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        #expect(controller.splitOrders.isEmpty && controller.unfinishedSplitChange().isEmpty)
        let tablet = try #require(controller.state.tablet(Self.whole))
        for member in tablet.voters {
            controller.note(removed: member.replica, of: tablet.id, on: member.node)
        }
        let planned = controller.remainingReplicas(of: tablet)
        #expect(planned.map(\.tablet) == [Self.newTablet, Self.newTablet, Self.newTablet])
        #expect(planned.map(\.member.node) == [1, 2, 3].map { NodeID($0) })
        #expect(controller.clearedChange().isEmpty)
        for replica in planned {
            controller.note(
                removed: replica.member.replica, of: replica.tablet, on: replica.member.node)
        }
        records.take(controller.clearedChange())
        controller.read(try records.state, through: .zero)
        #expect(controller.state.tablet(Self.whole) == nil)
        records.take(controller.unfinishedSplitChange())
        #expect(try records.state.splits.isEmpty)
    }

    @Test func `a dropped tablet does not wait for a leaving node that does not answer`() throws {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .remove(node: "n3", replacement: nil)))
        records.take(try records.state.change(for: .dropKeyspace(name: "default")))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        let tablet = try #require(controller.state.tablet(Self.whole))
        for member in tablet.voters where member.node != NodeID(3) {
            controller.note(removed: member.replica, of: tablet.id, on: member.node)
        }
        _ = controller.beginRound(isAlive: { _ in true }, now: .zero)
        #expect(controller.clearedChange().isEmpty)
        _ = controller.beginRound(isAlive: { $0 != NodeID(3) }, now: .zero)
        records.take(controller.clearedChange())
        #expect(try records.state.tablet(Self.whole) == nil)
    }

    @Test func `the first replicas are on nodes that answer, if there are enough`() throws {
        #expect(try firstNodes(of: 1, alive: [1, 2, 3]) == [1])
        #expect(try firstNodes(of: 3, alive: [1, 2, 3]) == [1, 2, 3])
        #expect(try firstNodes(of: 3, alive: [2, 3]) == [2, 3, 4])
        #expect(throws: Refusal.self) { try firstNodes(of: 3, alive: [4]) }
    }

    /// Returns the nodes of a new tablet with this number of replicas. Node 4 has no tablets yet.
    private func firstNodes(of replicas: Int, alive: [UInt32]) throws -> [UInt32] {
        var records = DirectoryRecords()
        let order = DirectoryOrder.createKeyspace(
            name: "other", KeyspaceSettings(replicas: replicas))
        records.take(try records.state.change(for: order) { alive.contains($0.rawValue) })
        let tablet = try #require(try records.state.tablet(Self.newTablet))
        return tablet.target.map(\.node.rawValue).sorted()
    }

    @Test func `a node can be removed while a tablet moves`() throws {
        var records = DirectoryRecords()
        var change = try DirectoryChange(records.state)
        var keyspace = try #require(try records.state.directory.keyspace(named: "default"))
        // Four founders ask for four replicas, and their tablets have three voters.
        keyspace.replicas = 4
        change.put(keyspace)
        var tablet = try #require(try records.state.tablet(Self.whole))
        let newcomer = Member(replica: ReplicaID(4), node: NodeID(4))
        tablet.target = Array(tablet.voters.dropFirst()) + [newcomer]
        tablet.voters.append(newcomer)
        tablet.isJoint = true
        change.put(tablet)
        records.take(change)
        #expect(refusal(.remove(node: "n4", replacement: nil), records) == nil)
    }

    @Test func `a drain does not cancel the removal of a node`() throws {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .remove(node: "n4", replacement: nil)))
        #expect(try records.state.change(for: .drain(node: "n4")).isEmpty)
    }

    @Test(arguments: [
        DirectoryOrder.remove(node: "n2", replacement: nil), .drain(node: "n2"),
        .alterKeyspace(name: "default", KeyspaceSettings(replicas: 1)),
        .createKeyspace(name: "other", KeyspaceSettings()),
    ])
    func `of two orders that were checked against the same nodes, one commits`(
        order: DirectoryOrder
    ) throws {
        var records = DirectoryRecords()
        let state = try records.state
        let change = try state.change(for: order)
        let isAllowedAlone = try records.allows(change)
        #expect(isAllowedAlone)
        records.take(try state.change(for: .remove(node: "n1", replacement: nil)))
        let isAllowedAfterwards = try records.allows(change)
        #expect(!isAllowedAfterwards)
    }

    @Test func `the new tablet of an unfinished split counts as a tablet`() throws {
        var records = DirectoryRecords()
        let left = try Directory.tabletsMax - records.state.directory.tablets.count
        #expect(try records.state.hasRoom(forTablets: left))
        records.take(try records.state.change(for: .splitTablet(Self.whole, at: "m")))
        #expect(try !records.state.hasRoom(forTablets: left))
    }

    private func refusal(_ order: DirectoryOrder, _ records: DirectoryRecords) -> String? {
        do {
            _ = try records.state.change(for: order)
            return nil
        } catch let refusal as Refusal {
            return refusal.message
        } catch {
            return "\(error)"
        }
    }

    @Test
    func `an intent goes when the new tablet has a leader, and is planned anew for new members`()
        throws
    {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .splitTablet(Self.whole, at: "m")))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        #expect(controller.unfinishedSplitChange().isEmpty)
        // All replicas prepare for the split.
        #expect(controller.splitOrders.map(\.nodes) == [[1, 2, 3].map { NodeID($0) }])
        // The members changed before the entry was applied: it had no effect, and never will.
        var report = try #require(controller.state.tablet(Self.whole))
        report.configuration = report.configuration.next
        report.leader = NodeID(1)
        controller.take(report, knowing: .zero)
        records.take(controller.reportedChange())
        controller.read(try records.state, through: .zero)
        records.take(controller.unfinishedSplitChange())
        controller.read(try records.state, through: .zero)
        let anew = try #require(controller.state.splits.first)
        #expect(anew.newTablet == TabletID(4) && anew.configuration == report.configuration)
        #expect(controller.splitOrders.map(\.nodes) == [[1, 2, 3].map { NodeID($0) }])
        // The tablet reports its new bounds: both are written down together.
        report.generation = anew.newGeneration
        report.upper = "m"
        controller.take(report, knowing: .zero)
        records.take(controller.reportedChange())
        controller.read(try records.state, through: .zero)
        let newTablet = try #require(controller.state.tablet(TabletID(4)))
        #expect(newTablet.lower == "m" && newTablet.upper == nil && newTablet.voters.count == 3)
        #expect(controller.state.tablet(Self.whole)?.upper == "m")
        #expect(controller.splitOrders.map(\.nodes) == [[1, 2, 3].map { NodeID($0) }])
        #expect(controller.isHeld(newTablet) && controller.unfinishedSplitChange().isEmpty)
        var born = newTablet
        born.leader = NodeID(2)
        controller.take(born, knowing: .zero)
        records.take(controller.unfinishedSplitChange())
        controller.read(try records.state, through: .zero)
        #expect(controller.state.splits.isEmpty && controller.splitOrders.isEmpty)
        #expect(!controller.isHeld(newTablet))
    }

    /// Seed 78 of `members`: a tablet had a voter on the node that its leader had not been able to
    /// report.
    @Test func `a leaving node goes when every tablet's leader reported, knowing that it leaves`()
        throws
    {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .remove(node: "n4", replacement: nil)))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        let since = try #require(controller.state.version(of: .node(NodeID(4))))
        let tablets = controller.state.directory.tablets
        #expect(tablets.count == 2 && !tablets.contains { $0.isOn(NodeID(4)) })
        #expect(controller.clearedChange().isEmpty)
        for tablet in tablets { controller.take(tablet, knowing: Timestamp(since.rawValue - 1)) }
        #expect(controller.clearedChange().isEmpty)
        controller.take(tablets[0], knowing: since)
        #expect(controller.clearedChange().isEmpty)
        var other = controller
        controller.take(tablets[1], knowing: since)
        #expect(!controller.clearedChange().isEmpty)
        // Another leader of the directory has heard nothing.
        controller.forget()
        #expect(controller.clearedChange().isEmpty)
        // The node has a voter after all.
        var newer = tablets[1]
        newer.configuration = newer.configuration.next
        newer.voters[2] = Member(replica: ReplicaID(4), node: NodeID(4))
        other.take(newer, knowing: since)
        records.take(other.reportedChange())
        other.read(try records.state, through: .zero)
        #expect(other.clearedChange().isEmpty)
    }

    @Test func `without changes, the controller plans once a second`() throws {
        var controller = DirectoryController()
        controller.read(try DirectoryRecords().state, through: .zero)
        func rounds(in tenths: Range<Int>, without dead: NodeID? = nil) -> Int {
            tenths.count { tenth in
                controller.beginRound(
                    isAlive: { $0 != dead }, now: .zero + .milliseconds(100 * tenth))
            }
        }
        #expect(rounds(in: 0..<100) == 100)
        #expect(rounds(in: 100..<195) == 10)
        #expect(rounds(in: 195..<205, without: NodeID(3)) == 10)
    }

    @Test func `while elections wait, the controller plans only every ten seconds`() throws {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .remove(node: "n3", replacement: "n4")))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        // The planner moves no tablet of unknown size.
        var report = CopyReport()
        report.sizes = controller.state.directory.tablets.map { .init(tablet: $0.id, bytes: 0) }
        controller.take(report, from: NodeID(1), now: .zero)
        func plans(at second: Int, areElectionsWaiting: Bool) -> Bool {
            !controller.nextSteps(
                applied: .zero, isAlive: { _ in true }, lost: [],
                founding: controller.state.directory, areElectionsWaiting: areElectionsWaiting,
                now: .zero + .seconds(second)
            ).isEmpty
        }
        #expect(plans(at: 100, areElectionsWaiting: false))
        #expect((101...120).filter { plans(at: $0, areElectionsWaiting: true) } == [110, 120])
        #expect(plans(at: 121, areElectionsWaiting: false))
    }

    @Test func `a repeated report is no reason for a round while a node leaves`() throws {
        var records = DirectoryRecords()
        records.take(try records.state.change(for: .remove(node: "n4", replacement: nil)))
        var controller = DirectoryController()
        controller.read(try records.state, through: .zero)
        let report = try #require(controller.state.tablet(Self.whole))
        let news = [5, 5, 6].map { (version: UInt64) in
            _ = controller.beginRound(isAlive: { _ in true }, now: .zero)
            controller.take(report, knowing: Timestamp(version))
            return controller.hasNews
        }
        #expect(news == [true, false, true])
    }

    /// Writes the first records of a cluster with this number of data tablets.
    private func found(tablets: Int) throws -> (DirectoryController, transactions: [Transaction]) {
        let founding = InitialDirectory.content(
            try DirectoryRecords().state.directory.nodes, count: tablets)
        var (records, controller) = (DirectoryRecords.empty, DirectoryController())
        var transactions: [Transaction] = []
        while controller.state.numbers == nil, transactions.count < 10 {
            let change = controller.foundingChange(founding)
            transactions.append(change.transaction)
            records.take(change)
            controller.read(try records.state, through: .zero)
        }
        return (controller, transactions)
    }

    @Test func `founders write many tablets in transactions that nodes accept`() throws {
        let count = Limits.transactionOperationsMax / 2
        let (controller, transactions) = try found(tablets: count)
        #expect(transactions.allSatisfy { $0.operationCount <= Limits.transactionOperationsMax })
        #expect(controller.state.directory.tablets(of: .default).count == count)
        #expect(controller.state.numbers != nil)
    }

    @Test func `a split by size needs a key inside the tablet`() throws {
        var (controller, _) = try found(tablets: 2)
        let upper = try #require(controller.state.tablet(Self.whole)?.upper)
        let keys: [Bytes] = ["", upper, "z", "A"]
        let arePlanned = keys.map { key in
            controller.take(
                SplitRequest(
                    tablet: Self.whole, generation: .first, at: key, bytesBelow: 1 << 40,
                    bytesFrom: 1 << 40))
            return !controller.sizeSplitChange(now: .zero).isEmpty
        }
        #expect(arePlanned == [false, false, false, true])
    }

    /// The tablet has 8 GiB. The arguments are the free GiB of one of its nodes.
    @Test(arguments: [(100, false), (9, false), (7, true)])
    func `by default, a tablet is split if a disk needs it`(space: Int, isSplit: Bool) throws {
        var (controller, _) = try found(tablets: 1)
        var report = CopyReport()
        report.spaceBytes = space << 30
        controller.take(report, from: NodeID(2), now: .zero)
        controller.take(
            SplitRequest(
                tablet: Self.whole, generation: .first, at: "m", bytesBelow: 4 << 30,
                bytesFrom: 4 << 30))
        let isPlanned = !controller.sizeSplitChange(now: .zero).isEmpty
        #expect(isPlanned == isSplit)
    }

    /// A copy of the directory can lag behind, so a tablet with an unused number may be at work.
    @Test func `a tablet counts as deleted only after its number was used`() throws {
        var records = DirectoryRecords()
        #expect(try !records.state.isDeleted(Self.whole))
        var change = try DirectoryChange(records.state)
        change.delete(.tablet(Self.whole))
        records.take(change)
        let state = try records.state
        #expect([2, 3, 4].map { state.isDeleted(TabletID($0)) } == [true, false, false])
    }
}
