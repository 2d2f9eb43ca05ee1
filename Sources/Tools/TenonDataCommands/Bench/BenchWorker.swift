import Glibc
import TenonClient
import TenonCore

/// The settings of a benchmark.
struct BenchPlan: Sendable {
    let workload: BenchWorkload
    /// The name of the keyspace.
    let keyspace: String
    let clients: Int
    /// The number of threads that the client objects share.
    var clientThreads = 1
    /// The number of client objects that the clients share. Each has a connection to each node.
    var connections = 1
    let executor: BenchExecutor
    var keys: BenchKeys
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

    /// The results of the preparation that some workloads need.
    struct Supplies: Sendable {
        /// For `conditional-put`: the version of each key.
        var versions: [Version] = []
        /// For `job`.
        var queue: BenchQueue?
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
        /// The requests that were due, but still waited for this client at the end of the run.
        var unsent = 0
        /// The last error, for a person.
        var problem: String?
        var written: [Written] = []
        /// A sample of the acknowledged payments: the first, the second, the fourth, and so on.
        var payments: [BenchLedger.Payment] = []
        /// The number of wrong or missing values that the client has read.
        var mismatches = 0
    }

    private static let scanLimit = 100
    private static let pauseAfterError = Duration.milliseconds(10)

    private let plan: BenchPlan
    private let keyspace: Keyspace
    private let number: Int
    /// The end of the benchmark's keys. A scan must not read the keys of others behind it.
    private let scanEnd: Bytes?
    private let queue: BenchQueue?
    /// The versions of the keys that only this client writes: key `number`, and each further key
    /// at a distance of `plan.clients`.
    private var versions: [Version]
    private var random: SeededGenerator
    private var result = Result()
    /// The number of the last write. Each client has its own range, so the numbers are unique
    /// within a run.
    private var sequence: UInt64

    init(
        _ plan: BenchPlan, _ keyspace: Keyspace, number: Int, seed: UInt64,
        supplies: Supplies = Supplies()
    ) {
        self.plan = plan
        self.keyspace = keyspace
        self.number = number
        scanEnd = Bytes(plan.keys.prefix).prefixRange.to
        queue = supplies.queue
        versions = stride(from: number, to: supplies.versions.count, by: plan.clients).map {
            supplies.versions[$0]
        }
        random = SeededGenerator(seed: seed)
        sequence = UInt64(number + 1) << 40
        result.latencies.reserveCapacity(256)
        result.ends.reserveCapacity(256)
    }

    /// Sends requests until the measurement ends.
    consuming func run(from start: ContinuousClock.Instant) async -> Result {
        var worker = self
        // All times are nanoseconds after the start.
        let origin = Int((start - ContinuousClock().systemEpoch).attoseconds / 1_000_000_000)
        var ended = BenchWorker.nanoseconds - origin
        let end = worker.plan.seconds * 1e9
        let interval = worker.plan.rate.map { Double(worker.plan.clients) / $0 * 1e9 }
        // The clients start at different times, not all at once.
        var due = (interval ?? 0) * Double(worker.number) / Double(worker.plan.clients)
        while Double(ended) < end, due < end {
            // The end of an operation is the start of the next operation, which saves a clock read.
            var begun = ended
            if let interval {
                begun = Int(due)
                due += interval
                // A cancelled sleep returns early, and the check below ends the loop.
                try? await Task.sleep(until: start + .nanoseconds(begun))
            }
            if Task.isCancelled { break }
            let hasSucceeded = await worker.step()
            ended = BenchWorker.nanoseconds - origin
            guard hasSucceeded else { continue }
            worker.result.latencies.append(UInt32(clamping: (ended - begun) / 1_000))
            worker.result.ends.append(UInt32(clamping: ended / 1_000_000))
        }
        if let interval, due < end {
            worker.result.unsent = Int(((end - due) / interval).rounded(.up))
        }
        return worker.result
    }

    /// The time of `ContinuousClock`, whose own instants are slow to copy and to subtract.
    private static var nanoseconds: Int {
        var time = timespec()
        unsafe clock_gettime(CLOCK_BOOTTIME, &time)
        return time.tv_sec * 1_000_000_000 + time.tv_nsec
    }

    /// Runs an operation, and returns whether it has succeeded. The operations are inlined, because
    /// each level of async calls would count as the client's time.
    @inline(__always)
    private mutating func step() async -> Bool {
        let place = plan.place(&random)
        do {
            switch plan.workload {
            case .put: try await put(place)
            case .get: try await get(place)
            case .mixed:
                if random.below(2) == 0 { try await put(place) } else { try await get(place) }
            case .transfer: try await transfer(from: place)
            default: try await longStep(place)
            }
            return true
        } catch {
            result.errors += 1
            result.problem = "\(error)"
            // The library refuses some calls at once. Without a pause, this task would then keep
            // the thread that the other calls need. A cancellation ends the pause and the run.
            try? await Task.sleep(for: BenchWorker.pauseAfterError)
            return false
        }
    }

