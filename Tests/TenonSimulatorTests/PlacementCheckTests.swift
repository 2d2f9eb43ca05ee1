import TenonCore
import TenonWire
import Testing

@testable import TenonSimulator

/// The checks of the scenario `placement` can fail, and accept what operators ask for.
@Suite struct PlacementCheckTests {
    private let tablet = TabletID(2)
    /// The nodes 1, 4 and 6 are in city a, the nodes 2 and 5 in b, and node 3 in c.
    private var directory = Directory(
        nodes: "abcaba".enumerated().map { place, city in
            Directory.Node(
                id: NodeID(UInt32(place + 1)), name: "n\(place + 1)", address: "",
                locality: "city=\(city),dc=d\(place)")
        },
        keyspaces: [Directory.Keyspace(id: .default, name: "default", replicas: 3)], tablets: [])

    private func verdict(
        _ old: [UInt32], to new: [UInt32], of keyspace: KeyspaceID = .default,
        after orders: [DirectoryOrder] = []
    ) -> String? {
        VoterChange(
            tablet: tablet, old: old.map { NodeID($0) }, new: new.map { NodeID($0) },
            promises: [TabletPromise(of: keyspace, in: directory)].compactMap(\.self),
            orders: orders, soundNodes: directory.nodes.map(\.id)
        ).failure?.message.split(separator: "], ").last.map(String.init)
    }

    private mutating func list(_ node: UInt32, as troubles: RepairRecord.Troubles) {
        directory.repair.nodes = [.init(id: NodeID(node), troubles: troubles, phase: .unneeded)]
    }

    @Test mutating func `a new tablet needs its voters, also while nodes are drained`() {
        for place in 2..<6 { directory.nodes[place].state = .draining }
        #expect(verdict([], to: [1]) == "and needs at least 3 voters")
        #expect(verdict([], to: [1, 2, 3]) == nil)
    }

    @Test mutating func `only force lets a replacement break the promised level`() {
        directory.keyspaces[0].policy.survive = .city
        directory.nodes[2].state = .leaving
        let order = DirectoryOrder.remove(node: "n3", replacement: "n4")
        #expect(verdict([1, 2, 3], to: [1, 2, 4]) == "and no longer survives the loss of a")
        #expect(verdict([1, 2, 3], to: [1, 2, 4], after: [.forced(order)]) == nil)
        #expect(verdict([1, 2, 3], to: [2, 3, 4]) == nil)
    }

    @Test mutating func `the balance adds no city on which a tablet depends, but a home may`() {
        #expect(verdict([1, 2, 4], to: [1, 2, 5]) == "and depends on b only for balance")
        #expect(verdict([1, 2, 4], to: [1, 2, 5], of: .directory) != nil)
        #expect(verdict([1, 4, 6], to: [1, 2, 4]) == nil)
        directory.keyspaces[0].policy.homes = [.init(prefix: "", city: "b")]
        #expect(verdict([1, 2, 4], to: [1, 2, 5]) == nil)
    }

    @Test mutating func `a tablet keeps its working copies, and gets none on a slow node`() {
        list(3, as: .absent)
        #expect(
            verdict([1, 2, 3, 4, 5], to: [1, 2, 3], of: .directory)
                == "and keeps only 2 of 4 copies on working nodes")
        list(4, as: .slow)
        #expect(verdict([1, 2, 3], to: [2, 3, 4])?.hasPrefix("but node 4 is sick") == true)
    }

    @Test mutating func `a tablet on a leaving node waits only with an obstacle`() {
        directory.nodes[2].state = .leaving
        directory.tablets = [
            TabletDescriptor(
                id: tablet, keyspace: .default, generation: .first, lower: "", upper: nil,
                voters: (1...3).map { Member(replica: ReplicaID($0), node: NodeID(UInt32($0))) })
        ]
        var moves = OpenMoves()
        let (second, late) = (Instant.zero + .seconds(1), Instant.zero + OpenMoves.patience)
        moves.take(directory, now: .zero)
        moves.take(directory, now: second)
        #expect(moves.overdue(workingSince: .zero, now: late)?.contains("leaving node 3") == true)
        #expect(moves.overdue(workingSince: second, now: late) == nil)
        var held = moves
        held.note(held: tablet)
        #expect(held.overdue(workingSince: .zero, now: late) == nil)
        #expect(held.overdue(workingSince: .zero, now: late + .seconds(10)) != nil)
        directory.obstacles = [.init(.noNode, keyspace: .default, node: NodeID(3), tablet: tablet)]
        moves.take(directory, now: second)
        #expect(moves.overdue(workingSince: .zero, now: late) == nil)
    }

    @Test mutating func `only the copy of older entries gives a move more time`() {
        let members = (1...4).map { Member(replica: ReplicaID($0), node: NodeID(UInt32($0))) }
        var moving = TabletDescriptor(
            id: tablet, keyspace: .default, generation: .first, lower: "", upper: nil,
            voters: Array(members[..<3]))
        moving.target = Array(members[1...])
        directory.tablets = [moving]
        var moves = OpenMoves()
        moves.take(directory, now: .zero)
        // The voters have 20 entries at first. The new voter stands still, and later only follows.
        let ends: [(voters: UInt64, new: UInt64)] = [(20, 0), (20, 9), (20, 9), (30, 30), (40, 40)]
        var areOverdue: [Bool] = []
        for (step, end) in ends.enumerated() {
            let now = Instant.zero + OpenMoves.patience * step
            moves.excuseCopies(end: { LogIndex($1 == NodeID(4) ? end.new : end.voters) }, now: now)
            areOverdue.append(moves.overdue(workingSince: .zero, now: now) != nil)
        }
        #expect(areOverdue == [false, false, true, false, true])
    }

    @Test mutating func `a merge must keep the promised level`() throws {
        directory.keyspaces[0].policy.survive = .city
        let promise = try #require(TabletPromise(of: .default, in: directory))
        let failures = [[1, 2, 4], [3, 4, 5]].map { (new: [UInt32]) in
            VoterChange(
                tablet: tablet, old: [1, 2, 3].map { NodeID($0) }, new: new.map { NodeID($0) },
                promises: [promise]
            ).failureOfMerge?.check
        }
        #expect(failures == [.survivalKept, nil])
    }

    @Test func `the seeds draw each lasting fault, and their replays can be read`() throws {
        var names: Set<String> = []
        for seed in UInt64(1)...30 {
            let file = try #require(ScenarioCatalogue.run(seed: seed, named: "placement"))
            #expect(try ReplayFile(file.text) == file)
            names.formUnion(file.schedule.events.filter { $0.lasts >= 10_000 }.map(\.fault.name))
        }
        #expect(names == ["stalled disk", "throttled process", "full disk", "cut", "crash"])
    }
}
