import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode
@testable import TenonReplica

/// Simulated nodes that answer, but are stalled or slow (Rule R8).
@Suite(.needs(.optimisedEngine)) struct SickNodeTests {
    /// A cluster whose default keyspace has three copies, and which repairs after eight seconds.
    private struct Stage {
        let cluster: SimulatedCluster

        init(nodes: Int = 3, tablets: Int = 1) throws {
            var options = ClusterOptions(seed: 1)
            (options.nodeCount, options.tabletCount) = (nodes, tablets)
            cluster = SimulatedCluster(options)
            try check(cluster.form(), "the cluster forms")
            try order(.repair(.delay(.seconds(8))))
            try order(.alterKeyspace(name: "default", .init(replicas: 3)))
            cluster.run(for: .seconds(4))
            try check(voters.count == 3 && cluster.put("a", "1") != nil, "three copies serve")
        }

        func check(_ holds: Bool, _ promise: String) throws {
            guard holds else { throw BrokenPromise(promise: promise) }
        }

        func wait(_ promise: String, seconds: Int = 15, until holds: () -> Bool) throws {
            try check(
                cluster.run(within: .seconds(seconds), every: .milliseconds(50), until: holds),
                promise)
        }

        func order(_ order: DirectoryOrder) throws {
            try wait("the order succeeds") { cluster.direct(order) == nil }
        }

        var directory: Directory? {
            cluster.hosts.compactMap { $0.node?.cluster.directory }.max { $0.version < $1.version }
        }

        var voters: [Int] {
            (directory?.tablets.first { $0.id == TabletID(2) }?.voters ?? [])
                .map { Int($0.node.rawValue) }
        }

        func entry(_ node: Int) -> RepairRecord.Node? {
            directory?.repair.nodes.first { $0.id == NodeID(UInt32(node)) }
        }

        func leads(_ node: Int) -> Bool {
            cluster.host(node).node?.tablets.all.contains { $0.raft.role == .leader } ?? false
        }

        func unreadiness(of node: Int) -> String {
            cluster.host(node).node?.unreadyReasons(now: cluster.now).joined() ?? "down"
        }

        /// The nodes that any judge takes for sick.
        var condemned: [Int] {
            cluster.hosts.filter { host in
                cluster.hosts.contains { $0.node?.control.health.fitness(of: host.id) == .sick }
            }.map { Int($0.id.rawValue) }
        }

        /// Freezes `nodes` again and again, for `seconds` or until a condition holds. The rhythm
        /// is in milliseconds.
        @discardableResult
        func throttle(
            _ nodes: @autoclosure () -> [Int], frozen: Int = 200, running: Int = 20, seconds: Int,
            until holds: () -> Bool = { false }
        ) -> Bool {
            let end = cluster.now + .seconds(seconds)
            while cluster.now + .milliseconds(frozen + running) <= end {
                let nodes = nodes()
                for node in nodes { cluster.pause(node) }
                cluster.run(for: .milliseconds(frozen))
                for node in nodes { cluster.resume(node) }
                cluster.run(for: .milliseconds(running))
                if holds() { return true }
            }
            return false
        }

        func hang(_ node: Int) { cluster.host(node).diskStallsUntil = cluster.now + .seconds(60) }
    }

    // MARK: Slow nodes

    @Test(arguments: [(200, 20), (90, 10)])
    func `a throttled node loses its leaderships within ten seconds`(frozen: Int, running: Int)
        throws
    {
        let stage = try Stage(tablets: 5)
        // The sick node is also the judge whose verdicts the planner gets.
        let node = try #require(stage.cluster.leader(of: .directory))
        func throttle(seconds: Int, until holds: () -> Bool) -> Bool {
            stage.throttle([node], frozen: frozen, running: running, seconds: seconds, until: holds)
        }
        try stage.check(throttle(seconds: 10) { !stage.leads(node) }, "the node hands over")
        #expect(!throttle(seconds: 15) { stage.leads(node) || stage.condemned != [node] })
        #expect(stage.unreadiness(of: node).contains("much slower"))
        #expect(stage.entry(node)?.troubles == .slow && stage.entry(node)?.phase == .unneeded)
        #expect(stage.cluster.host(node).node?.control.leadership.priority == .drained)
        try stage.wait("the cured node leads again", seconds: 25) { stage.leads(node) }
        try stage.wait("the cured node is ready", seconds: 1) {
            stage.unreadiness(of: node) == "" && stage.entry(node) == nil
        }
    }

    @Test(arguments: [5, 45, 85, 95])
    func `a quota with the period of a full node's heartbeats does not hide it`(phase: Int) throws {
        let stage = try Stage(nodes: 5)
        let node = try #require(stage.cluster.leader())
        stage.cluster.host(node).node?.observe(busyPercent: 100)
        let present = Int(stage.cluster.wallTime.milliseconds % 100)
        stage.cluster.run(for: .milliseconds(1_000 + phase - present))
        #expect(stage.throttle([node], frozen: 90, running: 10, seconds: 10) { !stage.leads(node) })
    }

    @Test func `a slow node hands over without a directory`() throws {
        let stage = try Stage(nodes: 5)
        let node = try #require(stage.cluster.leader())
        let other = try #require(stage.voters.first { $0 != node })
        for lost in 1...5 where !stage.voters.contains(lost) { stage.cluster.crash(lost) }
        stage.cluster.crash(other)
        #expect(stage.throttle([node], seconds: 12) { !stage.leads(node) })
        #expect(stage.condemned == [node] && stage.cluster.put("a", "2") != nil)
    }

    @Test func `the third freeze makes a node slow`() throws {
        let stage = try Stage()
        #expect(
            !stage.throttle([2], frozen: 3_000, running: 3_000, seconds: 12) {
                stage.condemned != []
            })
        stage.throttle([2], frozen: 3_000, running: 3_000, seconds: 6)
        #expect(stage.condemned == [2] && stage.entry(2)?.troubles == .slow && !stage.leads(2))
    }

    @Test func `ten minutes of even overload condemn no node`() throws {
        let stage = try Stage()
        var generator = SeededGenerator(seed: 1)
        let end = stage.cluster.now + .seconds(600)
        // Each node runs in about every fourth slice of time, independently of the others.
        while stage.cluster.now < end {
            for node in 1...3 {
                if generator.below(4) == 0 {
                    stage.cluster.resume(node)
                } else {
                    stage.cluster.pause(node)
                }
            }
            stage.cluster.run(for: .milliseconds(100))
            try stage.check(stage.condemned == [], "no node is condemned")
        }
        for node in 1...3 { stage.cluster.resume(node) }
        #expect(!stage.throttle([], seconds: 40) { stage.condemned != [] })
    }

    @Test func `distance and a bad link condemn no node`() throws {
        let stage = try Stage()
        stage.cluster.distances.roundTrip = .milliseconds(300)
        stage.cluster.distances.cities = [[0, 1, 2]]
        stage.cluster.cut(from: 1, to: 2)
        #expect(!stage.throttle([], seconds: 20) { stage.condemned != [] })
    }

    @Test func `a tablet that slows each of its leaders does not circle`() throws {
        let stage = try Stage()
        var leaders = [try #require(stage.cluster.leader())]
        stage.throttle(leaders.suffix(1), seconds: 50) {
            if let leader = stage.cluster.leader(), leader != leaders.last {
                leaders.append(leader)
            }
            return false
        }
        try stage.check(leaders.count == 2, "the leadership moves once")
        #expect(stage.condemned == [])
    }

    @Test func `a node that computes for long is busy, and not slow`() {
        func lastingPercent(work: TimeSpan) -> Int? {
            var (meter, now) = (VitalsMeter(freezeMin: .milliseconds(500)), Instant.zero)
            return (0..<50).compactMap { _ in
                meter.expectTurn(by: now + .milliseconds(50), now: now)
                meter.note(work: work)
                now = now + .milliseconds(250)
                meter.beginTurn(now: now)
                return meter.endPeriodIfDue(logBusySince: nil, now: now)?.lastingPercent
            }.last
        }
        #expect(lastingPercent(work: .zero) == 80)
        #expect(lastingPercent(work: .milliseconds(100)) == 0)
    }

    // MARK: Stalled nodes

    @Test func `a node with a hung disk is repaired, and can be removed`() throws {
        let stage = try Stage(nodes: 5)
        let node = try #require(stage.cluster.leader())
        stage.hang(node)
        try stage.check(stage.cluster.put("a", "2") != nil, "the others serve")
        try stage.wait("the node is stalled") { stage.entry(node)?.troubles == .stalled }
        #expect(stage.entry(node)?.phase == .waiting && stage.voters.contains(node))
        try stage.wait("the node is not ready", seconds: 1) {
            stage.unreadiness(of: node).contains("stalled")
        }
        try stage.wait("the voter is replaced") {
            stage.voters.count == 3 && !stage.voters.contains(node)
        }
        try stage.order(.remove(node: "n\(node)", replacement: nil))
        try stage.wait("the node leaves") { stage.directory?.nodes.count == 4 }
        #expect(stage.cluster.text(of: "a") == "2")
    }

    @Test func `a drained node with a hung disk keeps its copies, and recovers`() throws {
        let stage = try Stage(nodes: 4)
        let node = stage.voters[0]
        stage.cluster.host(node).diskStallsUntil = stage.cluster.now + .seconds(18)
        try stage.order(.drain(node: "n\(node)"))
        stage.cluster.run(for: .seconds(12))
        #expect(stage.entry(node)?.phase == .drained)
        try stage.order(.undrain(node: "n\(node)"))
        stage.cluster.run(for: .seconds(2))
        #expect(stage.entry(node)?.phase == .waiting && stage.voters.contains(node))
        try stage.wait("the node recovers") {
            stage.entry(node) == nil && stage.unreadiness(of: node) == ""
        }
    }

    #if PLANTED_FAULTS
        private static func findAll() {
            let tests = Self()
            BrokenPromise.find(.sickNodePassesForHealthy, breaking: "the node hands over") {
                try tests.`a throttled node loses its leaderships within ten seconds`(
                    frozen: 200, running: 20)
            }
            BrokenPromise.find(.sickNodePassesForHealthy, breaking: "the node is stalled") {
                try tests.`a node with a hung disk is repaired, and can be removed`()
            }
            BrokenPromise.find(.overloadCondemnsNodes, breaking: "no node is condemned") {
                try tests.`ten minutes of even overload condemn no node`()
            }
            BrokenPromise.find(.hotLeadershipCircles, breaking: "the leadership moves once") {
                try tests.`a tablet that slows each of its leaders does not circle`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                SickNodeTests.findAll()
            }
            #expect(String(decoding: end?.standardErrorContent ?? [], as: UTF8.self) == "")
        }
    #endif
}
