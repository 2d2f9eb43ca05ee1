import TenonCore
import TenonDispatch
import TenonKV
import TenonLog
import TenonNodeSettings
import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonRequestGate
@testable import TenonSimulator

/// Calls that a client starts together have the results of single calls (Rule Q8).
@Suite struct BatchRuleTests {
    /// A client with many calls under way.
    private final class Client {
        let cluster: SimulatedCluster
        let loop: SimulatedClientLoop
        private(set) var ends: [CallEnd?] = []
        var context: CallContext?

        init(_ cluster: SimulatedCluster, as credential: Credential = .insecure) {
            self.cluster = cluster
            loop = SimulatedClientLoop(cluster, isEager: false, hasBalancer: false, seed: 2)
            loop.credential = credential
            run(["!"])
        }

        /// Starts a put of `value` for each key, or a get.
        func start(_ keys: [Bytes], putting value: ((Bytes) -> Bytes)? = nil) {
            let calls = keys.map { key in
                let put = value.map { Operation.put(key: key, value: $0(key), condition: .none) }
                return Call(
                    work: put.map { .write($0) } ?? .ask(.get(key: key, at: nil)),
                    route: .key(keyspace: "default", key), deadline: cluster.now + .seconds(20),
                    context: context)
            }
            ends = calls.map { _ in nil }
            loop.submit(together: calls) { [weak self] in self?.ends[$0] = $1 }
        }

        /// Starts writes to the first tablet.
        func start(writes: [Operation]) {
            let calls = writes.map {
                Call(
                    work: .write($0), route: .key(keyspace: "default", "!"),
                    deadline: cluster.now + .seconds(20))
            }
            ends = calls.map { _ in nil }
            loop.submit(together: calls) { [weak self] in self?.ends[$0] = $1 }
        }

        /// Runs writes to the first tablet, and returns their outcomes.
        func outcomes(of writes: [Operation]) -> [Outcome?] {
            start(writes: writes)
            _ = finish()
            return ends.map {
                if case .success(.outcome(let outcome, _))? = $0 { outcome } else { nil }
            }
        }

        /// Returns the value of each get, and the version of each put; nil for a failed call.
        func finish() -> [StoredValue?] {
            #expect(cluster.run(within: .seconds(21)) { self.loop.callID == nil })
            return ends.map {
                switch $0 {
                case .success(.value(let value, _))?: value
                case .success(.outcome(.written(let version), _))?:
                    StoredValue(bytes: "", version: version)
                default: nil
                }
            }
        }

        @discardableResult
        func run(_ keys: [Bytes], putting value: ((Bytes) -> Bytes)? = nil) -> [StoredValue?] {
            start(keys, putting: value)
            return finish()
        }
    }

    /// The keys alternate between two tablets.
    private let keys = (0..<140).map { Bytes(($0 % 2 == 0 ? "!" : "~") + "\($0)") }

