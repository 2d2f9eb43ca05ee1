import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonSimulator
import TenonStore
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonRequestGate

/// The bounds of a leader's work in one turn. The tests call the tablet between two turns.
@Suite struct `A leader's turn` {
    private let client = ClientConnection(
        ClientAccount(
            id: ConnectionID(1), as: .insecure,
            memory: ClientMemory(NodeConfiguration(name: "n1", members: [])),
            meter: RequestMeter(slowBound: .seconds(1))), now: .zero)

    private func waiter() -> RequestWaiter { client.began(RequestID(1), bytes: 0, now: .zero) }

    /// Returns a cluster of one node, the node, and the tablet that it leads.
    private func formed(_ options: ClusterOptions) throws -> (SimulatedCluster, Node, Tablet) {
        var options = options
        options.nodeCount = 1
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let node = try #require(cluster.host(1).node)
        let tablet = try #require(node.tablets.prepare(TabletID(2)))
        return (cluster, node, tablet)
    }

    /// Returns a cluster of one node without a block cache, the node, the tablet that it leads, and
    /// the keys in this tablet. Most of their values are in tables.
    private func flushed(seed: UInt64) throws -> (SimulatedCluster, Node, Tablet, [Bytes]) {
        var options = ClusterOptions.smallTables(seed: seed)
        options.blockCacheBytes = 0
        let (cluster, node, tablet) = try formed(options)
        let value = Bytes([UInt8](repeating: 7, count: 1_000))
        let keys = (100..<200).map { Bytes("\($0)") }
        for key in keys { #expect(cluster.put(key, value) != nil) }
        let isFlushed = cluster.run(within: .seconds(5)) {
            tablet.store.status.counters.flushes > 1
        }
        #expect(isFlushed)
        return (cluster, node, tablet, keys)
    }

    @Test func `a large getMany leaves most blocks to another thread`() throws {
        let (cluster, _, tablet, keys) = try flushed(seed: 1)
        // The simulated page cache has only a part of each file.
        let keysAtHand = keys.filter { key in
            guard case .ready = tablet.machine.get(key, at: nil, blocks: PinnedBlocks()) else {
                return false
            }
            return true
        }
        var read = PendingRead(
            waiter(), .getMany(keysAtHand, at: nil), .none, cluster.now + .seconds(1))
        read.isConfirmed = true
        tablet.reads.enqueue(read)
        var output = TabletOutput()
        tablet.serveReads(into: &output)
        #expect(output.jobs.count == 1, "\(keysAtHand.count) keys were read at once")
    }

    /// Returns the output of a visit that serves 20 gets of 10 kB for a client with 50 kB of
    /// memory.
    ///
    /// - Parameter outcome: the answer to a write of this client, which the visit has applied.
    private func serveLargeGets(after outcome: Answer? = nil) throws -> (
        TabletOutput, ClientAccount
    ) {
        let (cluster, _, tablet) = try formed(ClusterOptions(seed: 4))
        #expect(cluster.put("a", Bytes([UInt8](repeating: 7, count: 10_000))) != nil)
        var configuration = NodeConfiguration(name: "n1", members: [])
        configuration.answerBytesPerConnectionMax = 50_000
        let account = ClientAccount(
            id: ConnectionID(1), as: .insecure, memory: ClientMemory(configuration),
            meter: RequestMeter(slowBound: .seconds(1)))
        for number in 1...20 {
            let waiter = account.began(RequestID(UInt64(number)), bytes: 0, now: cluster.now)
            var read = PendingRead(waiter, .get("a", at: nil), .none, cluster.now + .seconds(1))
            read.isConfirmed = true
            tablet.reads.enqueue(read)
        }
        var output = TabletOutput()
        if let outcome {
            tablet.answer(
                account.began(RequestID(21), bytes: 0, now: cluster.now), outcome, into: &output)
        }
        tablet.finishTurn(time: cluster.wallTime, now: cluster.now, into: &output)
        return (output, account)
    }

    @Test func `answers count for their client before they are delivered`() throws {
        let (output, account) = try serveLargeGets()
        #expect(output.replies.answers.count == 5)
        #expect(output.replies.held.count == 15)
        #expect(!account.takesAnswers)
        for reply in output.replies.answers { account.ended(reply.waiter) }
        #expect(account.takesAnswers)
    }

    @Test func `the reads of a visit leave memory for an earlier outcome`() throws {
        let value = StoredValue(bytes: Bytes([UInt8](repeating: 7, count: 2_048)), version: .zero)
        let point = ReadPoint(tablet: TabletID(2), version: .zero)
        let (output, account) = try serveLargeGets(
            after: .outcome(.conditionFailed(current: value), at: point))
        #expect(output.replies.answers.count == 6)
        #expect(account.takesAnswers, "the gate would withhold the outcome")
    }

    #if PLANTED_FAULTS
        @Test func `uncounted answers exceed the memory of their client`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .undeliveredAnswersUncounted
                let (output, _) = try `A leader's turn`().serveLargeGets()
                precondition(output.replies.answers.count == 20, "the fault is not found")
            }
        }
    #endif

    @Test func `a read ahead of the tablet can be repeated while the time is unknown`() throws {
        let (cluster, _, tablet) = try formed(ClusterOptions(seed: 2))
        tablet.times.agreed = nil
        let ahead = WallTime(milliseconds: cluster.wallTime.milliseconds + 100)
        let read = PendingRead(
            waiter(), .get("a", at: Timestamp(ahead)), .none, cluster.now + .seconds(1))
        var output = TabletOutput()
        tablet.read(read, now: cluster.now, into: &output)
        let answer = try #require(output.replies.answers.first).answer
        guard case .refusal(let refusal) = answer else {
            Issue.record("\(answer)")
            return
        }
        #expect(refusal.reason == .unavailable)
    }

    @Test func `a restarted leader steps down if its last entry is too far ahead`() throws {
        let (cluster, _, tablet) = try formed(ClusterOptions(seed: 8))
        #expect(tablet.proposeUpkeep(.raiseHistoryFloor(to: .zero)) != nil)
        // After a restart, the tablet's clock knows only the applied entries.
        tablet.clock = HybridClock(last: tablet.machine.lastVersion)
        tablet.stepDownIfUntimely(latest: .zero, now: cluster.now)
        #expect(tablet.raft.role == .leader)
        tablet.stepDownIfUntimely(latest: .zero, now: cluster.now + .seconds(2))
        #expect(tablet.raft.role == .follower)
    }

    @Test func `held writes count as uncommitted, and are released in portions`() throws {
        let (cluster, node, tablet) = try formed(ClusterOptions(seed: 3))
        let value = Bytes([UInt8](repeating: 7, count: 600_000))
        let command = Bytes(
            Command(operation: .put(key: "a", value: value, condition: .none)).encoded())
        tablet.logShare.isShort = true
        var output = TabletOutput()
        for _ in 0..<4 {
            let write = ArrivingWrite(
                command: command, keys: [], waiter: waiter(),
                deadline: cluster.now + .seconds(5))
            tablet.awaitSpace(write, into: &output)
        }
        node.host.space.noteUncommitted(of: tablet)
        #expect(tablet.logShare.uncommittedBytes >= 4 * command.count)
        tablet.logShare.isShort = false
        tablet.releaseHeldWrites(into: &output)
        #expect(tablet.pending.held.count == 2)
        #expect(tablet.pending.held.bytes == 2 * command.count)
        #expect(output.wantsTurn)
    }

    @Test func `writes that wait for blocks or for their entry count as uncommitted`() throws {
        let (_, node, tablet, keys) = try flushed(seed: 6)
        let value = Bytes([UInt8](repeating: 7, count: 600_000))
        let command = Bytes(
            Command(operation: .put(key: "a", value: value, condition: .none)).encoded())
        var output = TabletOutput()
        tablet.awaitBlocks(
            command, reading: keys.map { KeyRead($0, for: .version) }, for: waiter(), into: &output)
        #expect(output.jobs.count == 1)
        node.host.space.noteUncommitted(of: tablet)
        #expect(tablet.logShare.uncommittedBytes >= command.count)
        tablet.awaitBlocks(command, reading: [], for: waiter(), into: &output)
        node.host.space.noteUncommitted(of: tablet)
        #expect(tablet.logShare.uncommittedBytes >= 2 * command.count)
        _ = tablet.pending.removeAll()
        #expect(tablet.pending.countBytes() == 0)
    }

    @Test func `a leader with a slow disk waits for its own log only until a due flush begins`()
        throws
    {
        let cluster = SimulatedCluster(ClusterOptions(seed: 7))
        #expect(cluster.form())
        cluster.run(for: .seconds(2))
        let leader = try #require(cluster.leader())
        let host = cluster.host(leader)
        let tablet = try #require(host.node?.tablets.peek(TabletID(2)))
        host.diskStallsUntil = cluster.now + .milliseconds(50)
        #expect(cluster.put("a", "1") != nil)
        #expect(tablet.machine.appliedIndex > tablet.raft.durableIndex)
        tablet.storeWork.wantFlush()
        host.diskStallsUntil = cluster.now + .milliseconds(100)
        #expect(cluster.put("b", "1") != nil)
        #expect(!tablet.storeWork.isFlushWanted)
        #expect(tablet.machine.appliedIndex > tablet.raft.durableIndex)
    }

    @Test func `transactions with large answers are spread over several entries`() throws {
        var options = ClusterOptions(seed: 4)
        options.log = LogConfiguration()
        let (cluster, _, tablet) = try formed(options)
        #expect(cluster.put("big", Bytes([UInt8](repeating: 7, count: 1 << 20))) != nil)
        let transaction = Transaction(conditions: [], then: [.get(key: "big")])
        let command = Bytes(Command(operation: .transaction(transaction)).encoded())
        let last = tablet.raft.lastPosition.index
        var output = TabletOutput()
        for _ in 0..<20 {
            tablet.awaitBlocks(
                command, reading: KeyRead.all(of: command), for: waiter(), into: &output)
        }
        #expect(tablet.raft.lastPosition.index == last.next.next)
    }

    @Test func `a transfer that ended during its checkpoint stays ended`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 5))
        #expect(cluster.form())
        let node = try #require(cluster.leader().flatMap { cluster.host($0).node })
        let tablet = try #require(node.tablets.prepare(TabletID(2)))
        let follower = try #require(tablet.raft.followers.first).member.replica
        let outgoing = node.host.snapshots.outgoing
        outgoing.wanted(tablet, by: follower, now: cluster.now)
        let key = try #require(outgoing.transfers.first).key
        outgoing.abandon(tablet.id)
        let flush = FlushRecord(index: LogIndex(1), term: Term(1), payload: Bytes())
        outgoing.checkpointMade(
            SnapshotManifest(files: [], flush: flush), for: key, now: cluster.now)
        #expect(outgoing.transfers.map(\.phase) == [.over])
    }
}
