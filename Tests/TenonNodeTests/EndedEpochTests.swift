import TenonCore
import TenonDispatch
import TenonWire
import Testing

@testable import TenonSimulator

/// The nodes that a recovery has given up return behind a dead line, and serve again (Rule C14).
struct EndedEpochTests {
    /// Returns the number of new clients, of six, whose acknowledged write the survivor has.
    private static func keptWrites() throws -> Int {
        let cluster = SimulatedCluster(ClusterOptions(seed: 3))
        try #require(cluster.form() && cluster.put("a", "1") != nil)
        cluster.run(for: .seconds(1))
        _ = try cluster.recover(from: 3)
        cluster.isolate(3, fromClients: false)
        for node in 1...3 { try #require(cluster.start(node)) }
        cluster.run(for: .seconds(5))
        try #require(cluster.host(1).isRunning && cluster.host(2).isRunning)
        let keys = (0..<6).map { Bytes("k\($0)") }
        for (seed, key) in keys.enumerated() {
            let put = Call.Work.write(.put(key: key, value: "v", condition: .none))
            try #require(call(put, key, in: cluster, seed: UInt64(seed)) != nil)
        }
        for node in 1...2 { cluster.crash(node) }
        return keys.count { key in
            let answer = call(.ask(.get(key: key, at: nil)), key, in: cluster, seed: 9)
            return if case .value(.some, _)? = answer { true } else { false }
        }
    }

    /// Returns the answer to the only call of a new client; nil after a failure.
    private static func call(
        _ work: Call.Work, _ key: Bytes, in cluster: SimulatedCluster, seed: UInt64
    ) -> Answer? {
        let client = SimulatedClientLoop(
            cluster, isEager: false, hasBalancer: false, asksAllEndpoints: true, seed: seed)
        var end: CallEnd?
        let deadline = cluster.now + .seconds(3)
        client.submit(Call(work: work, route: .key(keyspace: "default", key), deadline: deadline)) {
            end = $0
        }
        _ = withExtendedLifetime(client) { cluster.run(within: .seconds(4)) { end != nil } }
        return if case .success(let answer)? = end { answer } else { nil }
    }

    @Test func `the recovered cluster has the write of each new client`() throws {
        #expect(try Self.keptWrites() == 6)
    }
}
