import TenonCore
import TenonDirectory
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonRecovery
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// A cluster with accounts in several tablets. All balances begin at zero.
final class RecoveryBank {
    let cluster: SimulatedCluster
    private var random: SeededGenerator
    private var clients: [SimulatedClient] = []
    private var transfers: UInt64 = 0
    private var survivors: [Int] = []

    private static let prefixes = InitialDirectory.tablets(count: 3).map(\.lower.array)
    private static let accountsPerTablet: UInt64 = 16

    init(
        seed: UInt64 = 1, nodes: Int = 3, tablets: Int = 3, retainsLog: Bool = true,
        logic: ClusterVersion = .newest, isEncrypted: Bool = false
    ) throws {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = nodes
        options.tabletCount = tablets
        options.hasMasterKeys = isEncrypted
        options.store.memtableBytesMax = 4 << 20
        if !retainsLog { options.retainedLogBytes = 0 }
        cluster = SimulatedCluster(options)
        random = SeededGenerator(seed: seed)
        for host in cluster.hosts { host.adjust = { $0.clusterVersions = .oldestLive...logic } }
        try #require(cluster.form())
        if isEncrypted { _ = cluster.direct(.key(.enable(.aes256GCM))) }
        cluster.run(for: .seconds(3))
        for place in 0..<tablets {
            let target = cluster.host(place + 1).nodeID
            _ = cluster.call(.transferLeadership(to: target), tablet: tablet(place))
        }
        cluster.run(for: .milliseconds(500))
        let areApart = Set((0..<3).compactMap(leader)).count == tablets
        try #require(areApart && (cluster.directory?.encryption != nil) == isEncrypted)
    }

    func tablet(_ place: Int) -> TabletID { cluster.tablet(holding: key(0, in: place)) }

    /// The tablets of the default keyspace, by the newest directory.
    private var tablets: [TabletDescriptor] {
        let copies = cluster.hosts.compactMap { $0.node?.cluster.directory }
        return copies.max { $0.version < $1.version }?.tablets.filter { $0.keyspace == .default }
            ?? []
    }

    private func leader(_ place: Int) -> Int? { cluster.leader(of: tablet(place)) }

    private func key(_ number: UInt64, in place: Int) -> Bytes {
        Bytes(RecoveryBank.prefixes[place] + Array("!\(number)".utf8))
    }

    private func randomAccount(in place: Int) -> Bytes {
        key(random.below(RecoveryBank.accountsPerTablet), in: place)
    }

    /// Sends both prepares of a transfer between random accounts of two founding tablets. Does
    /// nothing if a merge has put both accounts into one tablet.
    func transfer(from payer: Int, to payee: Int) {
        let accounts = [payer, payee].map(randomAccount)
        let holders = accounts.compactMap { key in tablets.last { $0.keys.contains(key) } }
        guard Set(holders.map(\.id)).count == 2 else { return }
        transfers += 1
        let now = Timestamp(cluster.wallTime)
        let session = Session(
            client: ClientID(high: 7, low: transfers), sequence: SequenceNumber(1),
            firstIssue: now, lowWaterMark: SequenceNumber(1))
        let participants = holders.sorted { $0.id < $1.id }.map {
            Participant(tablet: $0.id, generation: $0.generation)
        }
        let amount = Int64(1 + random.below(1_000_000))
        for (side, change) in [-amount, amount].enumerated() {
            let prepare = Prepare(
                age: now, participants: participants,
                part: Transaction(conditions: [], then: [step(change, for: accounts[side])]),
                places: [UInt16(side)])
            let command = Command(operation: .step(.prepare(prepare)), session: session)
            send(.write(command: Bytes(command.encoded())), to: holders[side].id)
        }
    }

    /// Returns the step of the present transfer. Additions, adjustments and appends take turns.
    private func step(_ amount: Int64, for account: Bytes) -> Operation {
        let addition = Addition(key: account, amount: amount)
        let entry = AppendedKey(prefix: Bytes(account.array + "/".utf8), tieBreaker: 0)
        switch transfers % 3 {
        case 0: return .append(entry, value: Bytes("\(amount)"))
        case 1: return .add(addition)
        default: return .add(addition.shared)
        }
    }

