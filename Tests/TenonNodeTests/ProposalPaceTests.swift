import TenonCore
import TenonKV
import TenonNodeLoop
import TenonRaft
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// The rounds of replication that the transactions of a busy tablet share.
@Suite struct ProposalPaceTests {
    /// The payer and the payee, in different tablets.
    private let keys: [Bytes] = ["!a", "~b"]
    private let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let begin: Timestamp
    /// The leader of the payer's tablet.
    private let payer: Tablet
    private let payerNode: Int

    init() throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 2
        options.networkDelay = .microseconds(100)...TimeSpan.microseconds(100)
        options.logDelay = .milliseconds(1)...TimeSpan.milliseconds(1)
        cluster = SimulatedCluster(options)
        try #require(cluster.form())
        for key in keys { try #require(cluster.put(key, "100") != nil) }
        client = cluster.client
        begin = Timestamp(cluster.wallTime)
        let id = cluster.tablet(holding: keys[0])
        payerNode = try #require(cluster.leader(of: id))
        payer = try #require(cluster.host(payerNode).node?.tablets.peek(id))
    }

    /// Starts the prepare for one side of a transfer of 1.
    private func prepare(_ number: UInt64, side: Int) {
        let addition = Addition(key: keys[side], amount: side == 0 ? -1 : 1).shared
        let tablets = keys.map(cluster.tablet(holding:))
        let prepare = Prepare(
            age: begin, participants: tablets.map { Participant(tablet: $0, generation: .first) },
            part: Transaction(conditions: [], then: [.add(addition)]), places: [UInt16(side)])
        let session = Session(
            client: ClientID(high: 7, low: number), sequence: SequenceNumber(1), firstIssue: begin,
            lowWaterMark: SequenceNumber(1))
        let command = Command(operation: .step(.prepare(prepare)), session: session)
        start(.write(command: Bytes(command.encoded())), at: keys[side])
    }

    private func start(_ body: RequestBody, at key: Bytes) {
        let (client, tablet) = (cluster.makeClient(), cluster.tablet(holding: key))
        let leader = cluster.leader(of: tablet).map { $0 - 1 }
        // The client must live until its call has ended.
        client.start(body, tablet: tablet, within: .seconds(5), at: leader) {
            _ in _ = client
        }
    }

    private var openCount: Int { payer.machine.transactionCounts.open }

    /// Opens transactions in the payer's tablet, which the payee's tablet knows nothing of.
    private func open(_ count: UInt64) throws {
        for number in 1...count { prepare(number, side: 0) }
        cluster.run(for: .milliseconds(40))
        try #require(openCount == Int(count))
    }

