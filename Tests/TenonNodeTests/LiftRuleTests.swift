import TenonCore
import TenonRaft
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// Two cities with three datacenters, and `--ack city` (Rule C13). Nodes 4 and 5 are remote.
struct LiftRuleTests {
    private let tablet = TabletID(2)
    private let cluster: SimulatedCluster
    private let city = KeyspaceSettings(acknowledgement: .city)

    init() throws {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = 5
        cluster = SimulatedCluster(options)
        for (host, dc) in zip(cluster.hosts, ["a1", "a1", "a2", "b1", "b1"]) {
            host.adjust = { $0.locality = "city=\(dc.prefix(1)),dc=\(dc)" }
        }
        try check(cluster.form(), "the cluster forms")
        let home = PlacementPolicy.Home(prefix: "", city: "a")
        try alter(KeyspaceSettings(replicas: 5, homes: [home], acknowledgement: .city))
        try awaitRule()
        cluster.run(for: .seconds(1))
    }

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    private func wait(_ promise: String, until holds: () -> Bool) throws {
        try check(
            cluster.run(within: .seconds(30), every: .milliseconds(50), until: holds), promise)
    }

    private func order(_ settings: KeyspaceSettings) -> String? {
        cluster.direct(.alterKeyspace(name: "default", settings))
    }

    private func alter(_ settings: KeyspaceSettings) throws {
        try wait("the keyspace changes") { order(settings) == nil }
        cluster.run(for: .milliseconds(200))
    }

    private func awaitRule() throws {
        try wait("the tablets follow") {
            guard let directory = cluster.directory, let own = directory.keyspace(.default) else {
                return false
            }
            return directory.tabletsWithOtherRule(in: own).isEmpty
        }
    }

    private var leader: Tablet? {
        cluster.leader().flatMap { cluster.host($0).node?.tablets.peek(tablet) }
    }

    private var warnings: String {
        cluster.host(1).node?.status(now: cluster.now).warnings.joined() ?? "no status"
    }

    private func loseRemoteSite() {
        for node in [4, 5] { cluster.crash(node) }
        cluster.run(for: .seconds(3))
    }

    private func plan(from survivors: [Int]) throws -> RecoveryPlan {
        for node in 1...5 where cluster.host(node).isRunning { cluster.crash(node) }
        let reports = try survivors.map {
            try SurvivorReport.read(
                SimulatedHost.directory, fileSystem: cluster.host($0).disk,
                log: cluster.options.log, masterKey: cluster.keyService)
        }
        var generator = SeededGenerator(seed: 1)
        return try RecoveryPlan.make(
            from: reports, lost: ["n1", "n2", "n3"], lostAt: cluster.wallTime, using: &generator)
    }

    @Test func `a lift lets writes continue, and warns until the rule is back`() throws {
        loseRemoteSite()
        try check(cluster.put("a", "1") == nil, "one city does not commit")
        let refusal = order(KeyspaceSettings(acknowledgement: .majority))
        try check(refusal?.contains("--force") == true, "the refusal names the way")
        // A new leader cannot even commit its first entry.
        for node in 1...3 { cluster.crash(node) }
        for node in 1...3 { cluster.start(node) }
        try alter(.lift)
        try awaitRule()
        try check(cluster.put("a", "2") != nil, "writes continue")
        try check(warnings.contains("--ack city is LIFTED"), "the status warns")
        try check(order(city)?.contains("writes would stop") == true, "the rule waits")
        for node in [4, 5] { cluster.start(node) }
        try alter(city)
        try awaitRule()
        try wait("the warning ends") { !warnings.contains("--ack") }
        loseRemoteSite()
        try check(cluster.put("a", "3") == nil, "one city does not commit")
    }

    @Test func `a lift ends a change of the rule that the lost site holds up`() throws {
        loseRemoteSite()
        try alter(.lift)
        try awaitRule()
        for node in [4, 5] { cluster.start(node) }
        try wait("the keyspace changes") { order(city) == nil }
        let isJoint = cluster.run(within: .seconds(20)) { leader?.raft.membership.isJoint == true }
        loseRemoteSite()
        try check(isJoint && cluster.put("a", "1") == nil, "the change is held up")
        try alter(.lift)
        try awaitRule()
        try check(cluster.put("a", "2") != nil, "writes continue")
        try wait("the tablet settles") {
            cluster.directory?.tablets.allSatisfy(\.target.isEmpty) == true
        }
    }

    @Test func `an old copy of the directory does not lift a restored rule`() throws {
        try wait("the tablet has a leader") { leader != nil }
        let busy = try #require(cluster.leader().flatMap { cluster.host($0).node })
        busy.members.scheduleRound(at: cluster.now + .seconds(3))
        try alter(.lift)
        let number = try #require(cluster.directory?.keyspace(.default)?.lift)
        try alter(city)
        try awaitRule()
        leader?.raft.liftAcknowledgement(as: number, now: cluster.now)
        try check(leader?.raft.membership.acknowledgement.rule == .city, "the rule stays")
    }

    @Test func `a plan states no loss only if it has seen the whole remote site`() throws {
        cluster.crash(5)
        try check(cluster.put("a", "1") != nil, "one remote voter suffices")
        let whole = try plan(from: [4, 5])
        try check(whole.complete == [tablet], "the plan knows the rule")
        try check(RecoveryPlan(decoding: whole.encoded()) == whole, "the file keeps the result")
        try check(plan(from: [5]).complete.isEmpty, "the plan claims only what it knows")
    }

    @Test func `a plan states a window if the survivors know of a lift`() throws {
        try alter(.lift)
        try awaitRule()
        #expect(try plan(from: [4, 5]).complete.isEmpty)
    }

    #if PLANTED_FAULTS
        private static func findAll() {
            for fault in [PlantedFault.liftEndsEarly, .liftRepeated] {
                BrokenPromise.find(fault, breaking: "the rule stays") {
                    try Self().`an old copy of the directory does not lift a restored rule`()
                }
            }
            BrokenPromise.find(.unseenVoterIgnored, breaking: "the plan claims only what it knows")
            {
                try Self().`a plan states no loss only if it has seen the whole remote site`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                LiftRuleTests.findAll()
            }
            #expect(
                String(decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self) == "")
        }
    #endif
}