    /// Sends a request to the leader of a tablet, and ignores the result.
    private func send(_ body: RequestBody, to id: TabletID) {
        let client = cluster.makeClient()
        clients.append(client)
        let rank = cluster.leader(of: id).map { $0 - 1 }
        client.start(body, tablet: id, within: .milliseconds(300), at: rank) { _ in }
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
        // Otherwise, a relay would soon bring the missing part.
        for node in 1...cluster.hosts.count where node != survivor { cluster.crash(node) }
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

    /// Loses a random majority during transfers, splits, merges, flushes and cut links. Returns the
    /// reports of the survivors.
    func loseMajorityUnderChanges() throws -> [SurvivorReport] {
        let nodes = (1...cluster.hosts.count).shuffled(using: &random)
        let survivors = nodes.prefix(nodes.count / 2).sorted()
        for _ in 0..<3 {
            transferAtRandom(count: 10)
            orderChange(flushing: survivors[0])
            transferAtRandom(count: 10)
            cluster.run(for: .milliseconds(Int(random.below(1_500))))
        }
        for node in nodes.suffix(2) {
            transferAtRandom(count: 10)
            for survivor in survivors { cluster.cut(from: node, to: survivor) }
            if random.happens(percent: 25) { orderChange(flushing: survivors[0]) }
            transferAtRandom(count: Int(random.below(20)))
        }
        return try reports(of: survivors)
    }

    /// Begins a split, a merge or a flush.
    private func orderChange(flushing node: Int) {
        let account = randomAccount(in: Int(random.below(3)))
        guard let id = tablets.last(where: { $0.keys.contains(account) })?.id else { return }
        switch random.below(3) {
        case 0: send(.direct(.splitTablet(id, at: account)), to: .directory)
        case 1: send(.direct(.mergeTablet(id)), to: .directory)
        default: wantFlush(of: [id], on: node)
        }
    }

    private func wantFlush(of ids: [TabletID], on node: Int) {
        for id in ids { cluster.host(node).node?.tablets.prepare(id)?.wantFlush() }
        cluster.host(node).node?.tablets.touchAll()
    }

    /// Lets a node flush all its replicas.
    func flush(on node: Int) {
        wantFlush(of: tablets.map(\.id), on: node)
        cluster.run(for: .milliseconds(200))
    }

    /// Stops all nodes, and inspects the survivors.
    func reports(of survivors: [Int]) throws -> [SurvivorReport] {
        self.survivors = survivors
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
        cluster.heal()
        cluster.run(for: .seconds(1))
        return try survivors.map { node in
            let report = try SurvivorReport.read(
                SimulatedHost.directory, fileSystem: cluster.host(node).disk,
                log: cluster.options.log, masterKey: cluster.keyService)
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
            _ = try? FolderRecovery.apply(
                plan, to: path, fileSystem: disk, log: log, masterKey: cluster.keyService)
            disk.crashAfter(operations: nil)
            disk.cutPower(keeping: .random)
            _ = try FolderRecovery.apply(
                plan, to: path, fileSystem: disk, log: log, masterKey: cluster.keyService)
        }
        for node in survivors { try #require(cluster.start(node)) }
        cluster.run(for: .seconds(3))
    }

    /// Recovers as often as the plans ask for, and checks the sum. Returns false if a plan needs
    /// the operator's consent.
    func recoversWithoutConsent(after reports: [SurvivorReport]) throws -> Bool {
        let named = reports.flatMap { $0.directory.tablets.map(\.id) + $0.tablets.map(\.tablet) }
        let plan = try plan(reports, abandoning: Set(named))
        guard tornKeyspaces(plan, reports).isEmpty else { return false }
        guard plan.newTablets.isEmpty else {
            try apply(plan)
            return try recoversWithoutConsent(after: self.reports(of: survivors))
        }
        try expectWhole(after: plan)
        return true
    }

    func expectWhole(after plan: RecoveryPlan) throws {
        try apply(plan)
        guard try sum() == 0 else { throw BrokenPromise(promise: "the sum stays") }
        let areEqual = cluster.run(within: .seconds(20), every: .milliseconds(20)) {
            tablets.allSatisfy { tablet in
                let copies = survivors.compactMap { cluster.host($0).node?.tablets.peek(tablet.id) }
                return Set(copies.map(\.machine.logDigest)).count == 1
            }
        }
        #expect(areEqual, "seed \(cluster.options.seed)")
    }

    /// Returns the sum of all balances and of all appended amounts.
    func sum() throws -> Int {
        var sum = 0
        for tablet in tablets {
            let scan = ScanRequest(from: tablet.lower, to: tablet.keys.upper, limit: 1_000)
            guard
                case .answer(.page(let items, _, _)) = cluster.call(.scan(scan), tablet: tablet.id)
            else { throw BrokenPromise(promise: "each tablet can be read") }
            sum += items.compactMap { $0.value.bytes.text.flatMap { Int($0) } }.reduce(0, +)
        }
        return sum
    }
}
