import TenonCore
import TenonLog
import TenonNodeLoop
import TenonSimulator
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonPeers

/// Node 2 keeps each of its memories of node 3 across restarts (Rule I2).
struct PeerMemoryTests {
    /// The last thing that node 2 learns of node 3.
    enum Lesson: CaseIterable {
        case firstBoot, newBoot
        /// The log position at which the peer's process has ended.
        case lastPosition
        /// The memory of node 1, which exposes an old image.
        case objection
    }

    private let cluster: SimulatedCluster

    init() throws {
        var options = ClusterOptions(seed: 1)
        (options.log.segmentBytes, options.log.segmentsReserved) = (64 << 10, 5)
        (options.log.batchBytesMax, options.log.zeroingStepBytes) = (16 << 10, 16 << 10)
        (options.log.forwardingStepBytes, options.retainedLogBytes) = (4 << 10, 1 << 10)
        cluster = SimulatedCluster(options)
        try check(cluster.form() && cluster.put("a", "old") != nil, "the cluster forms")
        cluster.run(for: .seconds(2))
    }

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    private var keeper: Node { get throws { try #require(cluster.host(2).node) } }

    private var evidence: [PeerMemory] {
        get throws { try keeper.peers.registry.evidence(about: NodeID(3)) }
    }

    private func learn(_ lesson: Lesson) throws {
        switch lesson {
        case .firstBoot: break
        case .newBoot:
            cluster.crash(3)
            cluster.start(3)
        case .lastPosition:
            try check(cluster.put("a", "new") != nil, "the log grows")
            cluster.run(for: .milliseconds(100))
            cluster.crash(3)
        case .objection:
            cluster.crash(2)
            let old = cluster.host(3).disk.copy(seed: 1)
            try check(cluster.put("a", "new") != nil, "two nodes commit")
            cluster.run(for: .milliseconds(60))
            cluster.crash(3)
            cluster.host(3).disk = old
            cluster.cut(from: 1, to: 3)
            cluster.cut(from: 3, to: 1)
            cluster.startAll()
        }
        cluster.run(for: .seconds(2))
        try check(evidence.count == (lesson == .objection ? 2 : 1), "the node learns")
        let boot = BootNumber(lesson == .newBoot ? 2 : 1)
        try check(evidence[0].boot == boot, "the node learns")
    }

    /// Writes until the log of node 2 has used each of its segments twice.
    private func reuseSegments() throws {
        let start = try keeper.loop.log.status.lastBatch
        // A batch takes at least 4 KiB.
        while try keeper.loop.log.status.lastBatch - start
            < UInt64(keeper.loop.log.status.capacityBytes) / 2_048
        {
            try check(cluster.put("b", "x") != nil, "the log grows")
        }
        cluster.run(for: .milliseconds(100))
    }

    @Test(arguments: Lesson.allCases, [false, true])
    func `a memory outlasts restarts`(lesson: Lesson, isTrimmed: Bool) throws {
        try learn(lesson)
        if isTrimmed { try reuseSegments() }
        let before = try evidence
        // The position of a running peer is saved a little later.
        let isExact = !cluster.host(3).isRunning
        for cutsPower in [false, true] {
            if cutsPower { cluster.cutPower(2, keeping: .nothing) } else { cluster.crash(2) }
            cluster.start(2)
            var after = try evidence
            if !isExact, !after.isEmpty { after[0].position = before[0].position }
            try check(after == before, "the memories stay")
            cluster.run(for: .milliseconds(500))
        }
    }

    @Test func `the position after a write outlasts a power cut of all nodes`() throws {
        try check(cluster.put("a", "new") != nil, "the log grows")
        cluster.run(for: .milliseconds(300))
        let reported = try evidence[0].position
        cluster.run(for: .seconds(3))
        let settled = try keeper.loop.log.status.lastBatch
        cluster.run(for: .seconds(5))
        #expect(try keeper.loop.log.status.lastBatch == settled, "an idle node writes nothing")
        for node in [2, 1, 3] { cluster.cutPower(node, keeping: .nothing) }
        cluster.start(2)
        #expect(try evidence[0].position >= reported)
    }

    @Test func `an answer about a node counts only if another node gives it`() throws {
        let (peers, subject) = (try keeper.peers, NodeID(3))
        var memory = try #require(peers.registry.memory(of: subject))
        let nonce = memory.nonce
        (memory.boot, memory.nonce) = (BootNumber(memory.boot.rawValue + 1), nonce &+ 1)
        let answer = PeerMemoryAnswer(node: subject, nonce: nonce, memory: memory)
        let isRefuted = [subject, NodeID(1)].map { sender in
            peers.heard(answer, from: sender, now: cluster.now)
            return peers.registry.isRefuted(subject)
        }
        #expect(isRefuted == [false, true])
    }

    #if PLANTED_FAULTS
        private static func findAll() {
            for (fault, lesson) in [
                (PlantedFault.newBootNotSaved, Lesson.newBoot), (.refusalNotSaved, .lastPosition),
                (.objectionNotRestored, .objection),
            ] {
                BrokenPromise.find(fault, breaking: "the memories stay") {
                    try Self().`a memory outlasts restarts`(lesson: lesson, isTrimmed: true)
                }
            }
        }

        @Test func `the lessons find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                PeerMemoryTests.findAll()
            }
            #expect(
                String(decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self) == "")
        }
    #endif
}
