import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNodeLoop
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

@Suite struct JobLaneTests {
    @Test(arguments: 1...4)
    func `the oldest job that shares no key with an earlier job begins`(width: Int) throws {
        var draws = SeededGenerator(seed: UInt64(width))
        let keys: [JobKey] = [.node, .tablet(TabletID(2)), .tablet(TabletID(3))]
        var lane = JobLane(width: width)
        var (waiting, running) = ([BackgroundJob](), [BackgroundJob]())
        for number in UInt64(1)...500 {
            if running.isEmpty || waiting.count < 10 && draws.below(2) == 0 {
                let drawn = keys.filter { _ in draws.below(3) == 0 }
                let job = BackgroundJob(id: JobID(number), lane: .bulk, keys: drawn) { .done }
                lane.add(job)
                waiting.append(job)
            } else {
                lane.finish(running.remove(at: Int(draws.below(UInt64(running.count)))))
            }
            let free = waiting.first { job in
                (running + waiting).allSatisfy {
                    $0.id >= job.id || Set($0.keys).isDisjoint(with: job.keys)
                }
            }
            let next = lane.takeNext()
            try #require(next?.id == (running.count < width ? free?.id : nil))
            waiting.removeAll { $0.id == next?.id }
            if let next { running.append(next) }
        }
    }

    @Test(arguments: UInt64(1)...4)
    func `the deletion of a new tablet's folder waits for the split that fills it`(seed: UInt64)
        throws
    {
        var options = ClusterOptions(seed: seed)
        options.threads = 4
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        #expect(cluster.put("x", "v") != nil)
        #expect(cluster.direct(.splitTablet(TabletID(2), at: "m")) == nil)
        let node = try #require(cluster.host(3).node)
        let tablet = try #require(node.tablets.peek(TabletID(2)))
        var folder = ""
        let isFilling = cluster.run(within: .seconds(20)) {
            if case .making(_, let path) = tablet.split.newReplica { folder = path }
            return !folder.isEmpty
        }
        try #require(isFilling)
        // The split's job is slow, and all later jobs are fast.
        cluster.host(3).diskStallsUntil = cluster.now + .milliseconds(100)
        cluster.run(for: .milliseconds(5))
        cluster.host(3).diskStallsUntil = .zero
        for other in 1...2 { cluster.crash(other) }
        node.host.replicas.remove(tablet.id, tablet.replica, provedBy: .last, now: cluster.now)
        cluster.run(for: .seconds(1))
        #expect(try !cluster.host(3).disk.exists(folder))
    }
}