    /// Runs one of the dearer operations. Inlined, it would enlarge the frame of all others.
    @inline(never)
    private mutating func longStep(_ place: UInt64) async throws {
        switch plan.workload {
        case .scan: try await scan(place)
        case .conditionalPut: try await replace(near: place)
        case .closure: try await transferInClosure(from: place)
        case .payment: try await pay(from: place)
        case .job: try await deliverJob(place)
        case .put, .get, .mixed, .transfer, .queue, .sessions, .window, .dailySet:
            preconditionFailure("the workload \(plan.workload) has no long step")
        }
    }

    @inline(__always)
    private mutating func put(_ place: UInt64) async throws(TenonError) {
        sequence += 1
        let value = plan.keys.value(place, sequence: sequence)
        let version = try await keyspace.write(plan.keys.key(place), value).value
        result.written.append(Written(place: place, version: version))
    }

    /// Writes one of this client's keys, on the condition that it still has the known version.
    private mutating func replace(near place: UInt64) async throws(TenonError) {
        let index = Int(place) / plan.clients % versions.count
        let own = UInt64(index * plan.clients + number)
        sequence += 1
        let value = plan.keys.value(own, sequence: sequence)
        do {
            versions[index] = try await keyspace.write(
                plan.keys.key(own), value, if: .version(versions[index])
            ).value
        } catch  where error.kind == .conditionFailed {
            // Only a write of this client that has failed can explain another version.
            if result.problem == nil { result.mismatches += 1 }
            versions[index] = error.current?.version ?? .zero
            throw error
        }
        result.written.append(Written(place: own, version: versions[index]))
    }

    /// Draws the number of another account.
    private mutating func partner(of place: UInt64) -> UInt64 {
        (place + 1 + random.below(max(1, plan.keys.count - 1))) % plan.keys.count
    }

    /// Moves 1 to another account like ``transfer(from:)``, but computes both balances here.
    private mutating func transferInClosure(from place: UInt64) async throws {
        let accounts = [place, partner(of: place)].map(plan.keys.account)
        try await keyspace.transaction { tx in
            let balances = try await tx.getMany(accounts).map {
                $0.flatMap { Addition.number(in: $0.bytes) } ?? 0
            }
            tx.put(accounts[0], "\(balances[0] &- 1)")
            tx.put(accounts[1], "\(balances[1] &+ 1)")
        }
    }

    private mutating func pay(from place: UInt64) async throws {
        let ledger = BenchLedger(keys: plan.keys)
        let payee = partner(of: place)
        let payment = ledger.payment(from: place, to: payee, &random)
        do {
            try await ledger.book(payment, in: keyspace)
        } catch let error as TenonError where [.conditionFailed, .keyReused].contains(error.kind) {
            result.mismatches += 1
            throw error
        }
        if (result.latencies.count + 1).nonzeroBitCount == 1 { result.payments.append(payment) }
    }

    private mutating func deliverJob(_ place: UInt64) async throws {
        sequence += 1
        let text = plan.keys.value(place, sequence: sequence).text ?? ""
        let message = BenchQueue.Message(client: number, number: sequence, text: text)
        if try await queue?.deliver(message, in: keyspace) != true { result.mismatches += 1 }
    }

    /// Moves 1 to another account. The accounts lie beside the keys of the other workloads.
    @inline(__always)
    private mutating func transfer(from place: UInt64) async throws(TenonError) {
        let other = partner(of: place)
        let steps: [Operation] = [
            .add(Addition(key: plan.keys.account(place), amount: -1).shared),
            .add(Addition(key: plan.keys.account(other), amount: 1).shared),
        ]
        if try await !keyspace.transaction(if: [], then: steps).succeeded { result.mismatches += 1 }
    }

    @inline(__always)
    private mutating func get(_ place: UInt64) async throws(TenonError) {
        let value = try await keyspace.read(plan.keys.key(place)).value
        // A complete comparison would distort the measurement, so this checks only the size. The
        // benchmark compares all written keys after the run.
        if value?.bytes.count != plan.keys.valueSize { result.mismatches += 1 }
    }

    private mutating func scan(_ place: UInt64) async throws(TenonError) {
        let first = plan.keys.key(place)
        let page = try await keyspace.firstItems(
            of: ScanRange(from: first, to: scanEnd), limit: BenchWorker.scanLimit)
        if page.items.first?.key != first { result.mismatches += 1 }
    }
}