    /// Returns the time until the payer's tablet has ended a transaction.
    private func timeOfNextCommit() throws -> TimeSpan {
        let (start, before) = (cluster.now, openCount)
        try #require(
            cluster.run(within: .seconds(1), every: .microseconds(100)) { openCount < before })
        return cluster.now.since(start)
    }

    @Test func `a commit waits for the next writes only in a busy tablet, and not for long`() throws
    {
        try open(8)
        prepare(1, side: 1)
        let busy = try timeOfNextCommit()
        #expect(busy > .milliseconds(10) && busy < .milliseconds(16))
        cluster.run(for: .milliseconds(30))
        prepare(2, side: 1)
        #expect(try timeOfNextCommit() < .milliseconds(6))
    }

    @Test(arguments: [
        Operation.get(key: "!a"), .put(key: "!a", value: "0", condition: .none),
        .put(key: "!other", value: "0", condition: .none),
    ])
    func `a write, or a read of a locked key, ends the wait of a commit`(other: Operation) throws {
        try open(8)
        prepare(1, side: 1)
        cluster.run(for: .milliseconds(4))
        try #require(openCount == 8 && payer.raft.commit == payer.raft.lastPosition.index)
        if case .get(let key) = other {
            start(.get(key: key, at: nil), at: key)
        } else {
            start(client.write(other), at: keys[0])
        }
        #expect(try timeOfNextCommit() < .milliseconds(4))
    }

    @Test func `the prepares and commits of a busy tablet share their entries`() throws {
        try open(8)
        let first = payer.raft.lastPosition.index
        for number in UInt64(9)...58 {
            prepare(number, side: 0)
            prepare(number - 8, side: 1)
            cluster.run(for: .microseconds(100))
        }
        cluster.run(for: .milliseconds(20))
        #expect(openCount == 8 && first.distance(to: payer.raft.lastPosition.index) <= 16)
        for number in UInt64(51)...58 { prepare(number, side: 1) }
        cluster.run(for: .milliseconds(30))
        #expect(keys.map { cluster.text(of: $0) } == ["42", "158"])
    }

    /// Sends 40 puts within 4 ms. Returns the number of their entries.
    private func entriesOfPuts(busyPercent: Int) -> Int {
        cluster.host(payerNode).node?.observe(busyPercent: busyPercent)
        let first = payer.raft.lastPosition.index
        let keys = (0..<40).map { Bytes("!\(busyPercent)-\($0)") }
        for key in keys {
            start(cluster.makeClient().write(.put(key: key, value: "v", condition: .none)), at: key)
            cluster.run(for: .microseconds(100))
        }
        cluster.run(for: .milliseconds(20))
        #expect(keys.allSatisfy { cluster.text(of: $0) == "v" })
        return Int(first.distance(to: payer.raft.lastPosition.index))
    }

    @Test func `the puts of a full node share their entries, and those of other nodes do not wait`()
    {
        #expect(entriesOfPuts(busyPercent: 79) >= 20)
        #expect(entriesOfPuts(busyPercent: 80) <= 8)
        #expect(entriesOfPuts(busyPercent: 65) <= 8)
        #expect(entriesOfPuts(busyPercent: 64) >= 20)
    }

    /// Sends `count` puts at once, and one more after their commit. Returns the wait of the last.
    private func waitOfPut(after count: Int, milliCores: Int) throws -> TimeSpan {
        cluster.run(for: .milliseconds(60))
        cluster.host(payerNode).node?.observe(busyPercent: 100, milliCores: milliCores)
        func put(_ key: Bytes) {
            start(cluster.makeClient().write(.put(key: key, value: "v", condition: .none)), at: key)
        }
        // The first put begins a round, in which the others gather.
        for number in 0...count {
            put(Bytes("!\(number)"))
            cluster.run(for: .microseconds(50))
        }
        cluster.run(for: .milliseconds(5))
        let (begin, last) = (cluster.now, payer.raft.lastPosition.index)
        try #require(payer.raft.commit == last)
        put("!last")
        try #require(
            cluster.run(within: .seconds(1), every: .microseconds(100)) {
                payer.raft.lastPosition.index > last
            })
        return cluster.now.since(begin)
    }

    @Test func `a full leader rests after many writes, the longer the smaller its quota`() throws {
        let rest = try waitOfPut(after: 12, milliCores: 100)
        #expect(rest > .milliseconds(20) && rest < .milliseconds(30))
        #expect(try waitOfPut(after: 12, milliCores: 4_000) < .milliseconds(1))
        #expect(try waitOfPut(after: 2, milliCores: 100) < .milliseconds(1))
    }

    @Test func `a busy moment makes a node full, and only a calm second ends that`() throws {
        let node = try #require(cluster.host(payerNode).node)
        node.observe(busyPercent: 70)
        #expect(!node.loop.isFull)
        node.observeSurge()
        node.observe(busyPercent: 70)
        #expect(node.loop.isFull)
        node.observe(busyPercent: 64)
        #expect(!node.loop.isFull)
    }

    @Test func `the puts of a full node wait up to 50 ms for a slow round`() {
        cluster.host(payerNode).node?.observe(busyPercent: 100)
        cluster.isolate(payerNode, fromClients: false)
        for key: Bytes in ["!1", "!2"] {
            start(cluster.makeClient().write(.put(key: key, value: "v", condition: .none)), at: key)
            cluster.run(for: .milliseconds(2))
        }
        cluster.run(for: .milliseconds(45))
        #expect(payer.raft.commit.distance(to: payer.raft.lastPosition.index) == 1)
        cluster.run(for: .milliseconds(7))
        #expect(payer.raft.commit.distance(to: payer.raft.lastPosition.index) == 2)
    }

    @Test func `a round without an end delays later writes only once`() throws {
        try open(8)
        cluster.isolate(payerNode, fromClients: false)
        prepare(9, side: 0)
        cluster.run(for: .milliseconds(2))
        prepare(10, side: 0)
        cluster.run(for: .milliseconds(5))
        #expect(payer.raft.commit.distance(to: payer.raft.lastPosition.index) == 1)
        cluster.run(for: .milliseconds(7))
        #expect(payer.raft.commit.distance(to: payer.raft.lastPosition.index) == 2)
    }
}
