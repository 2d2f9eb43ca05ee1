import TenonCore
import TenonReplica
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode

@Suite struct MissingVoterTests {
    /// A snapshot describes only the last split, and the directory repeats only the orders for the
    /// first tablets of a keyspace. So only the leader of the first new tablet can help.
    @Test func `a node that has missed two splits gets both new tablets`() throws {
        func check(_ holds: Bool, _ promise: String) throws {
            if !holds { throw BrokenPromise(promise: promise) }
        }
        var options = ClusterOptions(seed: 7)
        options.retainedLogBytes = 0
        options.store.memtableBytesMax = 4 << 10
        let cluster = SimulatedCluster(options)
        try check(cluster.form(), "the cluster forms")
        let away = try #require(cluster.leader()) % 3 + 1
        cluster.crash(away)
        for (key, new) in [(Bytes("t"), TabletID(3)), (Bytes("m"), TabletID(4))] {
            try check(cluster.direct(.splitTablet(TabletID(2), at: key)) == nil, "an order")
            let isDone = cluster.run(within: .seconds(30), every: .milliseconds(10)) {
                cluster.leader(of: new) != nil
                    && cluster.hosts.allSatisfy { $0.node?.probeSplits.isEmpty ?? true }
            }
            try check(isDone, "the split ends")
        }
        let value = Bytes(String(repeating: "v", count: 200))
        for number in 0..<200 {
            try check(cluster.put(Bytes("a\(number)"), value) != nil, "a write succeeds")
        }
        cluster.start(away)
        let hasBoth = cluster.run(within: .seconds(20), every: .milliseconds(10)) {
            [TabletID(3), TabletID(4)].allSatisfy {
                cluster.host(away).node?.tablets.peek($0)?.status.knowsLeader == true
            }
        }
        try check(hasBoth, "each voter gets its replica")
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.missingVoterNotTold, breaking: "each voter gets its replica") {
                    try MissingVoterTests()
                        .`a node that has missed two splits gets both new tablets`()
                }
            }
        }
    #endif
}
