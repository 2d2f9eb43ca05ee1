import TenonCore
import TenonNodeSettings
import TenonRaft
import TenonRecovery
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Two cities with three datacenters, and `--ack city` (Rule C13). Nodes 4 and 5 are remote.
@Suite(.needs(.optimisedEngine)) struct LiftRuleTests {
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

    private func ledTablet() throws -> (node: Node, tablet: Tablet) {
        guard let node = cluster.leader().flatMap({ cluster.host($0).node }), let leader else {
            throw BrokenPromise(promise: "the tablet has a leader")
        }
        return (node, leader)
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

    /// The tablet gets its rule back behind the directory, which thus plays an old copy.
    @Test func `a target from the time of a lift does not drop the restored rule`() throws {
        let strict = try ledTablet().tablet.raft.membership
        try alter(.lift)
        try awaitRule()
        let (node, led) = try ledTablet()
        try led.raft.changeMembers(
            voters: strict.incoming, learners: [], acknowledgement: strict.acknowledgement,
            now: cluster.now)
        try check(cluster.put("a", "1") != nil, "writes continue")
        let isDropped = cluster.run(within: .seconds(2), every: .milliseconds(10)) {
            node.host.members.setTarget(
                MemberTarget(voters: strict.incoming, learners: [], acknowledgement: .majority),
                of: tablet)
            return leader?.raft.membership.acknowledgement.rule != .city
        }
        try check(!isDropped, "the rule stays")
        loseRemoteSite()
        try alter(.lift)
        try awaitRule()
        try check(cluster.put("a", "2") != nil, "a new lift works")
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
        busy.host.members.scheduleRound(at: cluster.now + .seconds(3))
        try alter(.lift)
        let number = try #require(cluster.directory?.keyspace(.default)?.lift)
        try alter(city)
        try awaitRule()
        leader?.raft.liftAcknowledgement(as: number, now: cluster.now)
        try check(leader?.raft.membership.acknowledgement.rule == .city, "the rule stays")
    }

    @Test(arguments: [true, false])
    func `a late target changes no rule`(isLifted: Bool) throws {
        let old = try #require(leader).membership
        if isLifted {
            try alter(.lift)
            try awaitRule()
        }
        let (late, rule): (Acknowledgement, AcknowledgementRule) =
            isLifted ? (old.acknowledgement, .majority) : (.majority, .city)
        let node = try #require(cluster.leader().flatMap { cluster.host($0).node })
        node.host.members.setTarget(
            MemberTarget(voters: old.incoming, learners: [], acknowledgement: late), of: tablet)
        let isChanged = cluster.run(within: .seconds(1)) {
            leader?.raft.membership.acknowledgement.rule != rule
        }
        try check(!isChanged, "the rule stays")
    }

    // MARK: Splits, merges and transactions

    private var halves: [Tablet] {
        cluster.hosts.compactMap { $0.node?.tablets.peek(TabletID(3)) }
    }

    private func orderSplit() throws {
        try wait("the split is ordered") { cluster.direct(.splitTablet(tablet, at: "m")) == nil }
    }

    private func awaitSplit() throws {
        try wait("the split ends") {
            halves.count == 5 && cluster.hosts.allSatisfy { $0.node?.probeSplits.isEmpty ?? true }
        }
    }

    @Test func `the new tablet of a split has the rule from its first entry`() throws {
        try orderSplit()
        try check(cluster.run(within: .seconds(5)) { !halves.isEmpty }, "the split begins")
        let inherited = leader?.raft.membership.acknowledgement
        try check(inherited?.rule == .city, "the rule stays")
        try check(
            halves[0].raft.oldestMembership.acknowledgement == inherited, "the rule passes on")
    }

    @Test func `a lift and its end reach the new tablet of a split under way`() throws {
        try orderSplit()
        try check(cluster.run(within: .seconds(5)) { !halves.isEmpty }, "the split begins")
        try alter(.lift)
        try awaitSplit()
        try awaitRule()
        loseRemoteSite()
        try check(cluster.put("a", "1") != nil && cluster.put("z", "1") != nil, "writes continue")
        for node in [4, 5] { cluster.start(node) }
        try alter(city)
        try awaitRule()
        loseRemoteSite()
        for key: Bytes in ["a", "z"] {
            try check(cluster.put(key, "2", within: .seconds(1)) == nil, "one city does not commit")
        }
    }

    @Test(arguments: [DirectoryOrder.splitTablet(TabletID(2), at: "c"), .mergeTablet(TabletID(3))])
    func `one city neither writes, nor votes, nor moves a border`(order: DirectoryOrder) throws {
        try orderSplit()
        try awaitSplit()
        let tablets = Array(try #require(cluster.directory).tablets(of: .default))
        let put = Operation.put(key: "a", value: "1", condition: .none)
        let part = Transaction(conditions: [], then: [put])
        let prepare = Prepare(
            age: Timestamp(1),
            participants: tablets.map { Participant(tablet: $0.id, generation: $0.generation) },
            part: part, places: [0])
        // The planner spreads the leaders first. A later leader could not even commit its no-op.
        cluster.run(for: .seconds(10))
        for node in [4, 5] { cluster.isolate(node) }
        try check(cluster.direct(order) == nil, "the change is ordered")
        for write in [
            put, .deleteRange(from: "a", to: "b"), .transaction(part), .step(.prepare(prepare)),
        ] {
            let result = cluster.write(write, tablet: tablet, within: .milliseconds(500))
            if case .answer = result { throw BrokenPromise(promise: "one city does not commit") }
        }
        try check(cluster.text(of: "a") == nil, "no read sees an open write")
        try check(leader?.generation == tablets[0].generation, "the borders stay")
    }

    // MARK: Recovery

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
            BrokenPromise.find(.targetOutlivesLift, breaking: "the rule stays") {
                try Self().`a target from the time of a lift does not drop the restored rule`()
            }
            for fault in [PlantedFault.liftEndsEarly, .liftRepeated] {
                BrokenPromise.find(fault, breaking: "the rule stays") {
                    try Self().`an old copy of the directory does not lift a restored rule`()
                }
            }
            for isLifted in [true, false] {
                BrokenPromise.find(.lateTargetChangesRule, breaking: "the rule stays") {
                    try Self().`a late target changes no rule`(isLifted: isLifted)
                }
            }
            BrokenPromise.find(.splitDropsRule, breaking: "the rule passes on") {
                try Self().`the new tablet of a split has the rule from its first entry`()
            }
            BrokenPromise.find(.acknowledgedWithinSite, breaking: "one city does not commit") {
                try Self().`one city neither writes, nor votes, nor moves a border`(
                    order: .mergeTablet(TabletID(3)))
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
