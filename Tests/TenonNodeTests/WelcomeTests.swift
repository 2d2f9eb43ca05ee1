import TenonCore
import TenonNode
import TenonNodeSettings
import TenonSimulator
import TenonStore
import TenonWire
import Testing

/// What a node tells a client that connects.
@Suite struct WelcomeTests {
    /// A cluster whose last flush lies twelve minutes back: longer than writes may be retried.
    private func flushedLongAgo(seed: UInt64) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.store.memtableBytesMax = 32 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let value = Bytes([UInt8](repeating: 1, count: 2_000))
        for number in 0..<40 { #expect(cluster.put(Bytes("k\(number)"), value) != nil) }
        for minute in 0..<12 {
            cluster.run(for: .seconds(60))
            #expect(cluster.put("a", Bytes("\(minute)")) != nil)
        }
        return cluster
    }

    @Test func `a first write by the time that a restarted node tells runs`() throws {
        let cluster = flushedLongAgo(seed: 1)
        let node = try #require(cluster.leader()) % 3 + 1
        cluster.crash(node)
        cluster.run(for: .milliseconds(100))
        cluster.start(node)
        // A client comes back as soon as the port is open, before the node has heard other clocks.
        let client = RequestPipeline(cluster, to: node)
        client.read()
        #expect(cluster.run(within: .seconds(1)) { !client.welcomes.isEmpty })
        #expect(client.welcomes.first?.clusterTime == .zero)

        #expect(cluster.run(within: .seconds(2)) { client.welcomes.count == 2 })
        let told = try #require(client.welcomes.last).clusterTime
        #expect(told >= Timestamp(cluster.wallTime).earlier(by: .seconds(1)))
        let session = Session(
            client: ClientID(high: 1, low: 2), sequence: SequenceNumber(1), firstIssue: told,
            lowWaterMark: SequenceNumber(1))
        let command = Command(
            operation: .put(key: "a", value: "new", condition: .none), session: session)
        let result = cluster.call(.write(command: Bytes(command.encoded())))
        guard case .answer(.outcome(.written, _)) = result else {
            Issue.record("\(result)")
            return
        }
    }

    @Test func `a welcome names the newest protocol that both ends speak`() {
        let cluster = SimulatedCluster(ClusterOptions(seed: 3))
        for host in cluster.hosts {
            host.adjust = { $0.clientProtocols = ProtocolRange(oldest: 2, newest: 5) }
        }
        #expect(cluster.form())
        for (newest, agreed) in [(UInt16(3), UInt16(3)), (9, 5)] {
            let client = RequestPipeline(
                cluster, to: 1, versions: ProtocolRange(oldest: 1, newest: newest))
            client.read()
            #expect(cluster.run(within: .seconds(1)) { !client.welcomes.isEmpty })
            #expect(client.welcomes.first?.version == agreed)
        }
    }

    @Test func `a node that knows the time tells it once`() {
        let cluster = SimulatedCluster(ClusterOptions(seed: 2))
        #expect(cluster.form())
        cluster.run(for: .seconds(2))
        let client = RequestPipeline(cluster, to: 1)
        client.read()
        cluster.run(for: .seconds(3))
        #expect(client.welcomes.count == 1)
        #expect(client.welcomes.first?.clusterTime != .zero)
    }
}
