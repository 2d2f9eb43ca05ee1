import Dispatch
import TenonCore
import TenonNode
import TenonNodeLoop
import TenonNodeSettings
import Testing

@testable import TenonServer

/// The real threads. A time limit only ends a test that would hang.
@Suite struct NodeThreadTests {
    @Test func `each task has run once when the workers return`() throws {
        let workers = try #require(WorkerThreads(count: 5))
        for count in 0..<40 {
            let done = Locked([Int]())
            workers.run(count: count) { place in done.withLock { $0.append(place) } }
            #expect(done.withLock { $0.sorted() } == Array(0..<count))
        }
    }

    @Test func `all workers run at the same time`() throws {
        let workers = try #require(WorkerThreads(count: 7))
        let (meeting, met) = (DispatchGroup(), Locked(0))
        for _ in 0..<7 { meeting.enter() }
        workers.run(count: 7) { _ in
            meeting.leave()
            if meeting.wait(timeout: .now() + 60) == .success { met.withLock { $0 += 1 } }
        }
        #expect(met.withLock { $0 } == 7)
    }

    @Test func `a halted node waits for the job that writes its identity`() {
        let threads = JobThreads(LaneWidths(urgent: 2))
        threads.start()
        defer { threads.stop() }
        let gate = DispatchSemaphore(value: 0)
        let job = BackgroundJob(id: JobID(1), lane: .urgent, keys: [.node]) {
            gate.wait()
            return .done
        }
        threads.perform(job) { _ in }
        #expect(!threads.awaitNodeFiles(seconds: 1))
        gate.signal()
        #expect(threads.awaitNodeFiles(seconds: 600))
    }

    @Test func `a slow job delays only the jobs of its tablet`() {
        let threads = JobThreads(LaneWidths(bulk: 2))
        threads.start()
        defer { threads.stop() }
        let (gate, all, order) = (DispatchSemaphore(value: 0), DispatchGroup(), Locked([UInt64]()))
        for number in UInt64(1)...3 {
            let key = JobKey.tablet(TabletID(number == 3 ? 3 : 2))
            let job = BackgroundJob(id: JobID(number), lane: .bulk, keys: [key]) {
                if number == 1 { _ = gate.wait(timeout: .now() + 60) }
                return .done
            }
            all.enter()
            threads.perform(job) { _ in
                order.withLock { $0.append(number) }
                if number == 3 { gate.signal() }
                all.leave()
            }
        }
        all.wait()
        #expect(order.withLock { $0 } == [3, 1, 2])
    }
}
