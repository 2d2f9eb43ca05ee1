import TenonCore
import TenonDirectory
import TenonLog
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// A node gets no leaderships while it works off the backlog of its absence (Rule R9).
@Suite(.needs(.optimisedEngine)) struct ReturningNodeTests {
    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    /// Only the first tablet is behind, so each other tablet could hand over to the node.
    @Test(arguments: [true, false])
    func `a returning node leads only after it has caught up`(restarts: Bool) throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 5
        options.writeMemoryBytesMax = 512 << 10
        (options.log.segmentBytes, options.log.batchBytesMax) = (2 << 20, 256 << 10)
        (options.store.memtableBytesMax, options.isLogReserved) = (64 << 20, true)
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.awaitLeaders())
        func ledCount() -> Int { (1...6).count { cluster.leader(of: TabletID($0)) == 3 } }
        // The return of the first start is over after this time.
        cluster.run(for: .seconds(restarts ? 2 : 12))
        if restarts { cluster.crash(3) } else { cluster.isolate(3) }
        cluster.run(for: .seconds(5))
        let value = Bytes([UInt8](repeating: 7, count: 16 << 10))
        for number in 0..<80 { try #require(cluster.put(Bytes([1, UInt8(number)]), value) != nil) }

        if restarts { cluster.start(3) } else { cluster.heal() }
        cluster.holdWritingJobs(of: 3)
        // The writes go on, so that the node soon lacks the memory for them.
        for number in 0..<50 {
            try #require(cluster.put(Bytes([2, UInt8(number)]), value) != nil)
            cluster.run(for: .milliseconds(300))
            try check(ledCount() == 0, "the node leads nothing")
        }
        cluster.releaseWritingJobs(of: 3)
        let leads = cluster.run(within: .seconds(8), every: .milliseconds(100)) { ledCount() > 0 }
        try check(leads, "the node leads again")
    }

    @Test func `a return ends without a backlog, or after ten minutes`() {
        func end(backlog: (Int) -> Bool) -> Int? {
            var nodeReturn = NodeReturn()
            return (0..<2_000).first { half in
                let now = Instant.zero + .milliseconds(500 * half)
                nodeReturn.noteContact(hasBacklog: backlog(half / 2), now: now)
                return !nodeReturn.isUnderWay(now: now)
            }.map { $0 / 2 }
        }
        #expect(end { _ in false } == 10)
        #expect(end { $0 < 30 || $0 > 40 } == 39)
        #expect(end { _ in true } == 600)
    }

    #if PLANTED_FAULTS
        private func findFault() {
            for restarts in [true, false] {
                BrokenPromise.find(.returningNodeLeads, breaking: "the node leads nothing") {
                    try `a returning node leads only after it has caught up`(restarts: restarts)
                }
            }
        }

        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) { ReturningNodeTests().findFault() }
        }
    #endif
}
