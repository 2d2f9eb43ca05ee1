import TenonChecker
import TenonClient
import TenonCore

/// A client of an ``AgingBench``. It writes one load, and checks each of its reads.
struct AgingWorker: Sendable {
    /// The number of live records that a read returns.
    private static let recordsPerRead = 10
    private static let writesPerRead = 10
    private static let recordsPerWriteMax = 100
    /// The size of a transaction's new records, unless a single record is larger.
    private static let writeBytesMax = 64 << 10
    /// The time after the rest within which the last sessions must have expired.
    private static let expiryPatience = Duration.seconds(60)

    let load: AgingLoad
    /// The number of written records.
    private(set) var written = 0
    /// The latencies of the reads between the writes, or of the reads of ``measure(reads:)``.
    private(set) var latencies: [Duration] = []
    /// The first wrong answer; nil if there is none.
    private(set) var violation: String?
    private let keyspace: Keyspace
    private var writes = 0

    init(_ load: AgingLoad, _ keyspace: Keyspace) {
        self.load = load
        self.keyspace = keyspace
    }

    /// Replaces each live record once, and reads between the writes.
    mutating func writeRound() async throws {
        let fitting = max(1, AgingWorker.writeBytesMax / load.recordBytes)
        let end = written + load.liveCount
        while written < end {
            let records = (written..<end).prefix(min(fitting, AgingWorker.recordsPerWriteMax))
            try await keyspace.transaction(if: [], then: load.steps(writing: records))
            written = records.upperBound
            if writes % AgingWorker.writesPerRead == 0 { latencies.append(try await readFront()) }
            writes += 1
        }
    }

    /// Only reads until `end`, like a consumer that waits for work.
    mutating func rest(until end: ContinuousClock.Instant, pause: Duration) async throws {
        while .now < end {
            _ = try await readFront()
            try await Task.sleep(until: min(end, .now + pause))
        }
    }

    /// Replaces the ``latencies`` by those of new reads.
    mutating func measure(reads: Int) async throws {
        latencies = []
        for _ in 0..<reads { latencies.append(try await readFront()) }
    }

    /// Checks that exactly the live records exist, as soon as all ended sessions have expired.
    mutating func compareAll() async throws {
        let end = ContinuousClock.now + AgingWorker.expiryPatience
        var found = try await records(in: load.keys)
        while load.kind == .sessions, found.count > load.liveCount, .now < end {
            try await Task.sleep(for: .milliseconds(AgingLoad.lifetime.wholeMilliseconds))
            found = try await records(in: load.keys)
        }
        violation = violation ?? load.violation(in: found, expected: load.live(after: written))
    }

    /// Reads and checks the first records, and returns the time that this took.
    private mutating func readFront() async throws -> Duration {
        let front = load.front(AgingWorker.recordsPerRead, after: written)
        let start = ContinuousClock.now
        let found = try await records(in: front.keys)
        let latency = ContinuousClock.now - start
        violation = violation ?? load.violation(in: found, expected: front.records) { $0 < written }
        return latency
    }

    /// Scans `keys` to their end. A scan that stops earlier would hold garbage back (Rule S4).
    private func records(in keys: KeyInterval) async throws -> [Int?] {
        var records: [Int?] = []
        for try await item in keyspace.scan(ScanRange(from: keys.lower, to: keys.upper)) {
            records.append(load.record(key: item.key, value: item.value.bytes))
        }
        return records
    }
}
