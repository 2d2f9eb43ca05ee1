import TenonCore
import TenonKV
import TenonNodeLoop
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// Transactions that meet on one account, in a cluster (Rules S10, S14).
@Suite(.needs(.optimisedEngine)) struct HotAccountTests {
    /// The payer and the payee, in different tablets.
    private let keys: [Bytes] = ["!a", "~b"]
    private let cluster: SimulatedCluster
    private let begin: Timestamp

    init() {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 3
        cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let hosts = cluster.hosts
        #expect(
            cluster.run(within: .seconds(5)) {
                hosts.allSatisfy { $0.node?.cluster.versionInForce == .newest }
            })
        for key in keys { #expect(cluster.put(key, "100") != nil) }
        begin = Timestamp(cluster.wallTime)
    }

    /// The result of a call, when it has come.
    private final class Reply {
        var result: CallResult?

        var vote: Decision? {
            if case .answer(.outcome(.voted(let vote), _)) = result { vote.decision } else { nil }
        }
        var value: Bytes? {
            if case .answer(.value(let value, _)) = result { value?.bytes } else { nil }
        }
    }

    private func start(_ body: RequestBody, at key: Bytes) -> Reply {
        let (reply, client) = (Reply(), cluster.makeClient())
        client.start(body, tablet: cluster.tablet(holding: key), within: .seconds(20)) { result in
            reply.result = result
            // The client must live until its call has ended.
            _ = client
        }
        return reply
    }

    /// Starts a write. A lower number is older.
    private func write(_ number: UInt64, _ operation: Operation, at key: Bytes = "!a") -> Reply {
        let session = Session(
            client: ClientID(high: 7, low: number), sequence: SequenceNumber(1), firstIssue: begin,
            lowWaterMark: SequenceNumber(1))
        let command = Command(operation: operation, session: session)
        return start(.write(command: Bytes(command.encoded())), at: key)
    }

    /// Starts the prepare for one side of a transfer. The amount is also the number of the write.
    private func prepare(
        _ amount: Int64, _ side: Int, to payee: Bytes = "~b", isShared: Bool = true
    ) -> Reply {
        let keys = [keys[0], payee]
        var addition = Addition(key: keys[side], amount: side == 0 ? -amount : amount, lowest: 0)
        addition.isShared = isShared
        let prepare = Prepare(
            age: begin,
            participants: keys.map {
                Participant(tablet: cluster.tablet(holding: $0), generation: .first)
            },
            part: Transaction(conditions: [], then: [.add(addition)]), places: [UInt16(side)])
        return write(UInt64(amount), .step(.prepare(prepare)), at: keys[side])
    }

    /// Gives a call the time for a few commits.
    @discardableResult
    private func settled(_ reply: Reply) -> Reply {
        cluster.run(for: .milliseconds(50))
        return reply
    }

    private func leader(at key: Bytes = "!a") throws -> (node: Int, tablet: Tablet) {
        let id = cluster.tablet(holding: key)
        let node = try #require(cluster.leader(of: id))
        return (node, try #require(cluster.host(node).node?.tablets.peek(id)))
    }

    @Test func `transfers wait for each other only at the bound`() {
        #expect(settled(prepare(60, 0)).vote != nil && settled(prepare(30, 0)).vote != nil)
        let third = settled(prepare(70, 0))
        #expect(third.result == nil)
        settled(prepare(60, 1))
        #expect(third.vote?.succeeded == false)
    }

    @Test func `competing prepares are not logged before their turn`() throws {
        let (tablet, replies) = (
            try leader().tablet, (1...8).map { prepare($0, 0, isShared: false) }
        )
        #expect(cluster.run(within: .seconds(1)) { !tablet.transactions.queue.isEmpty })
        #expect(!tablet.machine.hasOpenTransactions && replies.allSatisfy { $0.result == nil })
    }

    @Test(arguments: [false, true])
    func `later writes do not overtake a write that waits for a range`(isScan: Bool) {
        settled(prepare(1, 0))
        let scan = Transaction(
            conditions: [], scanned: [KeyInterval(lower: "!", upper: "!m")], then: [])
        let waiting = settled(
            write(2, isScan ? .transaction(scan) : .deleteRange(from: "!", to: "!m")))
        let later = [
            settled(prepare(3, 0)), write(4, .put(key: "!c", value: "", condition: .none)),
        ]
        #expect(settled(write(5, .put(key: "!x", value: "", condition: .none))).result != nil)
        #expect((later + [waiting]).allSatisfy { $0.result == nil })
        settled(prepare(1, 1))
        #expect((later + [waiting]).allSatisfy { $0.result != nil })
    }

    @Test(arguments: [Int64(1), 10])
    func `the commit of a scan waits only for earlier transfers`(perRound: Int64) {
        settled(prepare(1, 0))
        let scan = Transaction(
            conditions: [], scanned: [KeyInterval(lower: "!", upper: "!m")], then: [])
        let waiting = settled(write(2, .transaction(scan)))
        // These transfers never end, so each would keep the range locked for a second.
        for round in Int64(1)...3 {
            for number in 0..<perRound { _ = prepare(round * 10 + number, 0) }
            cluster.run(for: .milliseconds(20))
        }
        #expect(waiting.result == nil)
        settled(prepare(1, 1))
        #expect(waiting.result != nil)
    }

    @Test func `a read ends the pool, so that steady transfers cannot starve it`() {
        settled(prepare(1, 0))
        let read = settled(start(.get(key: keys[0], at: nil), at: keys[0]))
        let later = [prepare(2, 0), settled(prepare(3, 0))]
        #expect(read.result == nil && later.allSatisfy { $0.result == nil })
        settled(prepare(1, 1))
        #expect(read.value == "99" && later.allSatisfy { $0.vote != nil })
    }

    /// Returns the balance that a read finds while transfer 4 follows transfer 2 in real time, but
    /// gets a lower version.
    private func readDuringInversion() throws -> Bytes? {
        let areApart = cluster.run(within: .seconds(30), every: .milliseconds(100)) {
            Set(["!a", "Z", "~b"].compactMap { cluster.leader(of: cluster.tablet(holding: $0)) })
                .count == 3
        }
        try #require(areApart)
        let (payer, payee) = (try leader(), try leader(at: keys[1]))
        settled(prepare(1, 0, to: "Z"))
        let read = settled(start(.get(key: keys[0], at: nil), at: keys[0]))
        // The payee's clock is ahead, and the payer learns its vote late.
        payee.tablet.clock.observe(Timestamp(cluster.wallTime.later(by: .milliseconds(400))))
        cluster.cut(from: payee.node, to: payer.node)
        for side in 0...1 { _ = prepare(2, side) }
        cluster.run(for: .milliseconds(20))
        let debit = Operation.add(Addition(key: keys[0], amount: -4).shared)
        _ = write(4, .transaction(Transaction(conditions: [], then: [debit])))
        settled(prepare(1, 1, to: "Z"))
        // This transfer keeps the pool open.
        settled(prepare(8, 0, to: "Z"))
        cluster.heal()
        try #require(cluster.run(within: .seconds(10)) { read.result != nil })
        return read.value
    }

    @Test func `a read sees no transfer without the transfers that had ended before it`() throws {
        #expect(try readDuringInversion() == "99")
    }

    enum Failure: CaseIterable {
        case crash, partition, blackoutAfterFlush
    }

    private func inject(_ failure: Failure, at key: Bytes) throws {
        let (node, tablet) = try leader(at: key)
        switch failure {
        case .crash: cluster.crash(node)
        case .partition: cluster.isolate(node)
        case .blackoutAfterFlush:
            for host in cluster.hosts {
                host.node?.tablets.prepare(tablet.id)?.storeWork.wantFlush()
            }
            cluster.run(for: .milliseconds(300))
            for node in 1...3 { cluster.cutPower(node) }
        }
        cluster.run(for: .milliseconds(failure == .blackoutAfterFlush ? 10 : 1_500))
        cluster.heal()
        for node in 1...3 where cluster.host(node).node == nil { _ = cluster.start(node) }
    }

    /// Runs three transfers, of which the balance covers only two, with a failure during `step`.
    /// The second transfer commits first, so its amount waits. Returns whether the books are right.
    private func survives(
        _ failure: Failure, of victim: Int = 0, at step: Int, after delay: TimeSpan
    ) throws -> Bool {
        let script: [(amount: Int64, side: Int)] = [
            (30, 0), (40, 0), (40, 1), (50, 0), (30, 1), (50, 1),
        ]
        var replies: [Int64: [Reply]] = [:]
        for (place, (amount, side)) in script.enumerated() {
            replies[amount, default: []].append(prepare(amount, side))
            cluster.run(for: place == step ? delay : .milliseconds(50))
            if place == step { try inject(failure, at: keys[victim]) }
        }
        let hasEnded = cluster.run(within: .seconds(20), every: .milliseconds(20)) {
            replies.values.joined().allSatisfy { $0.result != nil }
        }
        let paid = replies.filter { $1.allSatisfy { $0.vote?.succeeded == true } }.keys.reduce(0, +)
        return hasEnded && paid <= 100
            && keys.map { cluster.text(of: $0) } == ["\(100 - paid)", "\(100 + paid)"]
            && cluster.awaitEqualReplicas()
    }

    @Test(arguments: Failure.allCases, 0..<6)
    func `the books are right after a failure at any step`(failure: Failure, step: Int) throws {
        for (victim, delay) in [(0, 2), (1, 5), (0, 50)] {
            #expect(
                try HotAccountTests().survives(
                    failure, of: victim, at: step, after: .milliseconds(delay)))
        }
    }

    #if PLANTED_FAULTS
        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                for fault in [PlantedFault.shareIgnoresHolders, .waitingAmountsNotFlushed] {
                    unsafe plantedFault = fault
                    let survives = try HotAccountTests().survives(
                        .blackoutAfterFlush, at: fault == .shareIgnoresHolders ? 5 : 2,
                        after: .milliseconds(50))
                    precondition(!survives, "\(fault) is not found")
                }
                unsafe plantedFault = .readInsidePool
                let balance = try HotAccountTests().readDuringInversion()
                precondition(balance == "95", "the read finds \(balance ?? "nothing")")
            }
        }
    #endif
}
