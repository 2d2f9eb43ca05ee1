import TenonClient
import TenonCore

/// The load of the drill `hot-range`: puts and gets of keys with one prefix.
///
/// Each worker has keys of its own all over the range, and writes rising numbers. So a worker knows
/// the lowest number that each get may return.
struct HotRangeLoad: Sendable {
    /// The results of one worker, or of all workers.
    struct Tally: Sendable {
        var acknowledged = 0
        var errors = 0
        /// Gets during the load that missed an acknowledged write.
        var stale = 0
        /// Keys that lack their last acknowledged write after the load.
        var lost = 0
        /// The longest put in each second of each worker.
        var longestPuts: [Range<Instant>] = []
    }

    private static let workers = 40
    private static let keysPerWorker = 50
    /// The time between two puts of a worker. With the gets, the load has 2,000 requests/s.
    private static let interval = Duration.milliseconds(40)

    let keyspace: Keyspace
    let seed: UInt64

    /// Runs the load until `end`, and then reads all keys.
    func run(until end: ContinuousClock.Instant) async throws -> Tally {
        try await withThrowingTaskGroup(of: Tally.self) { group in
            for worker in 0..<HotRangeLoad.workers {
                group.addTask { try await work(as: worker, until: end) }
            }
            var sum = Tally()
            for try await tally in group {
                sum.acknowledged += tally.acknowledged
                sum.errors += tally.errors
                sum.stale += tally.stale
                sum.lost += tally.lost
                sum.longestPuts += tally.longestPuts
            }
            return sum
        }
    }

    private func work(as worker: Int, until end: ContinuousClock.Instant) async throws -> Tally {
        var random = SeededGenerator(seed: seed &+ UInt64(worker))
        let keys = (0..<HotRangeLoad.keysPerWorker).map { "hot/\(100 + $0)/\(worker)" }
        var written = keys.map { _ in 0 }
        var (tally, number) = (Tally(), 0)
        var longest: [UInt64: Range<Instant>] = [:]
        while case let turn = ContinuousClock.now, turn < end {
            let (put, get) = (
                Int(random.below(UInt64(keys.count))), Int(random.below(UInt64(keys.count)))
            )
            number += 1
            do {
                let start = DrillClock.now
                try await keyspace.put(keys[put], "\(number)")
                let (wait, second) = (start..<DrillClock.now, start.nanoseconds / 1_000_000_000)
                if wait.length > longest[second]?.length ?? .zero { longest[second] = wait }
                (written[put], tally.acknowledged) = (number, tally.acknowledged + 1)
                if try await read(keys[get]) < written[get] { tally.stale += 1 }
            } catch {
                tally.errors += 1
            }
            try await Task.sleep(until: turn + HotRangeLoad.interval)
        }
        for (key, number) in zip(keys, written) where try await read(key) < number {
            tally.lost += 1
        }
        tally.longestPuts = Array(longest.values)
        return tally
    }

    private func read(_ key: String) async throws -> Int {
        try await keyspace.get(key)?.text.flatMap { Int($0) } ?? 0
    }
}
