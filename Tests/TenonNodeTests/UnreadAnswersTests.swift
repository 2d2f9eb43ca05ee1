import TenonCore
import TenonLog
import TenonSimulator
import TenonStore
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonRequestGate

/// Clients that send requests and do not read the answers: they take a bounded amount of memory.
@Suite struct UnreadAnswersTests {
    /// Bytes of each value that is read.
    private static let valueBytes = 16 << 10
    /// Bytes of unread answers that a connection may have in these tests.
    private static let connectionMax = 128 << 10
    private static let value = Bytes([UInt8](repeating: 7, count: valueBytes))

    /// A cluster that serves, whose nodes have small bounds, with a value under `big`.
    private func serving(
        seed: UInt64, flushed isFlushed: Bool = false,
        _ adjust: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) throws -> (SimulatedCluster, leader: Int) {
        var options = ClusterOptions(seed: seed)
        options.log.segmentBytes = 1 << 20
        options.log.batchBytesMax = 256 << 10
        if isFlushed {
            options.store.memtableBytesMax = 32 << 10
            options.blockCacheBytes = 4 << 10
        }
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts {
            host.adjust = {
                $0.answerBytesPerConnectionMax = Self.connectionMax
                adjust(&$0)
            }
        }
        #expect(cluster.form())
        #expect(cluster.put("big", Self.value) != nil)
        if isFlushed {
            for number in 0..<8 { #expect(cluster.put(Bytes("other\(number)"), Self.value) != nil) }
        }
        return (cluster, try #require(cluster.leader()))
    }

    /// A put with a session of its own, as clients that do not wait send it.
    private func put(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, client: UInt64,
        _ cluster: SimulatedCluster
    ) -> RequestBody {
        let session = Session(
            client: ClientID(high: 9, low: client), sequence: SequenceNumber(1),
            firstIssue: Timestamp(cluster.wallTime), lowWaterMark: SequenceNumber(1))
        let operation = Operation.put(key: key, value: value, condition: condition)
        return .write(command: Bytes(Command(operation: operation, session: session).encoded()))
    }

    @Test(arguments: [false, true])
    func `reads wait while their client does not read, and all are answered when it does`(
        fromDisk: Bool
    ) throws {
        let (cluster, leader) = try serving(seed: 1, flushed: fromDisk)
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send(Array(repeating: .get(key: "big", at: nil), count: 100))
        cluster.run(for: .seconds(2))
        #expect(pipeline.unreadBytes >= Self.connectionMax)
        #expect(pipeline.unreadBytes < Self.connectionMax + 2 * Self.valueBytes)
        // Nobody else waits.
        #expect(cluster.text(of: "small") == nil)
        #expect(cluster.put("small", "1") != nil)

        pipeline.read()
        #expect(cluster.run(within: .seconds(2)) { pipeline.answers.count == 100 })
        for answer in pipeline.answers.values {
            guard case .value(let found, _) = answer else {
                Issue.record("\(answer)")
                return
            }
            #expect(found?.bytes == Self.value)
        }
        #expect(cluster.host(leader).node?.status(now: cluster.now).counters.answerBytes == 0)
    }

    @Test func `a read that waits for its client ends with its deadline`() throws {
        let (cluster, leader) = try serving(seed: 2)
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send(
            Array(repeating: .get(key: "big", at: nil), count: 20), within: .seconds(1))
        cluster.run(for: .seconds(2))
        pipeline.read()
        #expect(cluster.run(within: .seconds(2)) { pipeline.answers.count == 20 })
        let late = pipeline.answers.values.filter {
            guard case .refusal(let refusal) = $0 else { return false }
            return refusal.reason == .deadlinePassed
        }
        #expect(late.count == 12 || late.count == 11, "\(late.count)")
    }

    @Test func `clients that never read leave memory to the others`() throws {
        let totalMax = 1 << 20
        let (cluster, leader) = try serving(seed: 3) { $0.answerBytesMax = totalMax }
        let pipelines = (0..<100).map { _ in RequestPipeline(cluster, to: leader) }
        for pipeline in pipelines {
            pipeline.send(Array(repeating: .get(key: "big", at: nil), count: 50))
        }
        cluster.run(for: .seconds(1))
        let unread = pipelines.reduce(0) { $0 + $1.unreadBytes }
        #expect(unread >= totalMax)
        #expect(unread < totalMax + 2 * Self.valueBytes)
        // The node closes those that have read nothing for five seconds, and goes on.
        #expect(cluster.get("big", within: .seconds(10)).isAnswered)
        #expect(pipelines.contains { $0.isClosed })
    }

    @Test func `a client that never reads is disconnected after 30 seconds`() throws {
        let (cluster, leader) = try serving(seed: 7)
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send([.get(key: "big", at: nil)])
        #expect(!cluster.run(within: .seconds(29)) { pipeline.isClosed })
        #expect(cluster.run(within: .seconds(3)) { pipeline.isClosed })
    }

    @Test func `a client that takes a few bytes a second makes no progress`() {
        let start = Instant(nanoseconds: 1_000_000_000)
        let client = ClientConnection(
            ClientAccount(
                id: ConnectionID(1), as: .insecure,
                memory: ClientMemory(NodeConfiguration(name: "n1", members: [])),
                meter: RequestMeter(slowBound: .seconds(1))), now: start)
        _ = client.send(.goodbye) { $0.raw([UInt8](repeating: 7, count: 1 << 20)) }
        let bytes = client.takeOutput().count
        for second in 1...5 { client.unread(bytes - second * 100, now: start + .seconds(second)) }
        #expect(client.lastProgress == start)
        client.unread(bytes - (64 << 10), now: start + .seconds(6))
        #expect(client.lastProgress == start + .seconds(6))
    }

    @Test func `requests for the directory and the status are refused above the bound`() throws {
        let (cluster, leader) = try serving(seed: 4) { $0.answerBytesPerConnectionMax = 4 << 10 }
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send(Array(repeating: .describe, count: 200))
        pipeline.send(Array(repeating: .status, count: 200))
        cluster.run(for: .seconds(1))
        pipeline.read()
        #expect(cluster.run(within: .seconds(1)) { pipeline.answers.count == 400 })
        #expect(pipeline.answers.values.count { $0.isOverloaded } > 300)
    }

    @Test func `a connection may have a bounded amount of writes under way`() throws {
        let (cluster, leader) = try serving(seed: 5) {
            $0.requestBytesPerConnectionMax = 4 * Self.valueBytes
        }
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send(
            (0..<20).map { put(Bytes("k\($0)"), Self.value, client: UInt64($0), cluster) })
        pipeline.read()
        #expect(cluster.run(within: .seconds(1)) { pipeline.answers.count == 20 })
        #expect(pipeline.answers.values.count { $0.isOverloaded } == 17)
        // What is larger than the bound goes through alone.
        pipeline.send([put("k", Bytes([UInt8](repeating: 1, count: 100_000)), client: 99, cluster)])
        #expect(cluster.run(within: .seconds(1)) { pipeline.answers.count == 21 })
        #expect(pipeline.answers[20]?.isOverloaded == false)
    }

    @Test func `the bound of all requests holds for a large first request, not for a small one`() {
        var configuration = NodeConfiguration(name: "n1", members: [])
        configuration.requestBytesMax = 1 << 20
        let memory = ClientMemory(configuration)
        #expect(memory.admitsRequest(of: 1 << 20, beside: 0))
        memory.add(requests: 1, bytes: 1 << 20, answerBytes: 0)
        #expect(!memory.admitsRequest(of: 1 << 19, beside: 0))
        #expect(memory.admitsRequest(of: 100, beside: 0))
    }

    @Test func `an outcome that does not fit is told when the write is repeated`() throws {
        let (cluster, leader) = try serving(seed: 6)
        let writes = (0..<50).map {
            put("big", "new", if: .absent, client: UInt64($0), cluster)
        }
        let pipeline = RequestPipeline(cluster, to: leader)
        pipeline.send(writes)
        cluster.run(for: .seconds(1))
        #expect(pipeline.unreadBytes < Self.connectionMax + 4 * Self.valueBytes)
        pipeline.read()
        #expect(cluster.run(within: .seconds(1)) { pipeline.answers.count == 50 })
        let withheld = pipeline.answers.filter { $0.value.isOverloaded }.keys.sorted()
        #expect(withheld.count > 30)
        let place = try #require(withheld.first)
        guard case .refusal(let refusal) = pipeline.answers[place] else { return }
        #expect(refusal.isOutcomeUnknown)
        let answer = cluster.ask(leader, writes[place])
        guard case .outcome(.conditionFailed(let current), _) = answer else {
            Issue.record("\(String(describing: answer))")
            return
        }
        #expect(current?.bytes == Self.value)
    }
}

extension Answer {
    fileprivate var isOverloaded: Bool {
        guard case .refusal(let refusal) = self else { return false }
        return refusal.reason == .overloaded
    }
}
