import TenonCore
import TenonDirectory
import TenonRecovery
import TenonReplica
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonOperations

/// Switch-overs and data residency on simulated nodes (Rules G1 to G3).
@Suite(.needs(.optimisedEngine)) struct SiteRuleTests {
    @Test(arguments: [2, 3])
    func `a city without its majorities can be switched off, and returns`(remoteNodes: Int) throws {
        let stage = try SiteStage(SiteLayout([[2, 2], [remoteNodes]]))
        try stage.give(.createKeyspace(name: "k", KeyspaceSettings().led(in: "a/2")))
        try stage.settle()
        let (before, main) = (stage.directory, stage.directory.ids(in: "a"))
        try stage.check(stage.cluster.put("kept", "1") != nil, "the cluster writes")
        let report = try stage.finish(.drainVoters, "a")
        stage.restart(without: main)
        for tablet in before.tablets { try stage.write(to: tablet) }
        #expect(report.obstacles == [] && stage.cluster.text(of: "kept") == "1")
        stage.restart()
        try stage.finish(.undrain, "a")
        let after = stage.directory
        #expect(after.tablets.map(\.voters.count) == before.tablets.map(\.voters.count))
        #expect(TopologyCheck(after, down: []).risks == [])
        #expect(after.ids(in: "a/2").contains(after.tablets[2].leader))
    }

    @Test func `a lifted rule lets two remote nodes take over, and returns`() throws {
        let stage = try SiteStage(SiteLayout([[2, 2], [2]]))
        func alter(_ settings: KeyspaceSettings) throws {
            try stage.give(.alterKeyspace(name: "default", settings))
            stage.cluster.run(for: .seconds(2))
            try stage.settle()
        }
        try alter(KeyspaceSettings(replicas: 5, acknowledgement: .city))
        try alter(.lift)
        #expect(try stage.finish(.drainVoters, "a").obstacles == [])
        let drained = stage.directory
        stage.restart(without: drained.ids(in: "a"))
        try stage.write(to: drained.tablets[1])
        stage.restart()
        try stage.finish(.undrain, "a")
        #expect(stage.directory.acknowledgementWarnings.count == 1)
        try alter(KeyspaceSettings(acknowledgement: .city))
        #expect(stage.directory.acknowledgementWarnings == [])
    }

    @Test func `a switch-over and its return pause writes for at most 300 ms`() throws {
        let stage = try SiteStage(SiteLayout([[2, 2], [3]]), roundTrip: .milliseconds(30))
        let cluster = stage.cluster
        try stage.give(
            .alterKeyspace(name: "default", KeyspaceSettings(replicas: 3).led(in: "a/1")))
        try stage.settle()
        let client = cluster.makeClient()
        var (last, longest) = (cluster.now, TimeSpan.zero)
        func write() {
            let put = client.write(.put(key: "a", value: "1", condition: .none))
            client.start(put, tablet: TabletID(2), within: .seconds(5)) { result in
                if case .answer = result {
                    (longest, last) = (max(longest, cluster.now.since(last)), cluster.now)
                }
                write()
            }
        }
        write()
        try stage.finish(.drainVoters, "a")
        #expect(stage.directory.ids(in: "b").contains(stage.directory.tablets[1].leader))
        try stage.finish(.undrain, "a")
        #expect(max(longest, cluster.now.since(last)) <= .milliseconds(300))
    }

    @Test func `a lost city leaves as a whole`() throws {
        let stage = try SiteStage(SiteLayout([[2], [1], [1], [1]]))
        try stage.give(
            .alterKeyspace(name: "default", KeyspaceSettings(replicas: 3, survive: .city)))
        try stage.settle()
        for node in 1...2 { stage.cluster.crash(node) }
        try stage.finish(.remove, "a")
        #expect(stage.directory.nodes.map(\.name) == ["n3", "n4", "n5"])
        #expect(TopologyCheck(stage.directory, down: []).risks == [])
        for tablet in stage.directory.tablets { try stage.write(to: tablet) }
    }

    @Test func `no node outside the allowed cities gets a replica`() throws {
        let stage = try SiteStage(SiteLayout([[3], [2], [1]], hasWitness: true))
        let cluster = stage.cluster
        func watch(after order: DirectoryOrder?) throws {
            if let order { try stage.give(order) }
            let hasLeaked = cluster.run(within: .seconds(4), every: .milliseconds(50)) {
                (4...6).compactMap { cluster.host($0).node }.contains { node in
                    (0..<node.probeCount).contains { node.probe($0).tablet >= TabletID(4) }
                }
            }
            try stage.check(!hasLeaked, "the copies stay in their cities")
        }
        let settings = KeyspaceSettings(localReadsWithin: .seconds(1)).only(in: "a")
        try watch(after: .createKeyspace(name: "k", settings))
        try watch(after: .splitTablet(TabletID(4), at: "m"))
        try watch(after: .site(SiteOrder(.drainVoters, "a")))
        try watch(after: .site(SiteOrder(.undrain, "a")))
        #expect(
            cluster.direct(.moveReplica(TabletID(4), from: "n1", to: "n4"))?.contains("--only-in")
                == true)
        cluster.crash(1)
        try watch(after: .repair(.delay(.seconds(1))))
        try watch(after: nil)
        #expect(stage.directory.repair.nodes.map(\.phase) == [.blocked])
        try recover(cluster, losing: ["n1", "n2"], on: 3...6)
        for _ in 0..<3 { try watch(after: nil) }
        let tablets = stage.directory.tablets.filter { $0.id >= TabletID(4) }
        #expect(tablets.map { $0.everyone.map(\.node) } == [[NodeID(3)], [NodeID(3)]])
    }

    private func recover(
        _ cluster: SimulatedCluster, losing lost: [String], on survivors: ClosedRange<Int>
    ) throws {
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
        let (folder, log) = (SimulatedHost.directory, cluster.options.log)
        let reports = try survivors.map {
            try SurvivorReport.read(
                folder, fileSystem: cluster.host($0).disk, log: log, masterKey: cluster.keyService)
        }
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: reports, lost: lost, lostAt: cluster.wallTime, abandoned: [], using: &generator)
        for node in survivors {
            _ = try FolderRecovery.apply(
                plan, to: folder, fileSystem: cluster.host(node).disk, log: log,
                masterKey: cluster.keyService)
        }
        for node in survivors { cluster.start(node) }
    }

    #if PLANTED_FAULTS
        private func findAll() {
            func find(_ fault: PlantedFault, breaking promise: String, by run: () throws -> Void) {
                unsafe plantedFault = fault
                guard case .failure(let error) = Result(catching: run) else {
                    preconditionFailure("\(fault) is not found")
                }
                precondition((error as? SiteStage.Broken)?.promise == promise, "\(fault): \(error)")
            }
            func loseEachSite() throws {
                try LayoutSurvivalTests().`the survivors of each survivable loss restart and write`(
                    layout: SiteLayout([[3], [1], [1]]))
            }
            find(
                .votersBeforeSurvival, breaking: "the largest possible loss is survived",
                by: loseEachSite)
            find(.timeNeedsMostClocks, breaking: "the survivors write", by: loseEachSite)
            find(.drainedMajorityStays, breaking: "the survivors write") {
                try `a city without its majorities can be switched off, and returns`(remoteNodes: 2)
            }
            find(.residencyIgnored, breaking: "the copies stay in their cities") {
                try `no node outside the allowed cities gets a replica`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                SiteRuleTests().findAll()
            }
            #expect(
                String(decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self) == "")
        }
    #endif
}
