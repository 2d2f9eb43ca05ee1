import TenonCore
import TenonDirectory
import TenonNode
import TenonNodeSettings
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

/// Splits and moves by load, in clusters of whole nodes under virtual time.
@Suite(.needs(.optimisedEngine)) struct HotRangeTests {
    private func formed(
        nodes: Int = 3, seed: UInt64 = 1, splitsByLoad: Bool = true
    ) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = nodes
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts {
            host.adjust = { $0.balanceAboveRate = 50 }
        }
        #expect(cluster.form())
        cluster.run(for: .seconds(1))
        guard splitsByLoad else { return cluster }
        let refusal = cluster.direct(.alterKeyspace(name: "default", .init(loadSplits: .on)))
        #expect(refusal == nil)
        return cluster
    }

    /// Returns the requests per second of each node from second 25 to second 30 of a hot range.
    private func spreadRates(nodes: Int) -> [Int] {
        // No queue may reach 200 ms, or its clients take the node for silent and ask again.
        let clients = BusyClients(2 * nodes, on: formed(nodes: nodes), capacity: 200)
        clients.run(seconds: 15)
        clients.add(2 * nodes)
        clients.run(seconds: 10)
        let rates = clients.run(seconds: 5)
        #expect(clients.failures == 0)
        #expect((rates.max() ?? 0) * 2 <= (rates.min() ?? 0) * 3, "\(rates)")
        print("\(nodes) nodes, \(clients.tablets.count) tablets: \(rates) requests/s")
        return rates
    }

    @Test func `a hot range spreads within 30 s, and nine nodes serve far more than three`() {
        let (three, nine) = (spreadRates(nodes: 3).reduce(0, +), spreadRates(nodes: 9).reduce(0, +))
        #expect(nine * 2 >= three * 5)
    }

    @Test func `a keyspace that is never split stays whole until the operator allows splits`() {
        let cluster = formed()
        #expect(cluster.direct(.alterKeyspace(name: "default", .init(splitAboveBytes: 0))) == nil)
        let clients = BusyClients(2, on: cluster, capacity: 80)
        clients.run(seconds: 10)
        #expect(clients.tablets.count == 1)
        var allowing = KeyspaceSettings(loadSplits: .on)
        let refusal = cluster.direct(.alterKeyspace(name: "default", allowing))
        #expect(refusal?.contains("is never split") == true)
        allowing.splitAboveBytes = 1 << 30
        #expect(cluster.direct(.alterKeyspace(name: "default", allowing)) == nil)
        clients.run(seconds: 5)
        #expect(clients.tablets.count > 1)
    }

    /// The followers have slower disks, so the first request for a pre-vote finds no replica.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `writers wait for no timer during a split`(seed: UInt64) {
        let cluster = formed(nodes: seed > 2 ? 9 : 3, seed: seed, splitsByLoad: false)
        for node in 1...cluster.hosts.count where node != cluster.leader() {
            cluster.host(node).logSlowness = .milliseconds(3)
        }
        let clients = BusyClients(3, on: cluster, capacity: 1_000, putPercent: 100)
        #expect(cluster.direct(.splitTablet(InitialDirectory.firstTablet, at: "hot/5")) == nil)
        clients.run(seconds: 1)
        let wait = clients.longestWait.wholeMilliseconds
        #expect(clients.tablets.count == 2 && clients.failures == 0)
        #expect(wait < 100)
    }
}
