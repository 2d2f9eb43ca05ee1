import TenonCore
import TenonLog
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonPeers

/// A cluster whose leader sends through one narrow line.
private struct Narrow {
    static let tablet = TabletID(2)
    let cluster: SimulatedCluster
    let leader: Int
    let line: SimulatedLine
    private let term: UInt64?

    init(
        megabits: Int, roundTrip: Int = 2, buffer: Int = 1_000, nodes: Int = 3,
        _ adjust: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.log) = (nodes, LogConfiguration())
        options.networkDelay = .microseconds(roundTrip * 500)...(.microseconds(roundTrip * 510))
        cluster = SimulatedCluster(options)
        for host in cluster.hosts {
            host.adjust = {
                if roundTrip > 50 { $0.timers = NodeConfiguration.Timers(factor: 3) }
                adjust(&$0)
            }
        }
        try #require(cluster.form() && cluster.put("a", "1") != nil)
        cluster.run(for: .seconds(3))
        leader = try #require(cluster.leader())
        term = cluster.status(leader)?.term
        line = SimulatedLine(
            from: [leader], in: cluster, kilobits: megabits * 1_000, buffer: .milliseconds(buffer))
    }

    var follower: Int { leader % cluster.hosts.count + 1 }
    var keepsLeader: Bool { cluster.leader() == leader && cluster.status(leader)?.term == term }
    var link: PeerLinks.Link? { cluster.host(leader).node?.peers.links[NodeID(UInt32(follower))] }

    static func noise(_ bytes: Int) -> Bytes {
        var (generator, writer) = (SeededGenerator(seed: UInt64(bytes)), ByteWriter())
        while writer.count < bytes { writer.uint64(generator.next()) }
        return Bytes(writer.take())
    }

    func flood(of value: Bytes, perSecond: Int) -> RequestFlood {
        let client = cluster.makeClient()
        return RequestFlood(cluster, to: leader, tablet: Self.tablet, perSecond: perSecond) {
            client.write(.put(key: "b", value: value, condition: .none))
        }
    }

    /// Offers half as much again as the line carries, beside small puts.
    func fill(with value: Bytes = noise(40_000), after start: Int = 2, for seconds: Int = 4) -> (
        percent: Int, smallWait: Int, refusals: [Refusal]
    ) {
        let capacity = line.bytesPerSecond / (cluster.hosts.count - 1)
        let bulk = flood(of: value, perSecond: capacity * 3 / 2 / value.count)
        let small = flood(of: "1", perSecond: 10)
        cluster.run(for: .seconds(start))
        bulk.takeTally()
        let before = line.carriedBytes
        cluster.run(for: .seconds(seconds))
        let (large, puts) = (bulk.takeTally(), small.takeTally())
        let wait = puts.refused.isEmpty ? puts.served.max()?.wholeMilliseconds : nil
        let percent = large.served.count * value.count * 100 / (capacity * seconds)
        // One follower is enough for a commit, so the served writes alone could hide an idle line.
        let used = (line.carriedBytes - before) * 100 / (line.bytesPerSecond * seconds)
        #expect(used >= 80)
        return (percent, wait ?? .max, large.refused.map(\.refusal))
    }

    /// Returns a cluster whose line has 125 kB/s for four followers. Its timers outlast the first
    /// windows.
    static func crowded() throws -> Narrow {
        try Narrow(megabits: 1, nodes: 5) { $0.timers = NodeConfiguration.Timers(factor: 4) }
    }

    /// Fills the line, and returns the median round trip of the heartbeats, in milliseconds.
    func heartbeatDelay() -> Int {
        let bulk = flood(of: Self.noise(2_000), perSecond: line.bytesPerSecond / 4_000)
        cluster.run(for: .seconds(4))
        let samples = (0..<40).map { _ in
            cluster.run(for: .milliseconds(100))
            let peer = cluster.host(leader).node?.peers.heartbeats[NodeID(UInt32(follower))]
            return peer?.pulse.roundTrip.wholeMilliseconds ?? .max
        }
        #expect(!bulk.takeTally().served.isEmpty)
        return samples.sorted()[20]
    }

    /// Lets a follower miss 3 MB. Returns the bytes of its catch-up, in percent of these.
    func catchUp(during: () -> Void = {}) -> Int {
        let rate = exchange(&line.bytesPerSecond, with: 1 << 30)
        cluster.crash(follower)
        for number in 0..<6 { #expect(cluster.put(Bytes("k\(number)"), Self.missed) != nil) }
        cluster.run(for: .seconds(2))
        line.bytesPerSecond = rate
        let before = line.carriedBytes
        cluster.start(follower)
        during()
        guard cluster.awaitEqualReplicas(within: .seconds(10)) else { return .max }
        return (line.carriedBytes - before) / 30_000
    }

    private static let missed = noise(500_000)

    /// Stalls the link to the follower a few times, as TCP does after some losses.
    func stall() {
        for _ in 0..<3 {
            cluster.run(for: .milliseconds(700))
            cluster.cut(from: leader, to: follower)
            cluster.run(for: .milliseconds(400))
            cluster.heal()
        }
    }
}

