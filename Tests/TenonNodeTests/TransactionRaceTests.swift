import TenonCore
import TenonKV
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Failures and races of transactions over tablets, in a cluster (Rule S10).
///
/// `VoteTests` has the races within one log, and `CommitStatesTests` those with deposed leaders.
@Suite struct TransactionRaceTests {
    /// Two keys in different tablets.
    private let keys: [Bytes] = ["!a", "~b"]
    private let cluster: SimulatedCluster

    init() {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 2
        cluster = SimulatedCluster(options)
        #expect(cluster.form())
        for key in keys { #expect(cluster.put(key, "old") != nil) }
    }

    private var tablets: [TabletID] { keys.map(cluster.tablet(holding:)) }

    /// A transaction whose prepares a test sends one by one.
    private struct Attempt {
        var session: Session
        var age: UInt64
        var steps: [Operation]
    }

    /// Returns a transaction that writes both keys. A lower number is older.
    private func attempt(_ number: UInt64, _ steps: [Operation]? = nil) -> Attempt {
        let session = Session(
            client: ClientID(high: 7, low: number), sequence: SequenceNumber(1),
            firstIssue: Timestamp(cluster.wallTime), lowWaterMark: SequenceNumber(1))
        let puts = keys.map {
            Operation.put(key: $0, value: Bytes("new \(number)"), condition: .none)
        }
        return Attempt(session: session, age: number, steps: steps ?? puts)
    }

    /// The result of a call, when it has come.
    private final class Reply {
        var result: CallResult?

        var outcome: Outcome? {
            if case .answer(.outcome(let outcome, _)) = result { outcome } else { nil }
        }
        var vote: Decision? { if case .voted(let vote) = outcome { vote.decision } else { nil } }
        var value: StoredValue? {
            if case .answer(.value(let value, _)) = result { value } else { nil }
        }
    }

    /// Starts a call, and lets 50 ms pass.
    @discardableResult
    private func start(_ body: RequestBody, _ place: Int, at rank: Int? = nil) -> Reply {
        let (reply, client) = (Reply(), cluster.makeClient())
        client.start(body, tablet: tablets[place], within: .seconds(8), at: rank) { result in
            reply.result = result
            // The client must live until its call has ended.
            _ = client
        }
        cluster.run(for: .milliseconds(50))
        return reply
    }

    @discardableResult
    private func prepare(_ attempt: Attempt, _ place: Int, among others: [TabletID]? = nil) -> Reply
    {
        let prepare = Prepare(
            age: Timestamp(attempt.age),
            participants: (others ?? tablets).map { Participant(tablet: $0, generation: .first) },
            part: Transaction(conditions: [], then: [attempt.steps[place]]), places: [UInt16(place)]
        )
        let command = Command(operation: .step(.prepare(prepare)), session: attempt.session)
        return start(.write(command: Bytes(command.encoded())), place)
    }

    private func expect(_ value: String, sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(
            keys.map { cluster.text(of: $0) } == [value, value], sourceLocation: sourceLocation)
        let isOver = cluster.run(within: .seconds(10), every: .milliseconds(20)) {
            cluster.hosts.allSatisfy { host in
                tablets.allSatisfy { host.node?.probeUnfinishedWork(of: $0) == nil }
            }
        }
        #expect(isOver, sourceLocation: sourceLocation)
    }

    @Test func `a page of a backup waits for a transaction that commits below its version`() throws
    {
        let (attempt, after) = (attempt(1), Timestamp(cluster.wallTime))
        prepare(attempt, 0)
        let through = Timestamp(cluster.wallTime.later(by: .milliseconds(300)))
        let keys = KeyInterval(lower: "!", upper: "#")
        let reply = start(
            .backup(BackupRequest(.values, of: keys, after: after, through: through)), 0)
        #expect(reply.result == nil)
        prepare(attempt, 1)
        expect("new 1")
        guard case .answer(.document(let bytes)) = reply.result else {
            throw Refusal(.invalid, "no page")
        }
        #expect(try BackupPage(decoding: bytes).items.first?.content == .put("new 1"))
    }

    @Test func `if the client dies after some prepares, the locks end within 2 s`() {
        let (attempt, begin) = (attempt(1), cluster.now)
        #expect(prepare(attempt, 0).vote != nil)
        #expect(cluster.put(keys[0], "old") != nil)
        #expect((.seconds(1)...(.seconds(2))).contains(cluster.now.since(begin)))
        #expect(prepare(attempt, 1).outcome == .declined)
        expect("old")
    }

    @Test func `if the client dies after the last vote, both keys change at the higher version`() {
        let attempt = attempt(1)
        let votes = [prepare(attempt, 0), prepare(attempt, 1)].compactMap(\.vote?.version)
        expect("new 1")
        let versions = [0, 1].map { start(.get(key: keys[$0], at: nil), $0).value?.version }
        #expect(votes.count == 2 && versions == [votes.max(), votes.max()])
    }

    @Test func `a new leader ends the transaction of the old leader, and repeats its vote`() throws
    {
        let attempt = attempt(1)
        let vote = prepare(attempt, 0).vote
        cluster.crash(try #require(cluster.leader(of: tablets[0])))
        let last = prepare(attempt, 1)
        #expect(cluster.run(within: .seconds(5)) { last.result != nil })
        expect(last.vote == nil ? "old" : "new 1")
        let repeated = prepare(attempt, 0)
        #expect(cluster.run(within: .seconds(5)) { repeated.result != nil })
        #expect(repeated.vote == vote && vote != nil)
    }

    @Test func `a slow clock delays no commit, and later writes are above the commit`() throws {
        let slow = try #require(cluster.leader(of: tablets[0]))
        cluster.host(slow).clock.jump(byMilliseconds: -400)
        let attempt = attempt(1)
        prepare(attempt, 0)
        let (vote, begin) = (try #require(prepare(attempt, 1).vote), cluster.now)
        #expect(try #require(cluster.put(keys[0], "later")) > vote.version)
        #expect(cluster.now.since(begin) < .milliseconds(100))
    }

    @Test func `a read waits for the decision, unless it asks for an older version`() throws {
        let attempt = attempt(1)
        let vote = try #require(prepare(attempt, 0).vote)
        let read = start(.get(key: keys[0], at: nil), 0)
        #expect(read.result == nil)
        #expect(start(.get(key: keys[0], at: vote.version.previous), 0).value?.bytes == "old")
        #expect(start(.get(key: keys[0], at: nil, staleness: .any), 0).value?.bytes == "old")
        prepare(attempt, 1)
        #expect(read.value?.bytes == "new 1")
    }

    @Test(arguments: [false, true])
    func `of two transactions that wait for each other, the older wins at once`(isSkew: Bool) {
        func write(_ place: Int) -> Operation {
            .put(key: keys[place], value: "skew", condition: .none)
        }
        let older = attempt(1, isSkew ? [.get(key: keys[0]), write(1)] : nil)
        let younger = attempt(2, isSkew ? [write(0), .get(key: keys[1])] : nil)
        prepare(older, 0)
        prepare(younger, 1)
        let waiting = prepare(younger, 0)
        #expect(waiting.result == nil)
        #expect(prepare(older, 1).vote != nil)
        #expect(waiting.outcome == .declined)
        #expect(
            keys.map { cluster.text(of: $0) } == (isSkew ? ["old", "skew"] : ["new 1", "new 1"]))
    }

    @Test func `a transaction that only reads a key does not overtake a waiting write`() {
        let reads = keys.map(Operation.get(key:))
        let (first, second) = (attempt(1, reads), attempt(.max >> 2, reads))
        prepare(first, 0)
        let put = Operation.put(key: keys[0], value: "new", condition: .none)
        let command = Command(operation: put, session: attempt(3).session)
        let write = start(.write(command: Bytes(command.encoded())), 0)
        #expect(write.outcome == nil && prepare(second, 0).vote == nil)
        prepare(first, 1)
        #expect(cluster.run(within: .milliseconds(200)) { write.outcome != nil })
    }

    @Test func `a due value goes before later transactions, which wait without new entries`() throws
    {
        let put = Operation.putExpiring(key: keys[0], value: "lease", lifetime: .milliseconds(100))
        _ = cluster.write(
            .transaction(Transaction(conditions: [], then: [put])), tablet: tablets[0])
        let reads = keys.map(Operation.get(key:))
        let (first, second) = (attempt(1, reads), attempt(2, reads))
        #expect(prepare(first, 0).vote != nil)
        cluster.run(for: .milliseconds(100))
        let host = cluster.host(try #require(cluster.leader(of: tablets[0])))
        let machine = try #require(host.node?.tablets.peek(tablets[0])).machine
        let (before, late) = (machine.appliedIndex, prepare(second, 0))
        #expect(late.result == nil && machine.appliedIndex == before.next)
        prepare(first, 1)
        guard case .voted(let vote) = late.outcome else { throw Refusal(.invalid, "no vote") }
        #expect(vote.results.map(\.result) == [.value(nil)])
    }

    @Test func `a split waits for an open transaction`() {
        let attempt = attempt(1)
        prepare(attempt, 0)
        #expect(cluster.direct(.splitTablet(tablets[0], at: "!")) == nil)
        cluster.run(for: .milliseconds(400))
        #expect(cluster.directory?.tablets.contains { $0.lower == "!" } == false)
        #expect(prepare(attempt, 1).vote != nil)
        let isSplit = cluster.run(within: .seconds(5), every: .milliseconds(20)) {
            cluster.directory?.tablets.contains { $0.lower == "!" } ?? false
        }
        #expect(isSplit)
        expect("new 1")
    }

    @Test func `a transaction cannot name a tablet that would never vote`() {
        for other in [TabletID.directory, TabletID(99)] {
            #expect(prepare(attempt(1), 0, among: [tablets[0], other].sorted()).outcome == nil)
        }
        expect("old")
    }

    @Test func `a tablet that does not answer keeps only its own transactions locked`() throws {
        // The replicas of the second tablet stop, although their nodes run.
        for host in cluster.hosts {
            guard let node = host.node, let tablet = node.tablets.prepare(tablets[1]) else {
                continue
            }
            node.host.outputs.with(tablet) { tablet.quarantine("a test", into: &$0) }
        }
        #expect(prepare(attempt(1), 0).vote != nil)
        cluster.run(for: .seconds(60))
        #expect(cluster.put(keys[0], "locked", within: .seconds(2)) == nil)
        let steps = Array(
            repeating: Operation.put(key: "!c", value: "1", condition: .none), count: 2)
        #expect(prepare(attempt(2, steps), 0).outcome == nil)
        #expect(cluster.put("!c", "free") != nil)
        let statuses = cluster.hosts.compactMap { $0.node?.status(now: cluster.now) }
        #expect(statuses.map(\.counters.openTransactions).sorted() == [0, 0, 1])
        let warnings = statuses.flatMap(\.warnings)
        #expect(warnings.count { $0.contains("tablet \(tablets[0]):") } == 1)
    }

    /// Returns the plan of a recovery from `survivor` alone. All nodes stop.
    private func recoveryPlan(from survivor: Int) throws -> RecoveryPlan {
        for node in 1...3 { cluster.cutPower(node) }
        let report = try SurvivorReport.read(
            SimulatedHost.directory, fileSystem: cluster.host(survivor).disk,
            log: cluster.options.log)
        #expect(try SurvivorReport(decoding: report.encoded()) == report)
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: [report], lost: (1...3).filter { $0 != survivor }.map { "n\($0)" },
            lostAt: cluster.wallTime, acceptingTorn: ["default"], using: &generator)
        #expect(try RecoveryPlan(decoding: plan.encoded()) == plan)
        return plan
    }

    @Test(arguments: [false, true])
    func `a recovery names the transaction whose commit one tablet loses`(isLost: Bool) throws {
        let areApart = cluster.run(within: .seconds(30), every: .milliseconds(100)) {
            Set(tablets.compactMap(cluster.leader)).count == 2
        }
        try #require(areApart)
        let leaders = tablets.compactMap(cluster.leader)
        let survivor = try #require((1...3).first { !leaders.contains($0) })
        let attempt = attempt(1)
        prepare(attempt, 0)
        if isLost { cluster.cut(from: leaders[0], to: survivor) }
        prepare(attempt, 1)
        cluster.run(for: .milliseconds(100))
        let version = try #require(start(.get(key: keys[1], at: nil), 1).value?.version)
        let plan = try recoveryPlan(from: survivor)
        #expect(plan.torn.map(\.version) == (isLost ? [version] : []))
        #expect(plan.torn.allSatisfy { ($0.losing, $0.keeping) == ([tablets[0]], [tablets[1]]) })
    }

    @Test func `the window of a recovery begins before an open transaction`() throws {
        let vote = try #require(prepare(attempt(1), 0).vote)
        for value in ["1", "2"] as [Bytes] { #expect(cluster.put("!c", value) != nil) }
        cluster.run(for: .milliseconds(100))
        let plan = try recoveryPlan(from: 1)
        #expect(plan.tablets.first { $0.tablet == tablets[0] }?.lossStart == vote.version.previous)
    }

    @Test func `a watch at a follower stays below an open transaction`() throws {
        let attempt = attempt(1)
        let vote = try #require(prepare(attempt, 0).vote)
        let later = try #require(cluster.put("!c", "later"))
        let follower = try #require(cluster.leader(of: tablets[0])) % 3
        let request = WatchRequest(from: "!", to: "!z", after: vote.version.previous)
        let watch = start(.watch(request), 0, at: follower)
        #expect(watch.result == nil)
        prepare(attempt, 1)
        cluster.run(for: .milliseconds(200))
        guard case .answer(.changes(let batch)) = watch.result else {
            return #expect(watch.result != nil)
        }
        #expect(batch.changes.map(\.change.key) == ["!c", keys[0]] && batch.through > later)
    }

    @Test(arguments: [3_600_000, -3_600_000])
    func `a wrong clock of the leader neither shortens nor prolongs a lifetime`(step: Int64) throws
    {
        let put = Operation.putExpiring(key: keys[0], value: "brief", lifetime: .seconds(3))
        _ = cluster.write(
            .transaction(Transaction(conditions: [], then: [put])), tablet: tablets[0])
        cluster.host(try #require(cluster.leader(of: tablets[0]))).clock.jump(byMilliseconds: step)
        cluster.run(for: .milliseconds(2_800))
        #expect(cluster.text(of: keys[0]) == "brief")
        cluster.run(for: .milliseconds(400))
        guard case .answer(.value(nil, _)) = cluster.get(keys[0]) else {
            Issue.record("the value has not expired")
            return
        }
        #expect(cluster.awaitEqualReplicas())
    }
}
