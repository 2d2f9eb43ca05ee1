import TenonCore
import TenonDirectory
import TenonLog
import TenonPeerWire
import TenonRaft
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica

/// Frames between nodes are short, whatever number of tablets has something to send.
@Suite(.needs(.optimisedEngine)) struct `Messages between nodes` {
    private func put(_ bytes: Int) -> NodeMessage {
        let entry = Entry(
            index: LogIndex(1), term: Term(1), kind: .commands,
            payload: [UInt8](repeating: 7, count: bytes))
        let append = RaftMessage.Append(previous: .zero, commit: .zero, entries: [entry])
        return .raft(
            RaftMessage(
                tablet: TabletID(2), from: ReplicaID(1), to: ReplicaID(2), epoch: .first,
                term: Term(1), body: .append(append)))
    }

    /// Takes the frames, checks them, and returns the messages of each.
    private func messages(in outbox: inout PeerOutbox) -> [[UInt8]] {
        var decoder = FrameDecoder()
        outbox.take(logPosition: 7) { decoder.append($0) }
        var bodies: [[UInt8]] = []
        while let frame = try? decoder.next() {
            #expect(frame.kind == .peerMessages && frame.body[0..<8] == [7, 0, 0, 0, 0, 0, 0, 0])
            bodies.append(frame.body[8..<frame.body.count].array)
        }
        #expect(decoder.pendingBytes == 0)
        return bodies
    }

    @Test func `messages close a frame's body, and a long message stands alone`() {
        var outbox = PeerOutbox()
        let sizes = Array(repeating: 300_000, count: 5) + [9_000_000, 10]
        let taken = sizes.map { outbox.append(put($0)) }
        #expect(!taken.contains(false))
        let bytes = outbox.bytes
        let bodies = messages(in: &outbox)
        #expect(bodies.map { $0.count / 300_000 } == [4, 1, 30, 0])
        #expect(bodies.joined().count == bytes && outbox.isEmpty && outbox.bytes == 0)
    }

    @Test func `a message that no frame can carry is dropped, and the others are kept`() {
        var outbox = PeerOutbox()
        let taken = [10, Limits.frameBytesMax, 20].map { outbox.append(put($0)) }
        #expect(taken == [true, false, true])
        let bodies = messages(in: &outbox)
        #expect(bodies.count == 2 && bodies.map(\.count).reduce(0, +) < 1_000)
    }

    @Test(arguments: [0, 1])
    func `a message that is handed back leaves only the earlier messages`(earlier: Int) {
        var outbox = PeerOutbox()
        for _ in 0..<earlier { _ = outbox.append(put(10)) }
        let (bytes, long) = (outbox.bytes, outbox.append(put(2_000), ifAtMost: 1_000))
        let bodies = messages(in: &outbox)
        #expect(long != nil && bodies.count == earlier && bodies.joined().count == bytes)
    }

    /// Two data tablets that one node leads, with the limits that a server has by default.
    private func formed() throws -> (cluster: SimulatedCluster, leader: Int) {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 2
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let leader = try #require(cluster.leader(of: TabletID(2)))
        _ = cluster.call(.transferLeadership(to: NodeID(UInt32(leader))), tablet: TabletID(3))
        #expect(
            cluster.run(within: .seconds(10), every: .milliseconds(5)) {
                cluster.leader(of: TabletID(3)) == leader
            })
        return (cluster, leader)
    }

    @Test func `large writes that arrive together do not end the leader of two tablets`() throws {
        let (cluster, leader) = try formed()
        let value = Bytes([UInt8](repeating: 7, count: 3_900_000))
        cluster.pause(leader)
        var ended = 0
        var clients: [SimulatedClient] = []
        for number in 0..<6 {
            let client = cluster.makeClient()
            clients.append(client)
            let key = Bytes((number % 2 == 0 ? "1-" : "z-") + "\(number)")
            client.start(
                client.write(.put(key: key, value: value, condition: .none)),
                tablet: TabletID(UInt64(2 + number % 2)), within: .seconds(5), at: leader - 1
            ) { _ in ended += 1 }
        }
        cluster.run(for: .milliseconds(20))
        cluster.resume(leader)
        #expect(cluster.run(within: .seconds(10)) { ended == 6 })
        #expect(cluster.host(leader).isRunning)
        #expect(cluster.awaitEqualReplicas(within: .seconds(60)))
    }

    /// The group rests although its third replica lacks entries, because that node is silent.
    @Test func `a resting tablet takes no turn for a link that was busy and broke`() throws {
        let (cluster, leader) = try formed()
        let silent = leader % 3 + 1
        let node = try #require(cluster.host(leader).node)
        // The leader fills the link only for a follower whose position it knows.
        #expect(cluster.put("a", "1") != nil && cluster.awaitEqualReplicas())
        cluster.pause(silent)
        let value = Bytes([UInt8](repeating: 7, count: 600_000))
        for number in 0..<8 { #expect(cluster.put(Bytes("a\(number)"), value) != nil) }
        let tablet = try #require(node.tablets.prepare(cluster.tablet(holding: "a")))
        #expect(cluster.run(within: .seconds(10)) { tablet.raft.isResting })
        #expect(node.peers.freeBytes(for: tablet.id, to: NodeID(UInt32(silent))) == 0)
        cluster.crash(silent)
        cluster.run(for: .seconds(1))
        #expect(tablet.raft.isResting && !node.wantsAnotherTurn)
        cluster.start(silent)
        #expect(cluster.awaitEqualReplicas())
    }

    @Test func `a node that was away for a moment does not end the others`() throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 120
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        cluster.crash(3)
        #expect(cluster.awaitLeaders())
        let value = Bytes([UInt8](repeating: 7, count: 100_000))
        for number in 0..<4 {
            for tablet in InitialDirectory.tablets(count: 120) {
                let key = Bytes(tablet.lower.array + Array("!\(number)".utf8))
                #expect(cluster.put(key, value) != nil)
            }
        }
        cluster.start(3)
        #expect(cluster.awaitEqualReplicas(within: .seconds(60)))
        for node in 1...3 { #expect(cluster.host(node).isRunning) }
    }
}
