import TenonClient
import TenonCore

/// The settings of a benchmark.
struct BenchPlan: Sendable {
    let workload: BenchWorkload
    /// The name of the keyspace.
    let keyspace: String
    let clients: Int
    /// The number of client objects that the clients share.
    var clientThreads = 1
    let executor: BenchExecutor
    let keys: BenchKeys
    let seconds: Double
    /// The operations per second of all clients together. If nil, each client sends its next
    /// request as soon as it has an answer.
    let rate: Double?
    /// Whether some keys are used far more often than others.
    let isSkewed: Bool

    /// Draws the number of a key. If the keys are skewed, each power of two is an equally likely
    /// bound. The frequency of a key then falls with its number, about as in Zipf's law.
    func place(_ random: inout SeededGenerator) -> UInt64 {
        guard isSkewed else { return random.below(keys.count) }
        let bits = UInt64(UInt64.bitWidth - keys.count.leadingZeroBitCount)
        return random.below(min(keys.count, 2 << random.below(bits)))
    }
}

/// A client of a benchmark. It waits for each answer before it sends the next request.
struct BenchWorker {
    /// An acknowledged write.
    struct Written: Sendable {
        /// The number of the key.
        let place: UInt64
        let version: Version
    }

    /// The results of a client.
    struct Result: Sendable {
        /// The latency of each successful operation, in microseconds. At a fixed rate, the latency
        /// counts from the time at which the operation was due. So a delay behind a slow operation
        /// counts as well.
        var latencies: [UInt32] = []
        /// For each latency, the end of the operation in milliseconds after the start of the run.
        var ends: [UInt32] = []
        var errors = 0
        /// The last error, for a person.
        var problem: String?
        var written: [Written] = []
        /// The number of wrong or missing values that the client has read.
        var mismatches = 0
    }

    private static let scanLimit = 100
    private static let pauseAfterError = Duration.milliseconds(10)

    private let plan: BenchPlan
    private let keyspace: Keyspace
    private let number: Int
    private var random: SeededGenerator
    private var result = Result()
    private var start = ContinuousClock.now
    /// The number of the last write. Each client has its own range, so the numbers are unique
    /// within a run.
    private var sequence: UInt64

    init(_ plan: BenchPlan, _ keyspace: Keyspace, number: Int, seed: UInt64) {
        self.plan = plan
        self.keyspace = keyspace
        self.number = number
        random = SeededGenerator(seed: seed)
        sequence = UInt64(number + 1) << 40
        result.latencies.reserveCapacity(256)
        result.ends.reserveCapacity(256)
    }

    /// Sends requests until the measurement ends.
    consuming func run(from start: ContinuousClock.Instant) async -> Result {
        let end = start + .seconds(plan.seconds)
        var worker = self
        worker.start = start
        var due = worker.firstDue(start)
        // The end of an operation is the start of the next operation, which saves a clock read.
        var ended = ContinuousClock.now
        while true {
            let begun: ContinuousClock.Instant
            if let next = due {
                guard next < end else { break }
                // A cancelled sleep returns early, and the check below ends the loop.
                try? await Task.sleep(until: next)
                begun = next
                due = next + worker.interval
            } else {
                begun = ended
                guard begun < end else { break }
            }
            if Task.isCancelled { break }
            ended = await worker.step(begun)
        }
        return worker.result
    }

    private var interval: Duration {
        .seconds(Double(plan.clients) / (plan.rate ?? Double(plan.clients)))
    }

    /// The time of the first request; nil without a fixed rate. The clients start at different
    /// times, not all at once.
    private func firstDue(_ start: ContinuousClock.Instant) -> ContinuousClock.Instant? {
        guard plan.rate != nil else { return nil }
        return start + interval * number / plan.clients
    }

    /// Runs an operation, and returns the time at which the operation ended.
    private mutating func step(
        _ begun: ContinuousClock.Instant
    ) async -> ContinuousClock.Instant {
        let place = plan.place(&random)
        do throws(TenonError) {
            switch plan.workload {
            case .put: try await put(place)
            case .get: try await get(place)
            case .mixed:
                if random.below(2) == 0 { try await put(place) } else { try await get(place) }
            case .scan: try await scan(place)
            case .transfer: try await transfer(from: place)
            case .queue, .sessions, .window, .dailySet:
                preconditionFailure("the workload \(plan.workload) belongs to AgingBench")
            }
            let ended = ContinuousClock.now
            result.latencies.append(UInt32(clamping: BenchWorker.micros(ended - begun)))
            result.ends.append(UInt32(clamping: BenchWorker.micros(ended - start) / 1_000))
            return ended
        } catch {
            result.errors += 1
            result.problem = "\(error)"
            // The library refuses some calls at once. Without a pause, this task would then keep
            // the thread that the other calls need. A cancellation ends the pause and the run.
            try? await Task.sleep(for: BenchWorker.pauseAfterError)
            return .now
        }
    }

    private static func micros(_ duration: Duration) -> Int64 {
        let (seconds, atto) = duration.components
        return seconds * 1_000_000 + atto / 1_000_000_000_000
    }

    private mutating func put(_ place: UInt64) async throws(TenonError) {
        sequence += 1
        let value = plan.keys.value(place, sequence: sequence)
        let version = try await keyspace.write(plan.keys.key(place), value).value
        result.written.append(Written(place: place, version: version))
    }

    /// Moves 1 to another account. The accounts lie beside the keys of the other workloads.
    private mutating func transfer(from place: UInt64) async throws(TenonError) {
        let other = (place + 1 + random.below(max(1, plan.keys.count - 1))) % plan.keys.count
        let steps = [(place, -1), (other, 1)].map { place, amount in
            Operation.add(Addition(key: plan.keys.account(place), amount: Int64(amount)).shared)
        }
        if try await !keyspace.transaction(if: [], then: steps).succeeded { result.mismatches += 1 }
    }

    private mutating func get(_ place: UInt64) async throws(TenonError) {
        let value = try await keyspace.read(plan.keys.key(place)).value
        // A complete comparison would distort the measurement, so this checks only the size. The
        // benchmark compares all written keys after the run.
        if value?.bytes.count != plan.keys.valueSize { result.mismatches += 1 }
    }

    private mutating func scan(_ place: UInt64) async throws(TenonError) {
        let page = try await keyspace.readPage(
            ScanRange(from: plan.keys.key(place)), limit: BenchWorker.scanLimit)
        // Key 0 is the smallest key, so a scan from there finds at least one key.
        if page.items.isEmpty, page.next == nil, place == 0 { result.mismatches += 1 }
    }
}
