import TenonCore
import TenonDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
import TenonRecovery
import TenonReplica
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNode

/// A recovery uses everything that any survivor has (Rule C10). In each scenario, the node n1 misses
/// changes that only the other survivor knows.
@Suite(.needs(.optimisedEngine)) struct SurvivingCopyTests {
    private static let tablet = TabletID(2)

    private func check(_ holds: Bool, _ promise: String) throws {
        if !holds { throw BrokenPromise(promise: promise) }
    }

    private func order(_ order: DirectoryOrder, _ cluster: SimulatedCluster) throws {
        let isAccepted = cluster.run(within: .seconds(30), every: .milliseconds(200)) {
            cluster.direct(order) == nil
        }
        try #require(isAccepted, "\(order)")
    }

    /// Recovers the survivors from the bytes of their reports and of the plan, and starts them.
    @discardableResult
    private func recover(_ cluster: SimulatedCluster, _ survivors: [Int]) throws -> RecoveryPlan {
        let plan = try plan(cluster, survivors)
        for node in survivors { try apply(plan, cluster.host(node).disk, cluster) }
        for node in survivors { try #require(cluster.start(node)) }
        cluster.run(for: .seconds(8))
        return plan
    }

    private func plan(_ cluster: SimulatedCluster, _ survivors: [Int]) throws -> RecoveryPlan {
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
        let reports = try survivors.map { try report(cluster.host($0).disk, cluster) }
        let lost = (1...cluster.hosts.count).filter { !survivors.contains($0) }.map { "n\($0)" }
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: reports, lost: lost, lostAt: cluster.wallTime, using: &generator)
        try #require(try RecoveryPlan(decoding: plan.encoded()) == plan)
        return plan
    }

    private func report(_ disk: SimulatedDisk, _ cluster: SimulatedCluster) throws -> SurvivorReport
    {
        let report = try SurvivorReport.read(
            SimulatedHost.directory, fileSystem: disk, log: cluster.options.log,
            masterKey: cluster.keyService)
        return try SurvivorReport(decoding: report.encoded())
    }

    private func apply(_ plan: RecoveryPlan, _ disk: SimulatedDisk, _ cluster: SimulatedCluster)
        throws
    {
        // Each record gets a batch of its own, so that a crash can separate any two records.
        var log = cluster.options.log
        log.batchRecordsMax = 1
        _ = try FolderRecovery.apply(
            plan, to: SimulatedHost.directory, fileSystem: disk, log: log,
            masterKey: cluster.keyService)
    }

    /// Reads the keys `a` and `z` with the routes in the directory, as a new client does.
    private func values(_ cluster: SimulatedCluster) -> [Bytes?] {
        (["a", "z"] as [Bytes]).map { key in
            guard let tablet = cluster.directory?.tablet(of: .default, holding: key),
                let leader = cluster.leader(of: tablet.id)
            else { return nil }
            let header = RequestHeader(
                epoch: cluster.epoch, timeoutMilliseconds: 1_000, tablet: tablet.id,
                generation: tablet.generation)
            let answer = cluster.ask(leader, Request(header: header, body: .get(key: key, at: nil)))
            guard case .value(let value, _)? = answer else { return nil }
            return value?.bytes
        }
    }

    private func write(_ value: Bytes, _ cluster: SimulatedCluster) throws {
        for key in ["a", "z"] as [Bytes] { try #require(cluster.put(key, value) != nil) }
        cluster.run(for: .seconds(2))
    }

    private func split(at key: Bytes, _ cluster: SimulatedCluster) throws {
        try order(.splitTablet(Self.tablet, at: key), cluster)
        try #require(cluster.directoryComes { $0.tablets.contains { $0.lower == key } })
    }

    // MARK: A directory that is behind

    /// While n1 is down, n4 joins and takes its replica of the tablet, but none of the directory.
    private func withLateNode() throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.spareCount, options.hasMasterKeys) = (1, true)
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        try write("old", cluster)
        cluster.crash(1)
        try #require(cluster.awaitLeaders() && cluster.join(4) == nil)
        try order(.moveReplica(Self.tablet, from: "n1", to: "n4"), cluster)
        try #require(cluster.directoryComes { !$0.tablets[1].isOn(NodeID(1)) })
        try write("new", cluster)
        try #require(cluster.host(4).node?.tablets.peek(.directory) == nil)
        return cluster
    }

    @Test func `a survivor that joined after the copy of the directory keeps its replicas`() throws
    {
        let cluster = try withLateNode()
        try order(.createKeyspace(name: "late", KeyspaceSettings(replicas: 3)), cluster)
        cluster.run(for: .seconds(3))
        let plan = try recover(cluster, [1, 4])
        try check(values(cluster) == ["new", "new"], "the newest copy serves")
        #expect(plan.possiblyUnlisted == [])
        #expect(cluster.directoryComes { $0.nodes.map(\.name) == ["n1", "n4"] })
        try order(.createKeyspace(name: "later", KeyspaceSettings(replicas: 1)), cluster)
        #expect(
            cluster.directoryComes { $0.keyspaces.map(\.name) == ["default", "late", "later"] })
        #expect(cluster.directoryComes { $0.tablets.map(\.id.rawValue) == [1, 2, 3, 4] })
    }

    @Test func `encryption stays on, and the number of a destroyed keyspace is not reused`() throws
    {
        let cluster = try withLateNode()
        try order(.key(.enable(.aes256GCM)), cluster)
        try order(.createKeyspace(name: "late", KeyspaceSettings(replicas: 3)), cluster)
        try #require(cluster.directoryComes { $0.tablets.count == 3 })
        let late = try #require(cluster.directory?.keyspace(named: "late")).id
        try order(.key(.destroy(keyspace: "late", late)), cluster)
        try #require(cluster.directoryComes { $0.keyspace(late) == nil })
        cluster.run(for: .seconds(3))
        try recover(cluster, [1, 4])
        #expect(values(cluster) == ["new", "new"])
        #expect(cluster.directory?.encryption?.isDestroyed(late) == true)
        try order(.createKeyspace(name: "later", KeyspaceSettings(replicas: 1)), cluster)
        #expect(cluster.directoryComes { $0.keyspace(named: "later")?.id == late.next })
        #expect(cluster.directoryComes { $0.tablets.map(\.id.rawValue) == [1, 2, 4] })
    }

    @Test(arguments: [true, false])
    func `a split after the copy of the directory stays`(isSaved: Bool) throws {
        let cluster = try withLateNode()
        let before = try #require(cluster.host(4).node).cluster.directory
        try split(at: "m", cluster)
        try write("split", cluster)
        cluster.crash(4)
        if !isSaved {
            try DirectoryFile.write(
                before, in: SimulatedHost.directory, fileSystem: cluster.host(4).disk)
        }
        try recover(cluster, [1, 4])
        try check(values(cluster) == ["split", "split"], "both tablets serve")
        try split(at: "f", cluster)
        #expect(cluster.directory?.tablets.map(\.id.rawValue) == [1, 2, 4, 3])
    }

    @Test func `the number of a merged tablet is not reused`() throws {
        let cluster = try withLateNode()
        try split(at: "m", cluster)
        try order(.mergeTablet(TabletID(3)), cluster)
        try #require(cluster.directoryComes { $0.tablets.count == 2 })
        try write("merged", cluster)
        try #require(cluster.host(4).node?.tablets.peek(TabletID(3)) == nil)
        try recover(cluster, [1, 4])
        try split(at: "f", cluster)
        cluster.run(for: .seconds(8))
        #expect(cluster.directory?.tablets.map(\.id.rawValue) == [1, 2, 4])
        #expect(values(cluster) == ["merged", "merged"])
    }

    @Test(arguments: [true, false])
    func `a saved directory replaces only a log that lacks it`(isInLog: Bool) throws {
        let cluster = try withLateNode()
        var saved = try #require(cluster.host(4).node).cluster.directory
        if !isInLog { saved.version = saved.version.next }
        try order(.createKeyspace(name: "late", KeyspaceSettings(replicas: 3)), cluster)
        cluster.run(for: .seconds(3))
        for node in 2...4 { cluster.crash(node) }
        var reports = try [2, 4].map { try report(cluster.host($0).disk, cluster) }
        for place in reports.indices { reports[place].directory = saved }
        reports[0].tablets[0].committedVersion = saved.version.previous
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: reports, lost: ["n1", "n3"], lostAt: cluster.wallTime, using: &generator)
        #expect((plan.directory == nil) == isInLog)
        guard isInLog else { return }
        for node in [2, 4] { try apply(plan, cluster.host(node).disk, cluster) }
        for node in [2, 4] { try #require(cluster.start(node)) }
        #expect(cluster.directoryComes { $0.nodes.count == 2 && $0.keyspace(named: "late") != nil })
    }

    @Test func `a crash while the directory is restored changes no result`() throws {
        let cluster = try withLateNode()
        let plan = try plan(cluster, [1, 4])
        var results: Set<SurvivorReport> = []
        for step in 0... {
            let disk = cluster.host(1).disk.copy(seed: UInt64(step))
            disk.crashAfter(operations: step)
            let isThrough = (try? apply(plan, disk, cluster)) != nil
            disk.cutPower(keeping: .random)
            try apply(plan, disk, cluster)
            results.insert(try report(disk, cluster))
            if isThrough { break }
        }
        #expect(results.map(\.directory.nodes.count) == [4])
        #expect(results.first?.tablets[0].lastVersion == results.first?.directory.version)
    }

    // MARK: Witnesses

    /// The cities a and b have two nodes each, and n5 is a witness. The city a is down.
    private func withWitness() throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.spareCount) = (4, 1)
        let cluster = SimulatedCluster(options)
        for (place, city) in ["a", "a", "b", "b", "c"].enumerated() {
            cluster.host(place + 1).adjust = { $0.locality = "city=\(city),dc=d\(place)" }
        }
        cluster.host(5).isWitness = true
        try #require(cluster.form() && cluster.join(5) == nil)
        let settings = KeyspaceSettings(replicas: 5, survive: .city)
        try order(.alterKeyspace(name: "default", settings), cluster)
        try #require(
            cluster.directoryComes {
                $0.tablets.allSatisfy { $0.voters.count == 5 && $0.isSettled }
            })
        try write("old", cluster)
        for node in [1, 2] { cluster.crash(node) }
        try write("new", cluster)
        return cluster
    }

    @Test func `the entries that only a witness has are kept`() throws {
        let cluster = try withWitness()
        let plan = try recover(cluster, [1, 5])
        try check(values(cluster) == ["new", "new"], "the witness's entries stay")
        #expect(plan.tablets.flatMap(\.copies).allSatisfy { $0.cut == nil })
        #expect(cluster.directoryComes { $0.nodes.map(\.name) == ["n1", "n5"] })
        try write("later", cluster)
    }

    @Test func `a split that only a witness has is kept, with the writes after it`() throws {
        let cluster = try withWitness()
        try split(at: "m", cluster)
        try write("split", cluster)
        #expect(try recover(cluster, [1, 5]).newTablets == [TabletID(3)])
        #expect(try recover(cluster, [1, 5]).tablets.map(\.tablet) == [TabletID(3)])
        #expect(values(cluster) == ["split", "split"])
    }

    @Test func `a witness whose log begins after the copy's end is not chosen`() throws {
        let cluster = try withWitness()
        cluster.crash(5)
        var reports = try [1, 5].map { try report(cluster.host($0).disk, cluster) }
        let last = reports[1].tablets[1]
        reports[1].tablets[1].terms = [.init(index: last.lastIndex, term: last.lastTerm)]
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: reports, lost: ["n2", "n3", "n4"], lostAt: cluster.wallTime, using: &generator)
        #expect(plan.tablets[1].voters == [NodeID(1)])
    }

    #if PLANTED_FAULTS
        private func findAll() {
            unsafe plantedFault = .savedDirectoryIgnored
            #expect(throws: BrokenPromise(promise: "the newest copy serves")) {
                try `a survivor that joined after the copy of the directory keeps its replicas`()
            }
            unsafe plantedFault = .unrecordedSplitIgnored
            #expect(throws: BrokenPromise(promise: "both tablets serve")) {
                try `a split after the copy of the directory stays`(isSaved: false)
            }
            unsafe plantedFault = .witnessEntriesCut
            #expect(throws: BrokenPromise(promise: "the witness's entries stay")) {
                try `the entries that only a witness has are kept`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) { SurvivingCopyTests().findAll() }
        }
    #endif
}
