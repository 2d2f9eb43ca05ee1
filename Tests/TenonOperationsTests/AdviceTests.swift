import TenonCore
import TenonDirectory
import TenonRecovery
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonOperations
@testable import TenonReplica

/// Each way in which a keyspace stops. An operator follows the status, and the keyspace serves again.
@Suite(.needs(.optimisedEngine)) struct AdviceTests {
    private let stage: SiteStage
    private var cluster: SimulatedCluster { stage.cluster }

    /// Nodes 1 to 3 are in the city `a`, and nodes 4 and 5 in the city `b`.
    init() throws {
        stage = try SiteStage(SiteLayout([[2, 1], [2]]))
        try stage.give(.alterKeyspace(name: "default", KeyspaceSettings().led(in: "a")))
        try stage.settle()
    }

    // MARK: The operator

    /// The status, as `tenon status` collects it.
    private var status: StatusReport {
        let directory = stage.directory
        let nodes = directory.nodes.map {
            let status = cluster.host(number($0.name)).node?.status(now: cluster.now)
            return StatusReport.Node(node: $0, status: status, problem: "no answer")
        }
        return StatusReport(nodes, in: directory)
    }

    private var findings: [Finding] { status.verdict()?.findings ?? [] }

    private func number(_ name: String) -> Int { Int(name.dropFirst()) ?? 0 }

    private func tablet(of name: String) -> TabletDescriptor? {
        let directory = stage.directory
        return directory.tablets.first { directory.label(of: $0.keyspace) == name }
    }

    /// Returns the nodes of a smallest majority of the voters.
    private func majority(of name: String) throws -> [Int] {
        let voters = try #require(tablet(of: name)).voters.map { Int($0.node.rawValue) }
        return Array(voters.sorted().prefix(voters.count / 2 + 1))
    }

    private func serves(_ name: String, within span: TimeSpan = .seconds(20)) -> Bool {
        guard let tablet = tablet(of: name) else { return false }
        guard tablet.id != .directory else {
            return cluster.direct(.repair(.pause(.seconds(1))), within: span) == nil
        }
        cluster.keyspaces[tablet.id] = tablet.keyspace
        let client = cluster.makePatientClient()
        var result: CallResult?
        let put = client.write(.put(key: "a", value: "1", condition: .none))
        client.start(put, tablet: tablet.id, within: span) { result = $0 }
        _ = cluster.run(within: span * 2, every: .milliseconds(10)) { result != nil }
        guard case .answer? = result else { return false }
        return true
    }

    /// Checks that the status names the stop, follows one of its steps, and checks the effect.
    private func cure(
        _ kind: Finding.Kind, of name: String = "default", step: Int = 0,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        func isAbout(_ finding: Finding) -> Bool {
            finding.kind == kind && finding.keyspaces.contains(name)
        }
        cluster.run(for: .seconds(5))
        try #require(!serves(name, within: .seconds(2)), sourceLocation: sourceLocation)
        let finding = try #require(
            findings.first(where: isAbout), "\(findings)", sourceLocation: sourceLocation)
        try #require(finding.remedies.count > step, "\(finding)", sourceLocation: sourceLocation)
        let remedy = finding.remedies[step]
        #expect(status.table.contains("next: \(remedy.text)"), sourceLocation: sourceLocation)
        try follow(remedy)
        try stage.wait("the finding ends") {
            status.verdict()?.keyspaces(.stopped).contains(name) == false
        }
        #expect(serves(name), "\(findings)", sourceLocation: sourceLocation)
    }

    private func follow(_ remedy: Remedy) throws {
        var settings = KeyspaceSettings()
        switch remedy {
        case .start(let nodes):
            for node in nodes { cluster.start(number(node)) }
        case .freeSpace(let nodes):
            for node in nodes { cluster.host(number(node)).disk.capacityBytes = nil }
        case .checkHost(let nodes):
            // A host gets a working disk only while it is off.
            for node in nodes.map(number) {
                cluster.crash(node)
                cluster.host(node).diskStallsUntil = .zero
                cluster.start(node)
            }
        case .lift(let name): try stage.give(.alterKeyspace(name: name, .lift))
        case .recover(let lost): try recover(losing: lost)
        case .abandon(let tablet): try stage.give(.abandonTablet(tablet))
        case .endRestore(let name):
            settings.options.setRestoring(false)
            try stage.give(.alterKeyspace(name: name, settings))
        case .raiseQuota(let name):
            settings.options[number: .bytesMax] = 1 << 30
            try stage.give(.alterKeyspace(name: name, settings))
        case .acceptClock:
            for node in 1...5 { #expect(cluster.ask(node, .acceptClock) == .done) }
        case .addNode, .undrain, .replace, .resumeRestore, .mendPair, .look:
            Issue.record("no cure: \(remedy)")
        }
    }

    private func recover(losing lost: [String], abandoning tablets: Set<TabletID> = []) throws {
        for node in 1...5 where cluster.host(node).isRunning { cluster.crash(node) }
        let survivors = (1...5).filter { !lost.map(number).contains($0) }
        let (folder, log) = (SimulatedHost.directory, cluster.options.log)
        let reports = try survivors.map {
            try SurvivorReport.read(
                folder, fileSystem: cluster.host($0).disk, log: log, masterKey: cluster.keyService)
        }
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: reports, lost: lost, lostAt: cluster.wallTime, abandoned: tablets,
            using: &generator)
        for node in survivors {
            _ = try FolderRecovery.apply(
                plan, to: folder, fileSystem: cluster.host(node).disk, log: log,
                masterKey: cluster.keyService)
            cluster.start(node)
        }
    }

    private func create(_ name: String, _ settings: KeyspaceSettings) throws {
        try stage.give(.createKeyspace(name: name, settings))
        try stage.settle()
        try #require(serves(name))
    }

    // MARK: The states

    /// The first step starts the nodes, and the second one recovers without them.
    @Test(arguments: [0, 1]) func `a majority is down, or lost for good`(step: Int) throws {
        #expect(status.table.contains("verdict: all keyspaces serve"))
        for node in try majority(of: "default") { cluster.crash(node) }
        try cure(.noMajority, step: step)
    }

    @Test(arguments: [0, 1]) func `the directory has no majority`(step: Int) throws {
        for node in try majority(of: "(directory)") { cluster.crash(node) }
        try cure(.noMajority, of: "(directory)", step: step)
    }

    /// The first step starts the nodes, and the second one lifts the rule.
    @Test(arguments: [0, 1]) func `the second city is missing`(step: Int) throws {
        try create("ledger", KeyspaceSettings(replicas: 5, acknowledgement: .city).led(in: "a"))
        for node in [4, 5] { cluster.crash(node) }
        try cure(.noSecondSite, of: "ledger", step: step)
    }

    @Test func `the disks are full`() throws {
        for host in cluster.hosts { host.disk.capacityBytes = host.disk.usedBytes + 100_000 }
        try cure(.disksFull)
    }

    @Test func `the disks hang, also those of the directory`() throws {
        for host in cluster.hosts { host.diskStallsUntil = cluster.now + .seconds(600) }
        try #require(!serves("default", within: .seconds(1)))
        try cure(.disksStalled)
    }

    @Test func `most copies are damaged`() throws {
        let id = try #require(tablet(of: "default")).id
        for node in try majority(of: "default") {
            _ = cluster.host(node).node?.tablets.peek(id)?.health.quarantine("a test")
            cluster.host(node).node?.tablets.touchAll()
        }
        try cure(.copiesUnusable, step: 1)
    }

    @Test func `the first members of a keyspace are silent`() throws {
        // The directory refuses the keyspace as soon as it misses the nodes.
        let leader = try #require(cluster.leader(of: .directory))
        for node in [4, 5] where node == leader {
            try stage.give(.drain(node: "n\(node)"))
            cluster.run(for: .seconds(2))
        }
        for node in [4, 5] { cluster.pause(node) }
        try stage.give(.createKeyspace(name: "new", KeyspaceSettings(replicas: 1).only(in: "b")))
        for node in [4, 5] { cluster.crash(node) }
        try cure(.notStarted, of: "new")
    }

    @Test func `a recovery has given up a tablet`() throws {
        try create("single", KeyspaceSettings(replicas: 1))
        let (id, holder) = (try #require(tablet(of: "single")).id, try majority(of: "single")[0])
        try recover(losing: ["n\(holder)"], abandoning: [id])
        try cure(.noMajority, of: "single", step: 1)
    }

    @Test func `too few nodes have started to agree on the time`() throws {
        try create("single", KeyspaceSettings(replicas: 1))
        let holder = try majority(of: "single")[0]
        stage.restart(without: Set(cluster.hosts.map(\.id)).subtracting([cluster.host(holder).id]))
        try cure(.noTime, of: "single")
    }

    @Test func `a restore is unfinished`() throws {
        var settings = KeyspaceSettings()
        settings.options.setRestoring(true)
        try stage.give(.alterKeyspace(name: "default", settings))
        try cure(.restoring, step: 1)
    }

    @Test func `a keyspace has reached its quota`() throws {
        try #require(serves("default"))
        var settings = KeyspaceSettings()
        settings.options[number: .bytesMax] = 1
        try stage.give(.alterKeyspace(name: "default", settings))
        try cure(.quotaReached)
    }

    @Test func `the cluster's time has stopped`() throws {
        for host in cluster.hosts { host.clock.jump(byMilliseconds: 3_600_000) }
        cluster.run(for: .seconds(5))
        try follow(try #require(findings.first { $0.kind == .clockStopped }?.remedies.first))
        try stage.wait("the time runs") { !findings.contains { $0.kind == .clockStopped } }
        #expect(serves("default"))
    }
}