    private func formed(_ adjust: (inout ClusterOptions) -> Void = { _ in }) throws
        -> SimulatedCluster
    {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount, options.log) = (1, 2, LogConfiguration())
        adjust(&options)
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { $0.workerThreshold = 0 } }
        try #require(cluster.form() && cluster.put("!", "v") != nil && cluster.put("~", "v") != nil)
        return cluster
    }

    private func expectNothingWaits(in cluster: SimulatedCluster) {
        for node in cluster.hosts.compactMap(\.node) {
            var metrics = NodeMetrics()
            node.gate.admission.report(to: &metrics)
            #expect(metrics.admissionRunning == 0)
            #expect(node.gate.memory.requestCount == 0 && node.gate.memory.requestBytes == 0)
        }
    }

    @Test(arguments: [1, 2])
    func `each key has its own version, value and count`(threads: Int) throws {
        let cluster = try formed { $0.threads = threads }
        let (client, meter) = (Client(cluster), try #require(cluster.host(1).node).gate.meter)
        let before = meter.operations
        let written = client.run(keys) { $0 }
        let read = client.run(keys + ["!absent"])
        #expect(read.map { $0?.bytes } == keys + [nil])
        #expect(read.dropLast().map { $0?.version } == written.map { $0?.version })
        #expect(client.loop.batchedAnswers == 281 && meter.operations == before + 281)
        expectNothingWaits(in: cluster)
    }

    @Test(arguments: [(1, false), (2, false), (1, true), (2, true)])
    func `gets leave a batch for the disk, and behind a large answer`(threads: Int, isCold: Bool)
        throws
    {
        let cluster = try formed {
            $0.threads = threads
            ($0.store.memtableBytesMax, $0.blockCacheBytes) = (isCold ? 32 << 10 : 1 << 20, 4 << 10)
        }
        let client = Client(cluster)
        let value = { (key: Bytes) in Bytes(key.array + [UInt8](repeating: 7, count: 1_500)) }
        client.run(keys, putting: value)
        cluster.run(for: .milliseconds(500))
        client.run(Array(keys[4..<8]), putting: value)
        let before = client.loop.batchedAnswers
        #expect(client.run(keys).map { $0?.bytes } == keys.map(value))
        #expect((4..<keys.count).contains(client.loop.batchedAnswers - before))
        expectNothingWaits(in: cluster)
    }

    @Test func `a write that travels alone passes no batched put`() throws {
        let versions = Client(try formed()).run(["!1", "!2", "!long", "!3", "!4"]) {
            $0 == "!long" ? Bytes([UInt8](repeating: 7, count: 3_000)) : $0
        }.compactMap { $0?.version }
        #expect(versions.count == 5 && versions == versions.sorted())
    }

    private func transaction(_ steps: Operation...) -> Operation {
        .transaction(Transaction(conditions: [], then: steps))
    }

    @Test(arguments: [1, 2])
    func `transactions share an answer, and each has its own outcome`(threads: Int) throws {
        let cluster = try formed { $0.threads = threads }
        let client = Client(cluster)
        // The text gives each transaction a higher cost than a put has.
        let text = Bytes([UInt8](repeating: 7, count: 300))
        let debit = transaction(
            .add(Addition(key: "!stock", amount: -1, lowest: -3)),
            .put(key: "!note", value: text, condition: .none))
        let before = client.loop.batchedAnswers
        let sums: [String?] = client.outcomes(of: Array(repeating: debit, count: 5)).map {
            guard case .transaction(_, let succeeded, let results)? = $0 else { return nil }
            return succeeded ? results[0].storedValue?.bytes.text : "failed"
        }
        #expect(sums == ["-1", "-2", "-3", "failed", "failed"])
        #expect(client.loop.batchedAnswers == before + 5)
        expectNothingWaits(in: cluster)
    }

    @Test(arguments: [false, true])
    func `writes read their keys in memory and on the disk`(isCold: Bool) throws {
        let cluster = try formed {
            $0.store.memtableBytesMax = isCold ? 8 << 10 : 1 << 20
            $0.blockCacheBytes = 4 << 10
        }
        let client = Client(cluster)
        let own = keys.filter { $0.starts(with: "!") }
        let value = { (key: Bytes) in Bytes(key.array + [UInt8](repeating: 7, count: 300)) }
        let versions = client.run(own, putting: value).compactMap { $0?.version }
        cluster.run(for: .milliseconds(500))
        let read: [Bytes?] = client.outcomes(of: own.map { transaction(.get(key: $0)) }).map {
            guard case .transaction(_, _, let results)? = $0 else { return nil }
            return results[0].storedValue?.bytes
        }
        #expect(read == own.map(value))
        let before = client.loop.batchedAnswers
        let swaps = zip(own, versions).map {
            Operation.put(key: $0, value: "new", condition: .version($1))
        }
        let ends = client.outcomes(of: swaps) + client.outcomes(of: Array(swaps[..<2]))
        let areWritten = ends.map { if case .written? = $0 { true } else { false } }
        #expect(areWritten == own.map { _ in true } + [false, false])
        #expect((client.loop.batchedAnswers - before == own.count) == !isCold)
        expectNothingWaits(in: cluster)
    }

    /// Refuses the first answer, and counts the others.
    private final class Claim: AnswerClaim {
        let sizes = Locked<[Int]>([])

        func take(_ bytes: Int, of tablet: TabletID?) -> Bool {
            sizes.withLock { sizes in
                sizes.append(bytes)
                return sizes.count > 1
            }
        }
        func release(_ tablet: TabletID) {}
        func releaseAll() {}
    }

    @Test func `a large value in a common answer needs the claim of its call`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        let large = Bytes([UInt8](repeating: 7, count: 20_000))
        client.run(["!large"]) { _ in large }
        let claim = Claim()
        let before = client.loop.batchedAnswers
        client.context = CallContext(session: nil, trace: .none, readBytesMax: .max, claim: claim)
        #expect(client.run(["!", "!large"]).map { $0?.bytes } == ["v", large])
        #expect(client.loop.batchedAnswers >= before + 2)
        #expect(claim.sizes.withLock { $0.count >= 2 && $0[0] >= large.count })
    }

    @Test func `puts and transactions keep their order`() throws {
        let put = Operation.put(key: "!n", value: "0", condition: .none)
        let add = transaction(.add(Addition(key: "!n", amount: 1)))
        let client = Client(try formed())
        #expect(!client.outcomes(of: [add, add, put, put, add, add, add]).contains(nil))
        #expect(client.run(["!n"])[0]?.bytes == "3")
    }

    @Test func `a get of a locked key waits alone`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        let prepare = Prepare(
            age: Timestamp(1),
            participants: [2, 3].map { Participant(tablet: TabletID($0), generation: .first) },
            part: Transaction(conditions: [], then: [.delete(key: "!", condition: .none)]),
            places: [0])
        let locker = cluster.makeClient()
        try #require(cluster.call(locker.write(.step(.prepare(prepare))), as: locker).isAnswered)
        client.start(["!1", "!", "!2"])
        cluster.run(for: .milliseconds(20))
        #expect(client.ends.map { $0 != nil } == [true, false, true])
        #expect(client.finish()[1]?.bytes == "v")
        expectNothingWaits(in: cluster)
    }

    /// Returns the part of tablet 2 in a transaction with the tablet `other`.
    private func prepare(_ step: Operation, with other: UInt64 = 3) -> Operation {
        let tablets = [2, other].map { Participant(tablet: TabletID($0), generation: .first) }
        let part = Transaction(conditions: [], then: [step])
        return .step(
            .prepare(Prepare(age: Timestamp(1), participants: tablets, part: part, places: [0])))
    }

    @Test func `prepares and free writes share an answer beside open transactions`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        let debit = prepare(.add(Addition(key: "!a", amount: -1).shared))
        let put = transaction(.put(key: "!b", value: "v", condition: .none))
        for round in 1...2 {
            let before = client.loop.batchedAnswers
            let votes = client.outcomes(of: [debit, put, debit]).map {
                if case .voted(let vote)? = $0 { vote.decision.succeeded } else { false }
            }
            #expect(votes == [true, false, true] && client.loop.batchedAnswers == before + 3)
            let tablet = try #require(cluster.host(1).node?.tablets.peek(TabletID(2)))
            #expect(tablet.machine.transactionCounts.open == 2 * round)
        }
        expectNothingWaits(in: cluster)
    }

    @Test func `a prepare waits for an earlier one of its batch, and delays no other`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        let prepares = ["!a", "!a", "!b"].map { prepare(.delete(key: $0, condition: .none)) }
        let tablet = try #require(cluster.host(1).node?.tablets.peek(TabletID(2)))
        client.start(writes: prepares)
        try #require(cluster.run(within: .seconds(1)) { !tablet.transactions.queue.isEmpty })
        // The waiting prepare has taken no space in the log.
        #expect(!tablet.machine.hasOpenTransactions)
        cluster.run(for: .milliseconds(20))
        #expect(client.ends.map { $0 != nil } == [true, false, true])
        #expect(tablet.machine.transactionCounts.open == 2)
    }

    @Test func `a prepare for an unknown tablet is refused alone`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        client.start(writes: [prepare(.get(key: "!a")), prepare(.get(key: "!b"), with: 99)])
        cluster.run(for: .milliseconds(20))
        #expect(client.ends.map { $0 != nil } == [true, false])
    }

    @Test func `a split sees the prepares of a batch before they are applied`() throws {
        let cluster = try formed()
        let client = Client(cluster)
        let tablet = try #require(cluster.host(1).node?.tablets.peek(TabletID(2)))
        client.start(writes: ["!a", "!b"].map { prepare(.delete(key: $0, condition: .none)) })
        let isProposed = cluster.run(within: .seconds(1), every: .microseconds(20)) {
            tablet.raft.lastPosition.index > tablet.raft.commit
        }
        try #require(isProposed && !tablet.machine.hasOpenTransactions)
        #expect(!tablet.isFreeOfTransactions())
    }

    @Test func `a rate counts each key`() throws {
        let cluster = try formed()
        var settings = KeyspaceSettings()
        settings.options[number: .rateMax] = 100
        try #require(cluster.direct(.alterKeyspace(name: "default", settings)) == nil)
        cluster.run(for: .milliseconds(600))
        let (client, start) = (Client(cluster), cluster.now)
        #expect(!client.run(keys) { $0 }.contains(nil))
        #expect(cluster.now.since(start) > .milliseconds(300))
    }

    @Test func `a leader that steps down refuses each call, and the client repeats it`() throws {
        let cluster = try formed { ($0.nodeCount, $0.tabletCount) = (3, 1) }
        let (client, leader) = (Client(cluster), try #require(cluster.leader()))
        for host in cluster.hosts {
            cluster.cuts.insert(Way(from: host.id, to: cluster.host(leader).id))
        }
        let written = client.run(keys) { $0 }.compactMap { $0?.version }
        #expect(written.count == keys.count && client.run(keys).map { $0?.version } == written)
        expectNothingWaits(in: cluster)
    }

    /// Returns whether rights, and whether the audit log, treat each key alone.
    private func rulesHold() throws -> [Bool] {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let credential = try cluster.principal("teller", may: .read, .write, under: "!").credential
        let client = Client(cluster, as: credential)
        #expect(cluster.put("~", "secret") != nil)
        client.run(["!1", "!2"]) { $0 }
        #expect(client.loop.batchedAnswers == 2)
        let ends = client.run(["!1", "~", "!2"]) + client.run(["!1", "~"]) { $0 }
        try cluster.change(.setAudit(keyspace: "default", .all))
        cluster.recordEvents()
        client.run(["!3", "!4"]) { $0 }
        client.run(["!5", "!6"])
        let recorded = cluster.recordEvents().flatMap(\.keys).sorted()
        return [
            ends.map { $0 != nil } == [true, false, true, true, false],
            recorded == ["!3", "!4", "!5", "!6"],
        ]
    }

    /// Returns the number of audit events for two transactions, one of which deletes a range.
    private func eventsOfRangeDeletion() throws -> Int {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let credential = try cluster.principal("clerk", may: .read, .write, under: "!")
            .credential
        let client = Client(cluster, as: credential)
        cluster.recordEvents()
        let ends = client.outcomes(of: [
            transaction(.put(key: "!1", value: "v", condition: .none)),
            transaction(.deleteRange(from: "!2", to: "!3")),
        ])
        #expect(!ends.contains(nil))
        return cluster.recordEvents().count
    }

    /// Returns whether puts whose answers were lost report the versions of their only run.
    private func repetitionsKeepVersions() throws -> Bool {
        let cluster = try formed()
        let client = Client(cluster)
        for connection in cluster.connections { connection.setReading(false) }
        client.start(keys) { $0 }
        cluster.run(for: .milliseconds(100))
        let first = Client(cluster).run(keys).compactMap { $0?.version }
        for connection in cluster.connections { connection.reset() }
        return first.count == keys.count && client.finish().map { $0?.version } == first
    }

    @Test func `rights, audit events and sessions belong to each key`() throws {
        #expect(try rulesHold() == [true, true])
        #expect(try repetitionsKeepVersions())
        #expect(try eventsOfRangeDeletion() == 1)
    }

    #if PLANTED_FAULTS
        @Test func `these scenarios find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .batchSkipsRules
                let rules = try BatchRuleTests().rulesHold()
                unsafe plantedFault = .batchSharesOutcome
                let versions = try BatchRuleTests().repetitionsKeepVersions()
                precondition(rules == [false, false] && !versions, "\(rules), \(versions)")
                unsafe plantedFault = .batchHidesRangeDeletion
                let events = try BatchRuleTests().eventsOfRangeDeletion()
                precondition(events == 0, "\(events) events")
            }
        }
    #endif
}
