import TenonCore
import TenonDataDirectory
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica

/// The logic version rises only by an order, and only after all folders name it (Rule U1).
@Suite(.needs(.optimisedEngine)) struct UpgradeTests {
    private var old = ClusterVersion(ClusterVersion.newest.rawValue - 1)
    private var new = ClusterVersion.newest

    /// Returns a cluster that the previous release has founded.
    private func oldCluster(seed: UInt64, spares: Int = 0) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.spareCount = spares
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { [old] in $0.clusterVersions = old...old } }
        #expect(cluster.form())
        #expect(cluster.put("a", "old") != nil)
        return cluster
    }

    /// Restarts a node with a program that knows the versions up to `newest`.
    @discardableResult
    private func install(_ newest: ClusterVersion, on node: Int, _ cluster: SimulatedCluster)
        -> Bool
    {
        if cluster.host(node).isRunning { cluster.crash(node) }
        cluster.host(node).adjust = { [old] in $0.clusterVersions = old...newest }
        defer { cluster.run(for: .seconds(2)) }
        return cluster.start(node)
    }

    private func versions(_ cluster: SimulatedCluster) -> Set<ClusterVersion> {
        Set(cluster.hosts.compactMap { $0.node?.cluster.versionInForce })
    }

    private func finish(_ cluster: SimulatedCluster) -> String {
        cluster.direct(.raiseLogic(to: new)).map { "\($0)" } ?? "accepted"
    }

    @Test(arguments: [false, true])
    func `a recovery that ends a node during the upgrade leaves a whole identity`(isWritten: Bool)
        throws
    {
        let cluster = oldCluster(seed: 1)
        for node in 1...3 { install(new, on: node, cluster) }
        let node = try #require(cluster.host(1).node)
        var claim = try #require(cluster.host(2).node).hello(to: node.id, stream: .consensus)
        claim.identity.epoch = Epoch(9)
        cluster.holdWritingJobs(of: 1)
        try #require(finish(cluster) == "accepted")
        try #require(cluster.run(within: .seconds(5)) { node.loop.jobs.isSavingIdentity })
        cluster.crash(2)
        cluster.run(for: .seconds(1))
        #expect(node.heard(claim, isAnswer: true, now: cluster.now) != nil)
        // The write of the new version ends between the hello and the node's last turn, or never.
        if isWritten { cluster.releaseWritingJobs(of: 1) }
        try #require(cluster.run(within: .seconds(1)) { !cluster.host(1).isRunning })
        let disk = cluster.host(1).disk
        #expect(
            try DataDirectory.dismissFence(in: SimulatedHost.directory, fileSystem: disk)
                == Epoch(9))
        cluster.startAll()
        #expect(cluster.run(within: .seconds(10)) { versions(cluster) == [new] })
    }

    @Test func `new programs keep the old version, so the old program can return`() {
        let cluster = oldCluster(seed: 1)
        for node in 1...3 { #expect(install(new, on: node, cluster)) }
        #expect(cluster.put("a", "new") != nil)
        cluster.run(for: .seconds(10))
        #expect(versions(cluster) == [old])
        for node in 1...3 { #expect(install(old, on: node, cluster)) }
        #expect(cluster.text(of: "a") == "new")
    }

    @Test mutating func `an addition keeps its lifetime at a leader that awaits version 7`() throws
    {
        (old, new) = (.pagedTables, .safeDefaults)
        let cluster = oldCluster(seed: 1)
        for node in 1...3 { install(new, on: node, cluster) }
        let tablet = cluster.tablet(holding: "n")
        func expiresAfterAddition() throws -> Bool {
            let put = Operation.putExpiring(key: "n", value: "1", lifetime: .seconds(100))
            for step in [put, .add(Addition(key: "n", amount: 1))] {
                let write = Operation.transaction(Transaction(conditions: [], then: [step]))
                try #require(cluster.write(write, tablet: tablet).isAnswered)
            }
            let result = cluster.call(.lifetime(key: "n"), tablet: tablet)
            guard case .answer(.document(let bytes)) = result else { return false }
            return try LifetimeAnswer(decoding: bytes).remainingMilliseconds != nil
        }
        #expect(try !expiresAfterAddition(), "the old program must get the same result")
        let leader = cluster.host(try #require(cluster.leader(of: tablet)))
        let slow = try #require((1...3).first { cluster.host($0) !== leader })
        cluster.holdWritingJobs(of: slow)
        try #require(finish(cluster) == "accepted")
        try #require(
            cluster.run(within: .seconds(5)) { leader.node?.peers.identity.clusterVersion == new })
        #expect(try expiresAfterAddition() && versions(cluster) == [old])
        cluster.releaseWritingJobs(of: slow)
        try #require(cluster.run(within: .seconds(5)) { versions(cluster) == [new] })
        #expect(try expiresAfterAddition())
    }

    @Test func `a leader with an old directory keeps the version of its log`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 6))
        #expect(cluster.form())
        #expect(cluster.run(within: .seconds(5)) { versions(cluster) == [new] })
        #expect(cluster.put("a", "1") != nil)
        let id = cluster.tablet(holding: "a")
        let leader = cluster.host(try #require(cluster.leader(of: id)))
        let tablet = try #require(leader.node?.tablets.peek(id))
        tablet.settings.clusterVersion = old
        #expect(cluster.put("a", "2") != nil)
        #expect(tablet.settings.clusterVersion == old && tablet.machine.logic == new)
    }

    @Test func `the order names the members that are old or silent`() {
        let cluster = oldCluster(seed: 2)
        for node in 1...2 { install(new, on: node, cluster) }
        #expect(finish(cluster).contains("unknown to n3"))
        install(new, on: 3, cluster)
        cluster.crash(3)
        cluster.run(for: .seconds(2))
        #expect(finish(cluster).contains("no answer from n3"))
        #expect("\(cluster.direct(.raiseLogic(to: new.next)) as Any)".contains("cannot skip"))
        #expect(versions(cluster) == [old])
    }

    @Test func `after the order, the old program refuses its folder and loses nothing`() {
        let cluster = oldCluster(seed: 3)
        for node in 1...3 { install(new, on: node, cluster) }
        #expect(finish(cluster) == "accepted")
        #expect(cluster.run(within: .seconds(5)) { versions(cluster) == [new] })
        #expect(finish(cluster) == "accepted", "the order can be repeated")
        #expect(!install(old, on: 2, cluster))
        #expect(cluster.host(2).endReason?.contains("install a newer release") == true)
        #expect(install(new, on: 2, cluster))
        #expect(cluster.put("a", "new") != nil)
        #expect(cluster.awaitEqualReplicas())
    }

    @Test func `the version waits for a member that is downgraded before it has saved`() throws {
        let cluster = oldCluster(seed: 4)
        for node in 1...3 { install(new, on: node, cluster) }
        let late = try #require(cluster.leader(of: .directory)) % 3 + 1
        cluster.pause(late)
        #expect(finish(cluster) == "accepted")
        cluster.run(for: .seconds(3))
        #expect(install(old, on: late, cluster))
        cluster.run(for: .seconds(10))
        #expect(versions(cluster) == [old])
        let other = try #require(cluster.host(late % 3 + 1).node).status(now: cluster.now)
        #expect(other.peers.contains { $0.problem.contains("install a newer release") })
        #expect(cluster.put("a", "half way") != nil)
        install(new, on: late, cluster)
        #expect(cluster.run(within: .seconds(10)) { versions(cluster) == [new] })
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `no power cut leaves a folder behind the version in force`(seed: UInt64) {
        let cluster = oldCluster(seed: seed)
        var random = SeededGenerator(seed: seed)
        for node in 1...3 { install(new, on: node, cluster) }
        #expect(finish(cluster) == "accepted")
        for _ in 0..<6 {
            cluster.run(for: .milliseconds(Int(random.below(700))))
            let (node, isInForce) = (Int(random.below(3)) + 1, versions(cluster).contains(new))
            cluster.cutPower(node)
            #expect(cluster.start(node))
            if isInForce { #expect(cluster.host(node).node?.identity.clusterVersion == new) }
        }
        #expect(cluster.run(within: .seconds(20)) { versions(cluster) == [new] })
    }

    @Test func `the requests of a new version are refused until it is in force`() {
        let cluster = oldCluster(seed: 7)
        for node in 1...3 { install(new, on: node, cluster) }
        let cut = RequestBody.cut(CutRequest(keys: ["a"]))
        let tablet = cluster.tablet(holding: "a")
        #expect(cluster.call(cut, tablet: tablet).lastRefusal?.reason == .invalid)
        #expect(finish(cluster) == "accepted")
        #expect(cluster.run(within: .seconds(5)) { versions(cluster) == [new] })
        #expect(cluster.call(cut, tablet: tablet).isAnswered)
    }

    @Test func `a directory that is behind a folder catches up`() {
        let cluster = oldCluster(seed: 8)
        for node in 1...3 { install(new, on: node, cluster) }
        cluster.host(2).node?.peers.identity.clusterVersion = new
        #expect(cluster.run(within: .seconds(10)) { versions(cluster) == [new] })
    }

    @Test func `a node that joins takes the version of the cluster, not of its program`() {
        let cluster = oldCluster(seed: 5, spares: 1)
        cluster.host(4).adjust = { [old, new] in $0.clusterVersions = old...new }
        #expect(cluster.join(4) == nil)
        cluster.run(for: .seconds(3))
        #expect(cluster.host(4).node?.identity.clusterVersion == old)
    }

    @Test func `a new cluster begins with the newest version`() {
        let cluster = SimulatedCluster(ClusterOptions(seed: 6))
        #expect(cluster.form())
        #expect(cluster.run(within: .seconds(5)) { versions(cluster) == [new] })
    }
}
