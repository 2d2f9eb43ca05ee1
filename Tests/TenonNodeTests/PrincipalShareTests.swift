import TenonCore
import TenonKV
import TenonNodeSettings
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

/// No principal stalls the others, and a node at its bounds keeps a way out (Rules L6, Q1, Q6, Q7).
@Suite struct PrincipalShareTests {
    /// A promise, named after the planted fault that breaks it.
    enum Promise: String, CaseIterable {
        case locksUnshared, refusedPartAwaited, sessionsUnshared, sideRequestsUnbounded
        case memoryExcessIgnored, fullDiskRefusesTransactions
    }

    private let tablets = [TabletID(2), TabletID(3)]

    private func formed(_ adjust: @escaping (inout NodeConfiguration) -> Void = { _ in }) throws
        -> SimulatedCluster
    {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount, options.isLogReserved) = (1, 2, true)
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = adjust
        try #require(cluster.form() && cluster.put("!", "v") != nil && cluster.put("~", "v") != nil)
        return cluster
    }

    private func put(_ key: Bytes) -> Operation { .put(key: key, value: "w", condition: .none) }

    /// Returns the only write of a client.
    private func write(_ operation: Operation, of client: UInt64, at time: WallTime) -> RequestBody
    {
        let session = Session(
            client: ClientID(high: 7, low: client), sequence: SequenceNumber(1),
            firstIssue: Timestamp(time), lowWaterMark: SequenceNumber(1))
        return .write(command: Bytes(Command(operation: operation, session: session).encoded()))
    }

    /// Returns a part of a transaction over both tablets, which claims to be very old.
    private func part(_ step: Operation, _ place: UInt16 = 0) -> Operation {
        let prepare = Prepare(
            age: Timestamp(1),
            participants: tablets.map { Participant(tablet: $0, generation: .first) },
            part: Transaction(conditions: [], then: [step]), places: [place])
        return .step(.prepare(prepare))
    }

    private func flood(
        _ cluster: SimulatedCluster, _ rate: Int, _ body: @escaping (UInt64) -> RequestBody
    ) -> RequestFlood {
        var count: UInt64 = 100
        return RequestFlood(cluster, to: 1, tablet: tablets[0], perSecond: rate) {
            count += 1
            return body(count)
        }
    }

    private func set(_ tag: KeyspaceOptions.Tag, _ value: UInt64, _ cluster: SimulatedCluster)
        throws
    {
        var settings = KeyspaceSettings()
        settings.options[number: tag] = value
        try #require(cluster.direct(.alterKeyspace(name: "default", settings)) == nil)
        cluster.run(for: .seconds(1))
    }

    private func isDone(_ result: CallResult) -> Bool {
        switch result {
        case .answer(.outcome(.written, _)), .answer(.outcome(.deleted, _)): true
        default: false
        }
    }

    /// A principal locks a key again and again, and never sends the other parts.
    private func writesPassAbandonedLocks() throws -> Bool {
        let cluster = try formed()
        let modest = try cluster.principal("modest", may: .write)
        let locks = flood(cluster, 20) { write(part(.get(key: "!")), of: $0, at: cluster.wallTime) }
        cluster.run(for: .milliseconds(300))
        let start = cluster.now
        return (0..<5).allSatisfy { _ in isDone(cluster.put("!", as: modest)) }
            && cluster.now.since(start) < .seconds(2) && !locks.takeTally().served.isEmpty
    }

    private func refusalFreesLocks() throws -> Bool {
        let cluster = try formed()
        try set(.bytesMax, 1, cluster)
        let (time, start) = (cluster.wallTime, cluster.now)
        let removal = Operation.delete(key: "!", condition: .none)
        try #require(cluster.call(write(part(removal), of: 1, at: time)).isAnswered)
        let second = cluster.call(write(part(put("~"), 1), of: 1, at: time), tablet: tablets[1])
        try #require(second.lastRefusal?.reason == .quotaExceeded)
        return cluster.text(of: "!") == "v" && cluster.now.since(start) < .milliseconds(400)
    }

    /// A write that began five seconds ago meets a flood of new clients.
    private func oldWriteRuns(floodAhead: TimeSpan) throws -> Bool {
        let cluster = try formed { $0.sessions.sessionsMax = 200 }
        let modest = try cluster.principal("modest", may: .write)
        let writes = flood(cluster, 100) {
            write(put("!a"), of: $0, at: cluster.wallTime.later(by: floodAhead))
        }
        cluster.run(for: .milliseconds(1_200))
        try #require(isDone(cluster.put("!", as: modest)))
        let late = write(put("!"), of: 1, at: cluster.wallTime)
        cluster.run(for: .seconds(5))
        return isDone(cluster.call(late, as: modest)) && writes.takeTally().served.count > 100
    }

    private func historyKeepsRate() throws -> Bool {
        let cluster = try formed()
        try set(.rateMax, 20, cluster)
        var request = WatchRequest(from: "!", to: "#", after: nil)
        request.mayWait = false
        let reads = flood(cluster, 200) { _ in .watch(request) }
        cluster.run(for: .seconds(2))
        return (30...70).contains(reads.takeTally().served.count)
    }

    private func statusHasBudget() throws -> Bool {
        let cluster = try formed()
        let node = try #require(cluster.host(1).node)
        let admin = try #require(node.gate.clients.all { _ in true }.first).caller
        let modest = try cluster.principal("modest", may: .read)
        _ = node.gate.admission.surveyRefusal(costing: .seconds(1), by: admin, now: cluster.now)
        guard case .refusal(let refusal) = cluster.ask(1, .status) else { return false }
        let start = cluster.now
        return refusal.reason == .overloaded && cluster.call(.describe, as: modest).isAnswered
            && cluster.now.since(start) < .milliseconds(100)
    }

    private func sessionsStayInBudget() throws -> Bool {
        let cluster = try formed {
            ($0.replicaMemoryBytes, $0.blockCacheBytes) = (128 << 10, 4 << 10)
            $0.writeMemoryBytesMax = 128 << 10
        }
        let writes = flood(cluster, 500) { write(put("!a"), of: $0, at: cluster.wallTime) }
        cluster.run(for: .seconds(3))
        writes.takeTally()
        cluster.run(for: .seconds(1))
        let start = cluster.now
        return (1...2).contains(writes.takeTally().served.count)
            && cluster.put("~", "w") != nil && cluster.put("~", "x") != nil
            && isDone(cluster.write(.delete(key: "!", condition: .none), tablet: tablets[0]))
            && cluster.now.since(start) < .milliseconds(200)
    }

    private func fullDiskTakesDeletes() throws -> Bool {
        let cluster = try formed()
        try #require(cluster.put("!b", "v") != nil)
        cluster.host(1).disk.capacityBytes = cluster.host(1).disk.usedBytes
        cluster.run(for: .seconds(6))
        var local = Transaction(
            conditions: [KeyCondition(key: "!b", condition: .present)],
            then: [.delete(key: "!b", condition: .none)], else: [put("!c")])
        let mixed = cluster.write(.transaction(local), tablet: tablets[0])
        try #require(mixed.lastRefusal?.reason == .diskFull)
        local.else = []
        _ = cluster.write(.transaction(local), tablet: tablets[0])
        let time = cluster.wallTime
        _ = cluster.call(write(part(.get(key: "!")), of: 1, at: time))
        let range = part(.deleteRange(from: "~", to: nil), 1)
        _ = cluster.call(write(range, of: 1, at: time), tablet: tablets[1])
        return ["!", "!b", "~"].map { cluster.text(of: $0) } == ["v", nil, nil]
    }

    private func results(of promise: Promise) throws -> [Bool] {
        switch promise {
        case .locksUnshared: try [writesPassAbandonedLocks()]
        case .refusedPartAwaited: try [refusalFreesLocks()]
        case .sessionsUnshared: try [TimeSpan.zero, .seconds(55)].map(oldWriteRuns)
        case .sideRequestsUnbounded: try [historyKeepsRate(), statusHasBudget()]
        case .memoryExcessIgnored: try [sessionsStayInBudget()]
        case .fullDiskRefusesTransactions: try [fullDiskTakesDeletes()]
        }
    }

    @Test(arguments: Promise.allCases)
    func `the promise holds`(_ promise: Promise) throws {
        let results = try results(of: promise)
        #expect(!results.contains(false))
    }

    @Test func `only a principal that may write and export all keys gets the reserve`() throws {
        let cluster = try formed()
        try set(.bytesMax, 1, cluster)
        let steps = Transaction(conditions: [], then: [put("~"), QuotaReserve.request])
        let clients = try [
            cluster.principal("writer", may: .read, .write),
            cluster.principal("gateway", may: .read, .write, .export),
        ]
        let results = clients.map {
            cluster.call($0.write(.transaction(steps)), as: $0, tablet: tablets[1])
        }
        #expect(results[0].lastRefusal?.reason == .quotaExceeded && results[1].isAnswered)
    }

    @Test func `a principal beyond its share of the sessions may still reuse a client`() throws {
        let cluster = try formed { $0.sessions.sessionsMax = 200 }
        let modest = try cluster.principal("modest", may: .write)
        let writes = flood(cluster, 100) { write(put("!a"), of: $0, at: cluster.wallTime) }
        cluster.run(for: .milliseconds(1_200))
        try #require(isDone(cluster.put("!", as: modest)))
        cluster.run(for: .seconds(1))
        try #require(writes.takeTally().refused.last?.refusal.message.contains("share") == true)
        let answer = try #require(cluster.ask(1, cluster.client.write(put("!"))))
        #expect(isDone(.answer(answer)), "\(answer)")
    }

    @Test func `waiting watches use neither the window nor the rate`() throws {
        let cluster = try formed()
        try set(.rateMax, 20, cluster)
        let version = try #require(cluster.put("!", "w"))
        let watches = flood(cluster, 200) { _ in .watch(.init(from: "!", to: "#", after: version)) }
        cluster.run(for: .milliseconds(502))
        #expect(cluster.host(1).node?.reading(now: cluster.now).metrics.admissionRunning == 0)
        try #require(cluster.put("!", "x") != nil)
        cluster.run(for: .milliseconds(20))
        #expect(watches.takeTally().served.count >= 95)
    }

    #if PLANTED_FAULTS
        @Test func `these scenarios find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                let missed = try Promise.allCases.filter { promise in
                    unsafe plantedFault = PlantedFault.allCases.first {
                        "\($0)" == promise.rawValue
                    }
                    return try PrincipalShareTests().results(of: promise).contains(true)
                }
                precondition(missed.isEmpty, "not found: \(missed)")
            }
        }
    #endif
}
