import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

@Suite struct DispatchRoutingTests {
    @Test func `The first call fetches the directory and then goes to its leader`() throws {
        var stage = try Stage()
        let id = stage.put("zebra")
        #expect(stage.opened.sorted() == [0, 1, 2])
        try stage.openAll()
        let question = try #require(stage.sent.first)
        #expect(question.request.body == .describe)
        try stage.answer(question, .directory(Stage.directory()))
        try stage.openAll()
        let request = try #require(stage.sent.first)
        #expect(stage.dispatch.links[request.link].node == NodeID(2))
        #expect(request.request.header.tablet == TabletID(3))
        try stage.answer(request, Stage.written())
        #expect(throws: Never.self) { try #require(stage.ended[id]).get() }
    }

    @Test func `A node that has moved is reached at its new address`() throws {
        var stage = try Stage()
        try stage.settle()
        var directory = Stage.directory()
        directory.nodes[1].address = "10.9.0.2:1"
        stage.dispatch.install(directory, at: stage.now)
        stage.put("zebra")
        #expect(stage.opened.map { "\(stage.dispatch.links[$0].endpoint)" } == ["10.9.0.2:1"])
    }

    @Test func `A redirection is followed at once and remembered`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [1, 2])
        stage.put("a")
        try stage.openAll()
        let first = try #require(stage.sent.first)
        try stage.answer(first, .refusal(Refusal(.notLeader, "", leader: NodeID(3))))
        try stage.openAll()
        let second = try #require(stage.sent.first)
        #expect(stage.dispatch.links[second.link].node == NodeID(3))
        try stage.answer(second, Stage.written())
        stage.put("b")
        #expect(stage.dispatch.links[try #require(stage.sent.first).link].node == NodeID(3))
    }

    /// The leader went to a node that joined since: nobody but a fresh directory knows its address.
    @Test func `A leader that the directory does not name is looked up in a fresh one`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [1, 2])
        stage.put("a")
        try stage.openAll()
        let request = try #require(stage.sent.first)
        try stage.answer(request, .refusal(Refusal(.notLeader, "", leader: NodeID(4))))
        try stage.openAll()
        let question = try #require(stage.sent.first { $0.request.body == .describe })
        var directory = Stage.directory(leaders: [4, 2])
        directory.nodes.append(
            Directory.Node(id: NodeID(4), name: "n4", address: "127.0.0.1:7504", locality: ""))
        try stage.answer(question, .directory(directory))
        stage.pass(.milliseconds(200))
        try stage.openAll()
        stage.pass(.milliseconds(50))
        try stage.openAll()
        let again = try #require(stage.sent.last { $0.request.body != .describe })
        #expect(stage.dispatch.links[again.link].node == NodeID(4))
    }

    @Test func `After a large directory, a doubt waits before it requests the next one`() throws {
        var stage = try Stage()
        var directory = Stage.directory()
        directory.tablets += (4..<1_002).map {
            TabletDescriptor(
                id: TabletID($0), keyspace: KeyspaceID(UInt32($0)), generation: .first, lower: "",
                upper: nil)
        }
        stage.put("a")
        try stage.openAll()
        try stage.answer(try #require(stage.sent.first), .directory(directory))
        try stage.openAll()
        try stage.answer(try #require(stage.sent.first), .refusal(Refusal(.staleDescriptor, "")))
        stage.pass(.milliseconds(99))
        try stage.openAll()
        #expect(!stage.sent.contains { $0.request.body == .describe })
        stage.pass(.milliseconds(1))
        try stage.openAll()
        #expect(stage.sent.contains { $0.request.body == .describe })
    }

    @Test func `Nodes that name each other as leader do not make a loop of it`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a")
        for turn in 0..<40 where stage.ended[id] == nil {
            try stage.openAll()
            guard let request = stage.sent.first else { break }
            #expect(turn < 10, "redirections are followed for ever")
            let other: UInt32 = stage.dispatch.links[request.link].node == NodeID(1) ? 2 : 1
            try stage.answer(request, .refusal(Refusal(.notLeader, "", leader: NodeID(other))))
        }
        #expect(stage.ended[id] == nil)
        stage.pass(.milliseconds(20))
        try stage.openAll()
        #expect(!stage.sent.isEmpty)
    }

    @Test func `A keyspace that is not there is invalid when two fresh directories have none`()
        throws
    {
        var stage = try Stage()
        try stage.settle()
        let id = stage.submit(.ask(.get(key: "a", at: nil)), .key(keyspace: "other", "a"))
        #expect(stage.error(of: id) == nil)
        let question = try #require(stage.sent.first { $0.request.body == .describe })
        stage.pass(.milliseconds(60))
        #expect(stage.error(of: id) == nil, "the directory has not answered yet")
        try stage.answer(question, .directory(Stage.directory()))
        #expect(stage.error(of: id) == nil, "the node may be cut off")
        let second = try #require(stage.sent.first { $0.request.body == .describe })
        try stage.answer(second, .directory(Stage.directory()))
        stage.pass(.milliseconds(1))
        #expect(stage.error(of: id)?.kind == .invalid)
    }

    @Test func `A node gets to deny a keyspace that the directory may hide`() throws {
        var directory = Stage.directory()
        directory.isClipped = true
        var stage = try Stage()
        try stage.settle()
        let id = stage.submit(.ask(.get(key: "a", at: nil)), .key(keyspace: "other", "a"))
        for _ in 0..<Dispatch.directoriesToCheck {
            try stage.answer(try #require(stage.sent.first), .directory(directory))
        }
        let question = try #require(stage.sent.first)
        #expect(HiddenKeyspace.name(in: question.request) == "other")
        try stage.answer(question, .refusal(Refusal(.denied, HiddenKeyspace.denial(of: "other"))))
        #expect(stage.error(of: id)?.kind == .denied)
    }

    @Test func `A tablet does not hold its upper bound, even if no tablet follows`() {
        let tablets = [Stage.directory().tablets[0]]
        let keys: [Bytes] = ["l", "m", "n"]
        #expect(keys.map { tablets.index(in: .default, holding: $0) } == [0, nil, nil])
    }

    /// One of the other nodes is down, so the client has to pass over its link.
    @Test(arguments: 0..<3)
    func `A new keyspace is found although one node has an old directory`(down: Int) throws {
        var stage = try Stage()
        try stage.settle()
        stage.lose(down, "connection refused")
        let id = stage.submit(.ask(.get(key: "a", at: nil)), .key(keyspace: "orders", "a"))
        let first = try #require(stage.sent.first { $0.request.body == .describe })
        try stage.answer(first, .directory(Stage.directory()))
        let second = try #require(stage.sent.first { $0.request.body == .describe })
        #expect(second.link != first.link)
        var directory = Stage.directory()
        directory.keyspaces.append(Directory.Keyspace(id: KeyspaceID(2), name: "orders"))
        directory.tablets.append(
            TabletDescriptor(
                id: TabletID(4), keyspace: KeyspaceID(2), generation: .first, lower: "",
                upper: nil))
        try stage.answer(second, .directory(directory))
        #expect(stage.sent.map(\.request.header.tablet) == [TabletID(4)])
        #expect(stage.ended[id] == nil)
    }

    @Test func `A node that joined since is found in a fresh directory`() throws {
        var stage = try Stage()
        try stage.settle()
        let there = stage.submit(.ask(.status), .node(NodeID(4)))
        #expect(stage.error(of: there) == nil)
        var directory = Stage.directory()
        directory.nodes.append(
            Directory.Node(id: NodeID(4), name: "n4", address: "10.0.0.4:1", locality: ""))
        let question = try #require(stage.sent.first { $0.request.body == .describe })
        try stage.answer(question, .directory(directory))
        stage.pass(.milliseconds(1))
        try stage.openAll()
        let asked = try #require(stage.sent.first { $0.request.body == .status })
        #expect(stage.dispatch.links[asked.link].node == NodeID(4))
        let nowhere = stage.submit(.ask(.status), .node(NodeID(9)))
        for _ in 1...Dispatch.directoriesToCheck {
            let again = try #require(stage.sent.last { $0.request.body == .describe })
            try stage.answer(again, .directory(directory))
        }
        stage.pass(.milliseconds(1))
        #expect(stage.error(of: nowhere)?.kind == .invalid)
    }

    @Test func `A tablet that was created since is found in a fresh directory`() throws {
        var stage = try Stage()
        try stage.settle()
        stage.submit(.ask(.contentDigest), .tablet(TabletID(4)))
        var directory = Stage.directory()
        directory.tablets.append(
            TabletDescriptor(
                id: TabletID(4), keyspace: KeyspaceID(2), generation: .first, lower: "",
                upper: nil))
        try stage.answer(try #require(stage.sent.first), .directory(directory))
        try stage.openAll()
        #expect(stage.sent.map(\.request.header.tablet) == [TabletID(4)])
    }

    @Test(arguments: [true, false])
    func `A call can choose its first node, and can end at the first refusal`(isRepeated: Bool)
        throws
    {
        var stage = try Stage()
        try stage.settle()
        var call = Call(
            work: .write(.delete(key: "a", condition: .none)), route: .tablet(TabletID(2)),
            deadline: stage.now + .seconds(1))
        (call.firstLink, call.isRepeated) = (2, isRepeated)
        let id = stage.dispatch.submit(call, token: 1, at: stage.now)
        stage.act()
        try stage.openAll()
        try #require(stage.sent.map(\.link) == [2])
        try stage.answer(stage.sent[0], .refusal(Refusal(.notLeader, "", leader: NodeID(2))))
        try stage.openAll()
        #expect(stage.sent.map(\.link) == (isRepeated ? [1] : []))
        #expect(stage.error(of: id)?.outcome == (isRepeated ? nil : .notApplied))
    }

    @Test func `A call's slot is not used again before its end was told`() throws {
        var stage = try Stage()
        try stage.settle()
        let call = Call(
            work: .ask(.get(key: "a", at: nil)), route: .part(TabletID(99), .first),
            deadline: stage.now + .seconds(1))
        let first = stage.dispatch.submit(call, token: 1, at: stage.now)
        let second = stage.dispatch.submit(call, token: 2, at: stage.now)
        #expect(SlotMap<PendingCall>.slot(of: first) != SlotMap<PendingCall>.slot(of: second))
        let told = stage.dispatch.takeEffects().completions.map(\.id)
        #expect(told == [first, second])
        let third = stage.dispatch.submit(call, token: 3, at: stage.now)
        #expect(SlotMap<PendingCall>.slot(of: third) == SlotMap<PendingCall>.slot(of: second))
        #expect(third != second)
    }

    @Test func `A stale descriptor makes the client ask for the directory again`() throws {
        var stage = try Stage()
        try stage.settle()
        stage.get("a")
        try stage.openAll()
        try stage.answer(try #require(stage.sent.first), .refusal(Refusal(.staleDescriptor, "")))
        try stage.openAll()
        let question = try #require(stage.sent.first { $0.request.body == .describe })
        try stage.answer(question, .directory(Stage.directory(leaders: [3, 3])))
        stage.pass(.milliseconds(20))
        try stage.openAll()
        #expect(stage.dispatch.links[try #require(stage.sent.first).link].node == NodeID(3))
    }

    @Test func `A call to one node fails at once when the node cannot be reached`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.submit(.ask(.status), .node(NodeID(2)))
        stage.opened = []
        stage.lose(1, "connection refused")
        let error = try #require(stage.error(of: id))
        #expect(error.kind == .unavailable)
        #expect(error.message.contains("connection refused"))
    }

    // MARK: A directory that grows old

    @Test func `All nodes are replaced while all goes well, and the client finds the new ones`()
        throws
    {
        var stage = try Stage()
        try stage.settle()
        stage.pass(Dispatch.refreshInterval * 2)
        try stage.openAll()
        let question = try #require(stage.sent.first { $0.request.header.tablet == .directory })
        var directory = Stage.directory(leaders: [4, 4])
        directory.version = Timestamp(7)
        directory.nodes = [
            Directory.Node(id: NodeID(4), name: "n4", address: "10.0.0.4:1", locality: "")
        ]
        try stage.answer(question, .directory(directory))
        for link in 0..<3 { stage.lose(link, "connection refused") }
        stage.put("a")
        stage.pass(.milliseconds(20))
        let link = try #require(stage.dispatch.link(of: NodeID(4)))
        #expect(stage.opened.contains(link))
    }

    @Test func `The client connects to a new node before a call needs the node`() throws {
        var stage = try Stage()
        try stage.settle()
        #expect(stage.opened.isEmpty, "the nodes of the first directory are not new")
        var directory = Stage.directory()
        for number: UInt32 in [4, 5] {
            directory.nodes.append(
                Directory.Node(
                    id: NodeID(number), name: "n\(number)", address: "10.0.0.\(number):1",
                    locality: ""))
        }
        directory.nodes[4].isWitness = true
        func linksOpenedByDirectory() -> [Int] {
            stage.pass(.seconds(1))
            stage.opened = []
            stage.dispatch.install(directory, at: stage.now)
            stage.act()
            return stage.opened
        }
        #expect(linksOpenedByDirectory() == [3], "a witness serves no calls")
        stage.lose(3, "connection refused")
        #expect(linksOpenedByDirectory() == [3], "the node did not listen yet")
        try stage.openAll()
        stage.lose(3)
        #expect(linksOpenedByDirectory().isEmpty, "after a welcome, only a call opens the link")
    }

    @Test func `A refresh that nobody answers is made again`() throws {
        var stage = try Stage()
        try stage.settle()
        for _ in 1...3 {
            stage.sent.removeAll()
            stage.pass(.seconds(10))
            try stage.openAll()
            stage.pass(.seconds(10))
            #expect(stage.sent.contains { $0.request.header.tablet == .directory })
        }
    }

    @Test(arguments: [(Epoch(2), Timestamp(8)), (Epoch(1), Timestamp(99))])
    func `A directory older than the one that is known is not taken`(
        epoch: Epoch, version: Timestamp
    ) throws {
        var stage = try Stage()
        try stage.settle()
        var known = Stage.directory()
        known.epoch = Epoch(2)
        known.version = Timestamp(9)
        stage.dispatch.install(known, at: stage.now)
        var old = Directory(nodes: [], keyspaces: [], tablets: [])
        old.epoch = epoch
        old.version = version
        stage.dispatch.install(old, at: stage.now)
        #expect(stage.dispatch.routes.directory == known)
        var new = known
        new.epoch = Epoch(3)
        new.version = Timestamp(1)
        stage.dispatch.install(new, at: stage.now)
        #expect(stage.dispatch.routes.directory == new)
    }

    // MARK: The search for a leader

    @Test func `While nobody is known to lead one call in ten milliseconds looks`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [0, 2])
        for _ in 0..<100 { stage.put("a") }
        try stage.openAll()
        #expect(stage.sent.count == 1)
        for turn in 2...11 {
            stage.pass(RouteTable.scoutInterval)
            try stage.openAll()
            #expect(stage.sent.count == turn)
        }
        // They look at every node in turn, not at the same one again.
        #expect(Set(stage.sent.map(\.link)).count == 3)
    }

    @Test func `The search for one tablet's leader holds up no other tablet`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [0, 2])
        for _ in 0..<10 { stage.put("a") }
        for _ in 0..<10 { stage.put("z") }
        try stage.openAll()
        #expect(stage.sent.count { $0.request.header.tablet == TabletID(2) } == 1)
        #expect(stage.sent.count { $0.request.header.tablet == TabletID(3) } == 10)
    }

    @Test(arguments: [Refusal.Reason.unavailable, .notLeader])
    func `A leader that is cut off from the others is refused by once, not by every call`(
        reason: Refusal.Reason
    ) throws {
        var stage = try Stage()
        try stage.settle(leaders: [1, 2])
        for _ in 0..<100 { stage.put("a") }
        try stage.openAll()
        let deposed = Set(stage.sent.map(\.link))
        #expect(stage.sent.count == 100 && deposed.count == 1)
        for request in stage.sent { try stage.answer(request, .refusal(Refusal(reason, ""))) }
        stage.pass(.milliseconds(50))
        try stage.openAll()
        #expect(stage.sent.count < 10, "scouts only")
        let scout = try #require(stage.sent.first { !deposed.contains($0.link) })
        try stage.answer(scout, Stage.written())
        stage.dispatch.install(Stage.directory(leaders: [1, 2]), at: stage.now)
        stage.pass(.milliseconds(200))
        try stage.openAll()
        #expect(stage.sent.count { $0.link == scout.link } >= 95)
    }

    @Test func `A scout that is sent to the leader takes all that wait along at once`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [0, 2])
        for _ in 0..<100 { stage.put("a") }
        try stage.openAll()
        let scout = try #require(stage.sent.first)
        try stage.answer(scout, .refusal(Refusal(.notLeader, "", leader: NodeID(3))))
        try stage.openAll()
        #expect(stage.sent.count == 100)
        #expect(Set(stage.sent.map { stage.dispatch.links[$0.link].node }) == [NodeID(3)])
    }

    @Test func `A scout that meets the leader itself takes all that wait along at once`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [0, 2])
        for _ in 0..<100 { stage.put("a") }
        try stage.openAll()
        let scout = try #require(stage.sent.first)
        try stage.answer(scout, Stage.written())
        try stage.openAll()
        #expect(stage.sent.count == 99)
        let leader = stage.dispatch.links[scout.link].node
        #expect(Set(stage.sent.map { stage.dispatch.links[$0.link].node }) == [leader])
    }

    @Test func `A call that waits for a leader ends at its deadline, not applied`() throws {
        var stage = try Stage()
        try stage.settle(leaders: [0, 2])
        var calls: [RequestID] = []
        for _ in 0..<300 { calls.append(stage.put("a", seconds: 1)) }
        try stage.openAll()
        stage.pass(.seconds(2))
        #expect(stage.ended.count == 300)
        // The first went out and may have been applied; the last never left.
        #expect(stage.error(of: calls[0])?.outcome == .unknown)
        let error = try #require(stage.error(of: calls[299]))
        #expect(error.outcome == .notApplied)
        #expect(error.message.contains("nobody is known to lead"))
    }
}
