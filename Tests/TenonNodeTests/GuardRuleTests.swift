import TenonCore
import TenonKV
import TenonNodeSettings
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode

/// Held values, covers and the way out (Rules H1, H4 and H5), and rights over a restart (Rule P1).
@Suite(.needs(.optimisedEngine)) struct GuardRuleTests {
    private let hold = SafeguardOrder.hold(keyspace: "default", name: "case")
    private let scan = RequestBody.scan(ScanRequest(from: "", to: nil, limit: 10))

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    /// Returns a node whose two-person rule names `admin` and `bob`.
    private func guarded() throws -> SimulatedCluster {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        for (name, role) in [("bob", "auditor"), ("app", "all-data")] {
            try cluster.change(.grant(Grant(principal: name, role: role, until: .never)))
        }
        try cluster.give(.setPersons(["admin", "bob"]))
        return cluster
    }

    @Test func `a hold keeps replaced values through a split, a merge and a restart`() throws {
        let stage = try MergeStage(retention: .seconds(1))
        let cluster = stage.cluster
        _ = cluster.put("z", "old")
        cluster.run(for: .seconds(3))
        try cluster.give(hold)
        let since = try #require(cluster.directory?.safeguards[.default].heldSince)
        let middle = try #require(cluster.put("z", "middle"))
        _ = cluster.put("z", "new")
        try stage.split()
        cluster.run(for: .seconds(3))
        try stage.merge()
        stage.restartAfterFlush()
        cluster.run(for: .seconds(5))
        try stage.check(
            [since, middle].map { cluster.held("z", at: $0) } == ["old", "middle"], "values stay")
        try cluster.give(.release(keyspace: "default", name: "case"))
        cluster.run(for: .seconds(5))
        #expect(cluster.held("z", at: since) == nil && cluster.held("z") == "new")
    }

    @Test func `a leader that has missed a hold keeps the history`() throws {
        var options = ClusterOptions(seed: 3)
        (options.nodeCount, options.retention) = (7, .seconds(1))
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        #expect(cluster.direct(.alterKeyspace(name: "default", .init(replicas: 7))) == nil)
        #expect(cluster.directoryComes { $0.tablets.last?.voters.count == 7 })
        _ = cluster.run(within: .seconds(60), every: .milliseconds(100)) {
            cluster.hosts.count { $0.node?.probeRules.hasDirectory == false } == 2
        }
        let outsider = try #require(
            (1...7).first {
                cluster.host($0).node?.probeRules.hasDirectory == false && $0 != cluster.leader()
            })
        cluster.host(outsider).missesRules = true
        try cluster.give(hold)
        cluster.run(for: .seconds(2))
        let old = try #require(cluster.put("a", "old"))
        _ = cluster.put("a", "new")
        _ = cluster.call(.transferLeadership(to: NodeID(UInt32(outsider))))
        cluster.run(for: .seconds(4))
        cluster.host(outsider).missesRules = false
        try check(cluster.held("a", at: old) == "old", "values stay")
    }

    @Test(arguments: [false, true])
    func `a survivor that has missed a hold keeps values if it assumes one`(assumes: Bool) throws {
        let cluster = try MergeStage().cluster
        try cluster.give(.setDefaultLifetime(keyspace: "default", .seconds(8)))
        _ = cluster.put("a", "1")
        cluster.run(for: .seconds(1))
        cluster.crash(3)
        cluster.run(for: .seconds(3))
        try cluster.give(hold)
        cluster.run(for: .seconds(6))
        try cluster.recover(from: 3)
        cluster.host(3).adjust = { $0.assumedHolds = assumes ? ["default"] : [] }
        cluster.start(3)
        cluster.run(for: .seconds(5))
        #expect(cluster.put("b", "1") != nil)
        #expect(cluster.held("a") == (assumes ? "1" : nil))
        guard case .answer(.directory(let shown)) = cluster.call(.describe) else {
            throw BrokenPromise(promise: "the survivor answers")
        }
        #expect((shown.safeguards.obstacle(toPruningAfter: .zero) != nil) == assumes)
        #expect(
            cluster.call(.direct(.dropKeyspace(name: "default")), tablet: .directory).isDenied
                == assumes)
    }

    @Test func `rows of a gateway get no lifetime, and do not change under a hold`() throws {
        let cluster = try guarded()
        let (app, bob) = (cluster.client(.client("app")), cluster.client(.client("bob")))
        #expect(cluster.direct(.alterKeyspace(name: "default", .init(splitAboveBytes: 0))) == nil)
        try cluster.give(.setDefaultLifetime(keyspace: "default", .milliseconds(100)))
        let key = GatewayMark.ownerKey
        let claim = Operation.transaction(
            Transaction(
                conditions: [KeyCondition(key: key, condition: .absent)],
                then: [.put(key: key, value: "1", condition: .none)], else: []))
        #expect(cluster.call(app.write(claim), as: app).isAnswered)
        cluster.run(for: .seconds(1))
        try check(cluster.held(key) == "1", "the row stays")
        try cluster.give(hold)
        #expect(cluster.call(app.write(claim), as: app).isDenied)

        #expect(cluster.call(.get(key: key, at: nil), as: bob).isDenied)
        try cluster.change(.grant(Grant(principal: "bob", role: "security", until: .never)))
        #expect(cluster.call(.get(key: key, at: nil), as: bob).isAnswered)
        #expect(cluster.call(.get(key: "a", at: nil), as: bob).isDenied)
    }

    @Test(arguments: [GuardedAction.Kind.deleteRange, .export])
    func `a covered request needs two persons`(kind: GuardedAction.Kind) throws {
        let cluster = try guarded()
        func denials(_ name: String, token: Bytes? = nil) -> Int {
            let client = cluster.client(.client(name), token: token)
            let all = Operation.deleteRange(from: "", to: nil)
            let hidden = Operation.transaction(Transaction(conditions: [], then: [], else: [all]))
            let keys = KeyInterval(lower: "", upper: nil)
            let bodies: [RequestBody] =
                kind == .export
                ? [scan, .backup(BackupRequest(.values, of: keys, after: nil, through: .zero))]
                : [client.write(all), client.write(hidden)]
            return bodies.count { cluster.call($0, as: client).isDenied }
        }
        let (action, exempt) = (
            GuardedAction(kind, "default"), GuardedAction(.exempt, "default", "app")
        )
        try cluster.give(.cover(kind, keyspace: "default"))
        try cluster.give(.approve(action, .seconds(60)))
        try check(denials("admin") == 2, "one person is denied")
        let app = cluster.client(.client("app"))
        let watch = RequestBody.watch(WatchRequest(from: "", to: nil, after: .zero))
        #expect(cluster.put("a", as: app).isAnswered)
        #expect(cluster.call(watch, as: app).isDenied == (kind == .export))
        let rights = Clearance(
            for: ClearanceRequest(keyspace: .default, app.credential, isLogin: true),
            by: try #require(cluster.host(1).node?.accessRules), at: cluster.wallTime
        ).rights
        #expect(rights.allows(.export, "a", in: .default) == (kind != .export))

        try cluster.give(.approve(action, .seconds(2)), as: "bob")
        #expect(denials("admin") == 0 && denials("app") == 2)
        #expect(cluster.recordEvents().contains { $0.verb == "approval use" })
        try cluster.give(.approve(exempt, .seconds(60)))
        #expect(denials("admin") == 2 && denials("app") == 2)
        try cluster.give(.approve(exempt, .seconds(60)), as: "bob")
        try cluster.change(.addToken(ServiceToken(digest: "t", principal: "app", until: .never)))
        #expect(denials("app") == 0 && denials("app", token: "t") == 2)
        let directory = try #require(cluster.directory)
        #expect(try Directory(decoding: directory.encoded()).safeguards == directory.safeguards)
        // Older clients read only this part, and would refuse the new actions.
        #expect(try Safeguards(decoding: directory.safeguards.encoded()).approvals.isEmpty)
        try cluster.give(.withdraw(exempt))
        #expect(denials("app") == 2)
    }

    @Test func `the status warns of a lock-out, and only the CA ends the rule alone`() throws {
        let cluster = try guarded()
        var isWarned: Bool {
            guard case .answer(.status(let status)) = cluster.call(.status) else { return false }
            return status.warnings.contains { $0.hasPrefix("two-person rule: only 1 of 2") }
        }
        for order in [hold, .cover(.export, keyspace: "default")] { try cluster.give(order) }
        let soon = cluster.wallTime.later(by: .days(29))
        for departure: AccessOrder in [
            .revokeCertificates(Revocation(.client("bob"), issuedThrough: cluster.wallTime)),
            .grant(Grant(principal: "bob", role: "auditor", until: soon)),
            .revoke(principal: "bob", role: nil),
        ] {
            try cluster.change(.grant(Grant(principal: "bob", role: "auditor", until: .never)))
            #expect(!isWarned)
            try cluster.change(departure)
            #expect(isWarned)
        }
        let (order, name) = (SafeguardOrder.breakGlass(reason: "bob left"), BreakGlass.principal)
        try cluster.change(.addToken(ServiceToken(digest: "t", principal: name, until: .never)))
        for token: Bytes? in [nil, "t"] {
            try check((try? cluster.give(order, token: token)) == nil, "only the CA may")
        }
        try cluster.give(order, as: name)
        #expect(!isWarned && cluster.call(scan).isAnswered)
        #expect(cluster.directory?.safeguards[.default].holds == ["case"])
        #expect(cluster.recordEvents().contains { $0.detail == "bob left" && $0.outcome == .done })
    }

    @Test func `a founder without its file of rules revives no right`() throws {
        let cluster = try SimulatedCluster.secured()
        try cluster.change(.revoke(principal: "admin", role: "operator"))
        for node in 1...3 {
            cluster.crash(node)
            try cluster.host(node).disk.remove(SimulatedHost.directory + "/rules")
        }
        cluster.start(1)
        try check(cluster.host(1).node?.knowsAccessRules == false, "the node waits")
        let admin = cluster.client(.client("admin"))
        #expect(cluster.call(.acceptClock, as: admin, at: 1).lastRefusal?.reason == .unavailable)
        cluster.start(2)
        cluster.run(for: .seconds(5))
        #expect(cluster.call(.acceptClock, as: admin, at: 1).isDenied)
    }

    @Test func `a restart does not renew a scan limit`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let reader = try cluster.principal("p", may: .scan) { $0.scanItemsPerHour = 2 }
        _ = cluster.put("a", "1")
        for _ in 1...2 {
            #expect(cluster.call(scan, as: reader).isAnswered)
            cluster.run(for: .seconds(2))
            cluster.crash(1)
            cluster.start(1)
            cluster.run(for: .seconds(2))
        }
        #expect(cluster.call(scan, as: reader).isDenied)
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.heldHistoryEnds, breaking: "values stay") {
                try `a hold keeps replaced values through a split, a merge and a restart`()
            }
            BrokenPromise.find(.expiryIgnoresRulesFloor, breaking: "values stay") {
                try `a leader that has missed a hold keeps the history`()
            }
            BrokenPromise.find(.gatewayUnrecognised, breaking: "the row stays") {
                try `rows of a gateway get no lifetime, and do not change under a hold`()
            }
            BrokenPromise.find(.coverIgnored, breaking: "one person is denied") {
                try `a covered request needs two persons`(kind: .deleteRange)
            }
            BrokenPromise.find(.anybodyBreaksGlass, breaking: "only the CA may") {
                try `the status warns of a lock-out, and only the CA ends the rule alone`()
            }
            BrokenPromise.find(.lostRulesGuessed, breaking: "the node waits") {
                try `a founder without its file of rules revives no right`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) { GuardRuleTests().findAll() }
        }
    #endif
}

extension SimulatedCluster {
    fileprivate func give(_ order: SafeguardOrder, as name: String = "admin", token: Bytes? = nil)
        throws
    {
        let result = call(
            .direct(.access(.safeguard(order))), as: client(.client(name), token: token),
            tablet: .directory)
        guard result.isAnswered else { throw BrokenPromise(promise: "\(order): \(result)") }
        run(for: .milliseconds(300))
    }

    fileprivate func held(_ key: Bytes, at version: Timestamp? = nil) -> Bytes? {
        guard case .answer(.value(let value, _)) = call(.get(key: key, at: version)) else {
            return nil
        }
        return value?.bytes
    }
}
