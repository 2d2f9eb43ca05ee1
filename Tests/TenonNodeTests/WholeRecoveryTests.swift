import TenonCore
import TenonDirectory
import TenonKV
import TenonRecovery
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// A recovery keeps transactions over tablets whole, or asks for the operator's consent (Rule C10).
@Suite struct WholeRecoveryTests {
    @Test(arguments: UInt64(1)...8)
    func `a recovery under transfers keeps the sum`(seed: UInt64) throws {
        let bank = try Bank(seed: seed, nodes: seed.isMultiple(of: 2) ? 5 : 3)
        let plan = try bank.loseMajorityUnderTransfers()
        #expect(plan.tablets.contains { $0.isCut })
        try bank.expectWhole(after: plan)
    }

    @Test func `recoveries under transfers also finish commits`() throws {
        let finishing = try (UInt64(1)...8).first { seed in
            let bank = try Bank(seed: seed)
            let plan = try bank.loseMajorityUnderTransfers()
            guard plan.tablets.contains(where: { $0.finishedCount > 0 }) else { return false }
            try bank.expectWhole(after: plan)
            return true
        }
        #expect(finishing != nil)
    }

    @Test func `a flushed commit whose other part is lost needs consent`() throws {
        let bank = try Bank()
        let survivor = try bank.tearTransfer()
        bank.flush(on: survivor)
        let reports = try bank.reports(of: [survivor])
        let plan = try bank.plan(reports)
        #expect(plan.torn.map(\.losing) == [[bank.tablet(0)]])
        #expect(!plan.tablets.contains { $0.isCut })
        let error = #expect(throws: RecoveryError.self) {
            try plan.requireWholeTransactions(KeyspaceNames(reports), accepting: ["other"])
        }
        #expect(error?.description.contains("--accept-torn default") == true)
        try plan.requireWholeTransactions(KeyspaceNames(reports), accepting: ["default"])
    }

    @Test(arguments: [false, true])
    func `an accepted keyspace keeps all its entries`(isAccepted: Bool) throws {
        let bank = try Bank()
        let reports = try bank.reports(of: [bank.tearTransfer()])
        let plan = try bank.plan(reports, accepting: isAccepted ? ["default"] : [])
        #expect(plan.tablets.filter(\.isCut).map(\.tablet) == (isAccepted ? [] : [bank.tablet(1)]))
        #expect(bank.tornKeyspaces(plan, reports) == (isAccepted ? ["default"] : []))
        try bank.apply(plan)
        #expect((try bank.sum() == 0) == !isAccepted)
    }

    @Test func `a torn transaction that no survivor remembers needs consent`() throws {
        let bank = try Bank(retainsLog: false)
        let survivor = 1
        let before = try bank.reports(of: [survivor])[0]
        bank.cluster.startAll()
        try #require(bank.cluster.awaitLeaders())
        bank.transfer(from: 0, to: 1)
        bank.cluster.run(for: .seconds(3))
        bank.flush(on: survivor)
        var reports = try bank.reports(of: [survivor])
        let place = try #require(reports[0].tablets.firstIndex { $0.tablet == bank.tablet(0) })
        reports[0].tablets[place] = try #require(before.tablet(bank.tablet(0)))
        let plan = try bank.plan(reports)
        #expect(plan.torn == [] && plan.unchecked == [bank.tablet(1)])
    }

    @Test(arguments: [LogicVersion.newest, .judging])
    func `trimmed logs and idle tablets need consent only below logic version 7`(
        logic: LogicVersion
    ) throws {
        let bank = try Bank(retainsLog: false, logic: logic)
        bank.transfer(from: 0, to: 2)
        bank.cluster.run(for: .seconds(5))
        bank.transfer(from: 0, to: 1)
        bank.cluster.run(for: .seconds(3))
        bank.flush(on: 1)
        let reports = try bank.reports(of: [1])
        #expect(reports[0].tablet(bank.tablet(0))?.transactions.commits == [])
        let torn = bank.tornKeyspaces(try bank.plan(reports), reports)
        #expect(torn == (logic == .newest ? [] : ["default"]))
    }

    @Test(arguments: [1, 3])
    func `a tablet without a copy needs consent unless it is the whole keyspace`(count: Int) throws
    {
        let bank = try Bank(tablets: count)
        var reports = try bank.reports(of: [1])
        reports[0].tablets.removeAll { $0.tablet == InitialDirectory.firstTablet }
        let plan = try bank.plan(reports, abandoning: [InitialDirectory.firstTablet])
        #expect(bank.tornKeyspaces(plan, reports) == (count == 1 ? [] : ["default"]))
    }

    @Test func `the oldest of too many partners raise the floor`() throws {
        var forgotten = ForgottenCommits()
        let numbers = (1...1_000).map { UInt64($0 * 7 % 1_001) }
        for number in numbers { forgotten.note(Timestamp(number), with: TabletID(number)) }
        #expect(forgotten.partners.count <= 256 && forgotten.floor < Timestamp(900))
        let kept = forgotten.partners.map(\.tablet.rawValue)
        #expect(numbers.allSatisfy { kept.contains($0) || Timestamp($0) <= forgotten.floor })
        var writer = ByteWriter()
        forgotten.encode(to: &writer)
        var reader = ByteReader(writer.take())
        #expect(try ForgottenCommits(from: &reader) == forgotten)
    }

    @Test func `the lost nodes end when they meet a survivor`() throws {
        let cluster = try Bank().cluster
        try cluster.recover(from: 1)
        cluster.start(1)
        for node in [2, 3] { cluster.start(node) }
        let areGone = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            !cluster.host(2).isRunning && !cluster.host(3).isRunning
        }
        guard areGone else { throw BrokenPromise(promise: "the lost nodes end") }
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.recoveryTearsTransactions, breaking: "the sum stays") {
                let bank = try Bank()
                try bank.expectWhole(after: bank.loseMajorityUnderTransfers())
            }
            BrokenPromise.find(.epochFenceOff, breaking: "the lost nodes end") {
                try `the lost nodes end when they meet a survivor`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                WholeRecoveryTests().findAll()
            }
            let errors = String(
                decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self)
            #expect(errors == "")
        }
    #endif
}

