import TenonCore
import TenonNode
import TenonNodeLoop
import TenonTestTraits
import Testing

@testable import TenonSimulator

/// Nodes with workers, and with several threads in each lane.
@Suite(.needs(.optimisedEngine)) struct ThreadTests {
    @Test(arguments: ["transactions", "splits"])
    func `the order of the workers does not change a run`(name: String) throws {
        let setting = Setting([.threads: 3, .tablets: 4, .spanSeconds: 2, .operations: 800])
        var scenario = try #require(ScenarioCatalogue.scenario(named: name)).with(setting)
        let first = Simulation.run(seed: 5, scenario)
        scenario.workerSeed = 1
        let second = Simulation.run(seed: 5, scenario)
        #expect(first.failure == nil, "\(first.replay.text)")
        let sharedTurns = first.marks.first { $0.mark == .tabletsRanSideBySide }?.count ?? 0
        #expect(sharedTurns > 20)
        #expect(first.trace == second.trace)
        let isHistoryEqual = first.history == second.history
        #expect(isHistoryEqual)
    }

    @Test func `each seed of the workers has its own order`() {
        let orders = [0, 1].map { (seed: UInt64) in
            let order = Locked([Int]())
            ShuffledWorkers(seed: seed, disk: SimulatedDisk(seed: 1)).run(count: 8) { place in
                order.withLock { $0.append(place) }
            }
            return order.withLock { $0 }
        }
        #expect(orders[0] != orders[1])
        #expect(orders.map { $0.sorted() } == [Array(0..<8), Array(0..<8)])
    }

    @Test func `a replay file keeps the threads of its run`() throws {
        let file = try #require(ScenarioCatalogue.run(seed: 1)).withAllThreads
        #expect(try ReplayFile(file.text).setting[.threads] == 2)
    }

    @Test func `a job must not change a folder after a later job of its lane`() {
        var check = JobOrderCheck()
        func passes(_ id: UInt64, _ lane: BackgroundJob.Lane, _ path: String) -> Bool {
            let job = BackgroundJob(id: JobID(id), lane: lane, keys: []) { .done }
            return check.note(job, changed: ["/node/cell-0/tablets/" + path]) == nil
        }
        #expect(passes(4, .bulk, "2-1"))
        #expect(passes(3, .bulk, "3-1/MANIFEST"))
        #expect(passes(2, .urgent, "2-1/MANIFEST"))
        #expect(!passes(1, .bulk, "2-1/MANIFEST"))
    }
}
