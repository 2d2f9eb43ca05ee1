import TenonCore
import Testing

@testable import TenonClient

/// The batches of a queue's consumer.
@Suite struct QueueScheduleTests {
    /// A consumer whose steps end only when a test says so.
    private struct Consumer {
        var schedule: QueueSchedule
        /// The sizes of all claims, and of all deletions.
        var claims: [Int] = []
        var deletions: [Int] = []
        var claiming: [QueuedMessage] = []
        var running: [Bytes] = []

        init(workers: Int, attempts: Int = 0, bytes: Int = 1) {
            schedule = QueueSchedule(workers: workers, attemptsMax: 10, seed: 1)
            _ = schedule.nextStep(now: .zero)
            let value = Bytes([UInt8](repeating: 0, count: bytes))
            let messages = (0..<64).map {
                QueuedMessage(
                    key: Bytes("\($0)"), value: value, stamp: $0.keyPart, attempts: attempts)
            }
            take(.read(messages))
        }

        mutating func take(_ event: QueueSchedule.Event) {
            schedule.take(event)
            while let step = schedule.nextStep(now: .zero) {
                switch step {
                case .claim(let messages, _):
                    claims.append(messages.count)
                    claiming = messages
                case .handle(let held): running.append(held.key)
                case .delete(let jobs): deletions.append(jobs.count)
                default: break
                }
            }
        }

        mutating func winClaim() {
            let held = exchange(&claiming, with: []).map {
                HeldMessage(message: $0, key: $0.key, startsBy: .distantFuture)
            }
            take(.claimed(held))
        }

        /// Ends the running jobs, and those that start meanwhile.
        mutating func finishJobs(after span: TimeSpan = .zero) {
            while let key = running.popLast() {
                take(.handled(key: key, deletions: [key], span: span))
            }
        }

        /// Lets claims, jobs and deletions end in turns.
        mutating func run(rounds: Int, jobsTaking span: TimeSpan = .zero) {
            for _ in 0..<rounds {
                winClaim()
                finishJobs(after: span)
                take(.deleted)
                take(.deleted)
            }
        }
    }

    @Test func `jobs that end during a deletion share the next one`() {
        var consumer = Consumer(workers: 8)
        consumer.winClaim()
        consumer.finishJobs()
        consumer.take(.deleted)
        #expect(consumer.claims.first == 8 && consumer.deletions == [1, 7])
    }

    @Test func `a failed deletion is repeated, and stops the claims meanwhile`() {
        var consumer = Consumer(workers: 1)
        for _ in 0..<2 {
            consumer.winClaim()
            consumer.finishJobs(after: .seconds(1))
        }
        #expect(consumer.claiming.isEmpty)
        consumer.take(.failed(.delete([["0"]])))
        #expect(consumer.deletions == [1, 2] && consumer.claiming.count == 1)
    }

    @Test func `only small first attempts of quick handlers are claimed ahead`() {
        var (quick, slow) = (Consumer(workers: 1), Consumer(workers: 1))
        var repeated = Consumer(workers: 1, attempts: 1)
        var large = Consumer(workers: 1, bytes: 100_000)
        quick.run(rounds: 5)
        slow.run(rounds: 5, jobsTaking: .milliseconds(11))
        repeated.run(rounds: 5)
        large.run(rounds: 5)
        #expect(quick.claims.contains { $0 > 1 })
        #expect([slow, repeated, large].allSatisfy { Set($0.claims) == [1] })
    }

    @Test func `a claim fits into a transaction`() {
        let consumer = Consumer(workers: 64, bytes: 1_500_000)
        #expect(consumer.claims == [2])
    }
}