/// A cluster with accounts in several tablets. All balances begin at zero.
private final class Bank {
    let cluster: SimulatedCluster
    private var random: SeededGenerator
    private var clients: [SimulatedClient] = []
    private var transfers: UInt64 = 0
    private var survivors: [Int] = []

    private static let prefixes = InitialDirectory.tablets(count: 3).map(\.lower.array)
    private static let accountsPerTablet: UInt64 = 16

    init(
        seed: UInt64 = 1, nodes: Int = 3, tablets: Int = 3, retainsLog: Bool = true,
        logic: LogicVersion = .newest
    ) throws {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = nodes
        options.tabletCount = tablets
        options.store.memtableBytesMax = 4 << 20
        if !retainsLog { options.retainedLogBytes = 0 }
        cluster = SimulatedCluster(options)
        random = SeededGenerator(seed: seed)
        for host in cluster.hosts { host.adjust = { $0.logicVersions = .first...logic } }
        try #require(cluster.form())
        cluster.run(for: .seconds(3))
        let areApart = cluster.run(within: .seconds(30), every: .milliseconds(100)) {
            Set((0..<3).compactMap(leader)).count == tablets
        }
        try #require(areApart)
    }

    func tablet(_ place: Int) -> TabletID { cluster.tablet(holding: key(0, in: place)) }

    private func leader(_ place: Int) -> Int? { cluster.leader(of: tablet(place)) }

    private func key(_ number: UInt64, in place: Int) -> Bytes {
        Bytes(Bank.prefixes[place] + Array("!\(number)".utf8))
    }

    /// Sends both prepares of a transfer between random accounts of two tablets.
    func transfer(from payer: Int, to payee: Int) {
        transfers += 1
        let now = Timestamp(cluster.wallTime)
        let session = Session(
            client: ClientID(high: 7, low: transfers), sequence: SequenceNumber(1),
            firstIssue: now, lowWaterMark: SequenceNumber(1))
        let participants = [payer, payee].map(tablet).sorted().map {
            Participant(tablet: $0, generation: .first)
        }
        let amount = Int64(1 + random.below(1_000_000))
        for (step, place) in [payer, payee].enumerated() {
            let account = key(random.below(Bank.accountsPerTablet), in: place)
            let addition = Addition(key: account, amount: step == 0 ? -amount : amount)
            let prepare = Prepare(
                age: now, participants: participants,
                part: Transaction(conditions: [], then: [.add(addition)]), places: [UInt16(step)])
            let command = Command(operation: .step(.prepare(prepare)), session: session)
            let client = cluster.makeClient()
            clients.append(client)
            client.start(
                .write(command: Bytes(command.encoded())), tablet: tablet(place),
                within: .milliseconds(300), at: leader(place).map { $0 - 1 }
            ) { _ in }
        }
    }

