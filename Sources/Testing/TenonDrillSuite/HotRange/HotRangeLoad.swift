import TenonChecker
import TenonClient
import TenonCore

/// The load of the drill `hot-range`: puts and gets of keys with one prefix.
///
/// Each worker has keys of its own all over the range, so it knows the oldest value that each
/// get may return.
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
        let tallies = try await Workers.collect(from: Self.workers) {
            [try await work(as: $0, until: end)]
        }
        return tallies.reduce(into: Tally()) { sum, tally in
            sum.acknowledged += tally.acknowledged
            sum.errors += tally.errors
            sum.stale += tally.stale
            sum.lost += tally.lost
            sum.longestPuts += tally.longestPuts
        }
    }

    private func work(as worker: Int, until end: ContinuousClock.Instant) async throws -> Tally {
        var random = SeededGenerator(seed: seed &+ UInt64(worker))
        let keys = (0..<HotRangeLoad.keysPerWorker).map { "hot/\(100 + $0)/\(worker)" }
        let count = UInt64(keys.count)
        var written: [String: StoredValue] = [:]
        func isLost(_ key: String) async throws -> Bool {
            let found = try await keyspace.get(key)
            return written[key].map {
                DrillMeasures.isLost($0.version, value: $0.bytes, found: found)
            } ?? false
        }
        var (tally, number) = (Tally(), 0)
        var longest: [UInt64: Range<Instant>] = [:]
        while case let turn = ContinuousClock.now, turn < end {
            let (put, get) = (keys[Int(random.below(count))], keys[Int(random.below(count))])
            number += 1
            do {
                let start = DrillClock.now
                let version = try await keyspace.put(put, "\(number)")
                let (wait, second) = (start..<DrillClock.now, start.nanoseconds / 1_000_000_000)
                if wait.length > longest[second]?.length ?? .zero { longest[second] = wait }
                written[put] = StoredValue(bytes: Bytes("\(number)"), version: version)
                tally.acknowledged += 1
                if try await isLost(get) { tally.stale += 1 }
            } catch {
                tally.errors += 1
            }
            try await Task.sleep(until: turn + HotRangeLoad.interval)
        }
        for key in keys where try await isLost(key) { tally.lost += 1 }
        tally.longestPuts = Array(longest.values)
        return tally
    }
}
