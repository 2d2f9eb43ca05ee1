import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonSimulator
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonRequestGate

/// The counted work of a step, at one size and at ten times that size (Rule S9).
@Suite struct GrowthTests {
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let first = InitialDirectory.firstTablet

    private func formed(nodes: Int = 1) throws -> (SimulatedCluster, Node, Tablet) {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.jobDelay) = (nodes, .milliseconds(50)...(.milliseconds(50)))
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.put("0", "old") != nil)
        let node = try #require(cluster.leader().flatMap { cluster.host($0).node })
        return (cluster, node, try #require(node.tablets.peek(first)))
    }

    @Test(arguments: [100, 1_000])
    func `a page of the oldest scan visits no unfinished scan`(scans: Int) {
        var holds = HistoryHolds()
        holds.served(Timestamp(1), after: nil, next: "page 0", now: start)
        for scan in 0..<scans {
            holds.served(Timestamp(2), after: nil, next: Bytes("\(scan)"), now: start)
        }
        #expect(holds.takeWord(now: start) == Timestamp(1))
        let before = holds.visits
        holds.served(Timestamp(1), after: "page 0", next: "page 1", now: start)
        #expect(holds.takeWord(now: start) == nil)
        #expect(holds.visits == before)
        holds.served(Timestamp(1), after: "page 1", next: nil, now: start)
        #expect(holds.takeWord(now: start) == Timestamp(2))
    }

    @Test(arguments: [30, 300])
    func `the upkeep visits a silent watch only at the end of its wait`(count: Int) throws {
        let (_, node, _) = try formed()
        let account = ClientAccount(
            id: ConnectionID(1), as: .insecure, memory: node.gate.memory, meter: node.gate.meter)
        var (watches, waiter) = (
            WaitingWatches(), RequestWaiter(client: account, request: RequestID(1))
        )
        waiter.arrivedAt = start
        for deadline in [TimeSpan.seconds(1)] + Array(repeating: .seconds(60), count: count) {
            let read = PendingRead(waiter, .lifetime("a", at: nil), .none, start + deadline)
            watches.add(read, for: .everything)
        }
        // Each visited watch is taken.
        func visits(after milliseconds: Int) -> Int {
            watches.take(dueAt: start + .milliseconds(milliseconds)) { _ in true }.count
        }
        #expect([700, 800, 4_900].map(visits) == [0, 1, 0])
        watches.waitMax = .seconds(2)
        #expect(visits(after: 4_900) == count)
        #expect(watches.isEmpty)
    }

    @Test(arguments: [400, 4_000])
    func `a getMany pauses after each slice, and shows one version`(count: Int) throws {
        let (cluster, _, _) = try formed()
        let keys = (0..<count).reversed().map { Bytes("\($0)") }
        let (client, began) = (cluster.makeClient(), cluster.now)
        var (result, pauses): (CallResult?, Int) = (nil, 0)
        client.start(.getMany(keys: keys, at: nil), tablet: first, within: .seconds(5)) {
            (result, pauses) = ($0, Int(cluster.now.since(began).wholeMilliseconds) / 50)
        }
        cluster.run(for: .milliseconds(30))
        try #require(cluster.put("0", "new") != nil)
        try #require(cluster.run(within: .seconds(5)) { result != nil })
        var values: [Bytes?] = []
        if case .answer(.values(let found, _))? = result { values = found.map { $0?.bytes } }
        #expect(values == Array(repeating: nil, count: count - 1) + ["old"])
        // Measurements of the disk share the lane, and take at most a quarter of its time.
        let least = count / SlicedRead.keysMax
        #expect(pauses >= least && pauses <= least * 4 / 3)
    }

    @Test func `a stale getMany does not age between slices`() throws {
        let (cluster, _, _) = try formed(nodes: 3)
        cluster.run(for: .seconds(1))
        let follower = try #require(cluster.leader()) % 3 + 1
        let (keys, began) = ((0..<4_000).map { Bytes("\($0)") }, cluster.now)
        let answer = cluster.ask(follower, .getMany(keys: keys, at: nil, staleness: .any))
        var count = 0
        if case .values(let found, _)? = answer { count = found.count }
        #expect(count == 4_000 && cluster.now.since(began) < .milliseconds(50))
    }

    @Test func `a leader with a full queue of reads answers overloaded`() throws {
        let (cluster, node, tablet) = try formed(nodes: 3)
        let leader = try #require(cluster.leader())
        for host in 1...3 where host != leader { cluster.cut(from: host, to: leader) }
        node.tablets.touch(tablet)
        for number in 0..<tablet.raft.configuration.pendingReadsMax {
            tablet.raft.requestRead(ReadToken(UInt64(1 << 20 + number)), now: tablet.times.lastTurn)
        }
        var reason: Refusal.Reason?
        if case .refusal(let refusal)? = cluster.ask(leader, .getMany(keys: ["0"], at: nil)) {
            reason = refusal.reason
        }
        #expect(reason == .overloaded)
    }
}