    private func transferAtRandom(count: Int) {
        for _ in 0..<count {
            let places = (0..<3).shuffled(using: &random)
            transfer(from: places[0], to: places[1])
            cluster.run(for: .milliseconds(2))
        }
    }

    /// Commits a transfer of which the returned node has only the part of the second tablet.
    func tearTransfer() throws -> Int {
        let survivor = try #require(leader(2))
        cluster.cut(from: try #require(leader(0)), to: survivor)
        transfer(from: 0, to: 1)
        cluster.run(for: .milliseconds(100))
        // A later entry tells the survivor that the commit is in force.
        transfer(from: 1, to: 2)
        cluster.run(for: .milliseconds(100))
        return survivor
    }

    /// Returns the plan after the loss of a majority, of which one node was unheard at the end.
    func loseMajorityUnderTransfers() throws -> RecoveryPlan {
        let leaders = [0, 1].compactMap(leader)
        let others = (1...cluster.hosts.count).filter { !leaders.contains($0) }
        let survivors = Array(others.prefix(cluster.hosts.count / 2))
        transferAtRandom(count: 30)
        for node in survivors { cluster.cut(from: leaders[0], to: node) }
        transferAtRandom(count: 30)
        let reports = try reports(of: survivors)
        let plan = try plan(reports)
        #expect(tornKeyspaces(plan, reports) == [])
        return plan
    }

    /// Lets a node flush all its replicas.
    func flush(on node: Int) {
        for place in 0..<3 { cluster.host(node).node?.tablets.prepare(tablet(place))?.wantFlush() }
        cluster.host(node).node?.tablets.touchAll()
        cluster.run(for: .milliseconds(200))
    }

    /// Stops all nodes, and inspects the survivors.
    func reports(of survivors: [Int]) throws -> [SurvivorReport] {
        self.survivors = survivors
        for node in 1...cluster.hosts.count { cluster.crash(node) }
        cluster.heal()
        cluster.run(for: .seconds(1))
        return try survivors.map { node in
            let report = try SurvivorReport.read(
                SimulatedHost.directory, fileSystem: cluster.host(node).disk,
                log: cluster.options.log)
            #expect(try SurvivorReport(decoding: report.encoded()) == report)
            return report
        }
    }

    func plan(
        _ reports: [SurvivorReport], accepting: Set<String> = [], abandoning: Set<TabletID> = []
    ) throws -> RecoveryPlan {
        let lost = (1...cluster.hosts.count).filter { !survivors.contains($0) }.map { "n\($0)" }
        let plan = try RecoveryPlan.make(
            from: reports, lost: lost, lostAt: cluster.wallTime, abandoned: abandoning,
            acceptingTorn: accepting, using: &random)
        #expect(try RecoveryPlan(decoding: plan.encoded()) == plan)
        return plan
    }

    func tornKeyspaces(_ plan: RecoveryPlan, _ reports: [SurvivorReport]) -> [String] {
        plan.tornKeyspaces(KeyspaceNames(reports))
    }

    /// Applies the plan, whose first attempt dies on each survivor, and starts the survivors.
    func apply(_ plan: RecoveryPlan) throws {
        for node in survivors {
            let disk = cluster.host(node).disk
            let (path, log) = (SimulatedHost.directory, cluster.options.log)
            disk.crashAfter(operations: Int(random.below(30)))
            _ = try? FolderRecovery.apply(plan, to: path, fileSystem: disk, log: log)
            disk.crashAfter(operations: nil)
            disk.cutPower(keeping: .random)
            _ = try FolderRecovery.apply(plan, to: path, fileSystem: disk, log: log)
        }
        for node in survivors { try #require(cluster.start(node)) }
        try #require(cluster.awaitLeaders())
    }

    func expectWhole(after plan: RecoveryPlan) throws {
        try apply(plan)
        guard try sum() == 0 else { throw BrokenPromise(promise: "the sum stays") }
        #expect(cluster.awaitEqualReplicas())
    }

    func sum() throws -> Int {
        var sum = 0
        for place in 0..<3 {
            for number in 0..<Bank.accountsPerTablet {
                guard case .answer(.value(let value, _)) = cluster.get(key(number, in: place))
                else { throw BrokenPromise(promise: "each account can be read") }
                sum += value?.bytes.text.flatMap { Int($0) } ?? 0
            }
        }
        return sum
    }
}