/// Rule Q5.
@Suite(.needs(.optimisedEngine)) struct FullLineTests {
    @Test(arguments: [(20, 2, 20, 3), (20, 30, 1_000, 5), (100, 30, 200, 3)])
    func `bulk data fills a line, small puts pass it, and the excess is refused`(
        megabits: Int, roundTrip: Int, buffer: Int, nodes: Int
    ) throws {
        let narrow = try Narrow(
            megabits: megabits, roundTrip: roundTrip, buffer: buffer, nodes: nodes)
        let result = narrow.fill()
        #expect(narrow.keepsLeader && result.percent >= 80)
        #expect(result.smallWait <= 2 * roundTrip + 300)
        #expect(!result.refusals.isEmpty)
        #expect(result.refusals.allSatisfy { $0.reason == .overloaded && !$0.isOutcomeUnknown })
        let (link, share) = (try #require(narrow.link), megabits * 125_000 / (nodes - 1))
        #expect(link.isFull && link.queuedBytes > 0)
        #expect((share * 2 / 3...share * 4 / 3).contains(link.rate))
        narrow.cluster.run(for: .seconds(4))
        #expect(narrow.link?.isFull == false && narrow.link?.queuedBytes == 0)
    }

    @Test func `the queue of a full line does not grow with time`() throws {
        let narrow = try Narrow(megabits: 8)
        let result = narrow.fill(with: Narrow.noise(20_000), for: 24)
        #expect(narrow.keepsLeader && result.percent >= 80 && result.smallWait <= 300)
    }

    @Test func `many connections leave a narrow line space for their heartbeats`() throws {
        let narrow = try Narrow.crowded()
        let (delay, keepsLeader) = (narrow.heartbeatDelay(), narrow.keepsLeader)
        #expect(delay <= 300 && keepsLeader, "\(delay) ms")
    }

    @Test func `a long and wide line fills`() throws {
        let narrow = try Narrow(megabits: 100, roundTrip: 300)
        #expect(narrow.fill(after: 5).percent >= 80 && narrow.keepsLeader)
    }

    private func survivesPut(of bytes: Int, megabits: Int) throws -> Bool {
        let narrow = try Narrow(megabits: megabits, buffer: 20)
        let pipeline = RequestPipeline(narrow.cluster, to: narrow.leader)
        let value = Bytes([UInt8](repeating: 7, count: bytes))
        pipeline.send([narrow.cluster.client.write(.put(key: "b", value: value, condition: .none))])
        pipeline.read()
        _ = narrow.cluster.run(within: .seconds(20)) { pipeline.answers[0] != nil }
        guard case .outcome(.written, _)? = pipeline.answers[0] else { return false }
        return narrow.keepsLeader && narrow.line.carriedBytes < bytes * 23 / 10
    }

    @Test(arguments: [(1_000_000, 20), (4_000_000, 5)])
    func `heartbeats pass a large entry`(bytes: Int, megabits: Int) throws {
        #expect(try survivesPut(of: bytes, megabits: megabits))
    }

    @Test func `a catch-up repeats nothing, although heartbeats take a relay`() throws {
        let narrow = try Narrow(megabits: 10)
        #expect(narrow.catchUp(during: narrow.stall) <= 110 && narrow.keepsLeader)
        #expect(narrow.cluster.hosts.contains { $0.node?.counters.messagesRelayed ?? 0 > 0 })
    }

    @Test func `entries leave a full link that breaks for a relay`() throws {
        let narrow = try Narrow(megabits: 10)
        let percent = narrow.catchUp {
            narrow.cluster.run(for: .seconds(1))
            narrow.cluster.cut(from: narrow.leader, to: narrow.follower)
        }
        #expect(percent <= 130 && narrow.keepsLeader)
    }

    @Test func `relayed heartbeats pass a large entry on both of its lines`() throws {
        let narrow = try Narrow(megabits: 10)
        let (cluster, relay) = (narrow.cluster, narrow.follower % 3 + 1)
        let second = SimulatedLine(from: [relay], in: cluster, kilobits: 5_000, buffer: .seconds(1))
        cluster.cut(from: narrow.leader, to: narrow.follower)
        cluster.run(for: .seconds(2))
        let before = cluster.host(narrow.follower).notices.count
        #expect(cluster.put("b", Narrow.noise(1_000_000)) != nil && cluster.awaitEqualReplicas())
        let notices = cluster.host(narrow.follower).notices[before...]
        #expect(!notices.contains { $0.event == .roleChanged } && narrow.keepsLeader)
        #expect((1_000_000..<1_500_000).contains(second.carriedBytes))
    }

    @Test func `a snapshot does not fill the buffer of its line`() throws {
        let narrow = try Narrow(megabits: 10) {
            ($0.retainedLogBytes, $0.store.memtableBytesMax) = (1 << 10, 256 << 10)
        }
        #expect(narrow.catchUp() <= 115 && narrow.keepsLeader)
        // The follower's report can still be on its way.
        narrow.cluster.run(for: .milliseconds(50))
        #expect(narrow.cluster.host(narrow.leader).node?.counters.snapshotsSent == 1)
    }

    @Test func `a leader whose long packets vanish is deposed`() throws {
        let narrow = try Narrow(megabits: 20)
        narrow.cluster.host(narrow.leader).losesLongPackets = true
        #expect(narrow.cluster.put("b", Narrow.noise(100_000), within: .seconds(3)) != nil)
        #expect(narrow.cluster.leader() != narrow.leader)
    }

    @Test(arguments: [false, true]) func `entries are compressed only on request`(isOn: Bool) throws
    {
        let narrow = try Narrow(megabits: 8) { $0.compressesLinks = isOn }
        let value = Bytes(Narrow.noise(10_000).array + [UInt8](repeating: 7, count: 10_000))
        #expect((narrow.fill(with: value).percent > 130) == isOn)
        #expect(narrow.cluster.awaitEqualReplicas() && narrow.keepsLeader)
    }

    #if PLANTED_FAULTS
        private func shows(_ fault: PlantedFault) throws -> Bool {
            unsafe plantedFault = fault
            if fault == .flowControlOff { return try !survivesPut(of: 1_000_000, megabits: 20) }
            if fault == .windowsStayWide {
                return try Narrow.crowded().heartbeatDelay() > 300
            }
            let narrow = try Narrow(megabits: 10)
            return switch fault {
            case .writesIgnoreLines: narrow.fill().smallWait > 1_000
            case .relayTakesFullLink: narrow.catchUp(during: narrow.stall) > 115
            default: narrow.catchUp() > 115
            }
        }

        @Test func `these scenarios find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                let faults: [PlantedFault] = [
                    .flowControlOff, .writesIgnoreLines, .relayTakesFullLink,
                    .passedEntriesRepeated, .windowsStayWide,
                ]
                let missed = try faults.filter { try !FullLineTests().shows($0) }
                precondition(missed.isEmpty, "not found: \(missed)")
            }
        }
    #endif
}
