import Synchronization
import TenonChecker
import TenonClient
import TenonCore

/// The load of a drill, as an open loop: operations start at a fixed rate, even while earlier
/// operations have no answer. Several workers share the rate, and each worker has its own client.
final class DrillLoad: Sendable {
    struct Configuration: Sendable {
        var workers = 8
        /// The number of keys in each round. With many keys, few operations on the same key overlap
        /// during an outage. The linearizability check takes exponential time in the number of
        /// overlapping operations.
        var keysPerRound = 50_000
        var counters = 64
        var valueBytes = 100
        /// The timeout of each operation. The timeout is longer than the gap that most drills allow
        /// (8 s), so an outage appears as a gap and not as errors.
        var timeout = Duration.seconds(15)
        var keyspace = "default"
        var seed: UInt64
    }

    let configuration: Configuration
    let keys: DrillKeys
    let recorder = HistoryRecorder()
    /// One client for each worker.
    let clients: [TenonClient]
    let counters: DrillCounters
    private let isStopped = Atomic(true)
    /// The end of the increased rate, in nanoseconds of ``DrillClock``. See ``press(until:)``.
    private let pressedUntil = Atomic<UInt64>(0)
    /// The number of the newest value. The number makes every value of a run unique.
    private let valueNumber = Atomic<UInt64>(0)

    /// - Parameter lossyClient: The client for the counters, which loses answers on purpose.
    init(
        configuration: Configuration, keys: DrillKeys, clients: [TenonClient],
        lossyClient: TenonClient
    ) {
        self.configuration = configuration
        self.keys = keys
        self.clients = clients
        counters = DrillCounters(
            keys: (0..<configuration.counters).map(keys.counter),
            keyspace: lossyClient.keyspace(configuration.keyspace), recorder: recorder,
            worker: configuration.workers, timeout: configuration.timeout)
    }

    /// Loads the cluster until ``stop()``. Returns when the last operation has ended.
    ///
    /// One loop starts the operations of all workers. A timer for each worker would take processor
    /// time from the nodes, which run on the same machine.
    func run(round: Int, pace: Pace) async {
        isStopped.store(false, ordering: .relaxed)
        press(until: .zero)
        counters.begin()
        var isPressed = false
        var lanes = lanes(of: round, perSecond: pace.perSecond)
        let operations = RunningTasks()
        while !isStopped.load(ordering: .relaxed) {
            let now = DrillClock.now
            if isPressed != (now.nanoseconds < pressedUntil.load(ordering: .relaxed)) {
                isPressed.toggle()
                let perSecond = isPressed ? pace.perSecondAtFault : pace.perSecond
                for worker in lanes.indices {
                    lanes[worker].schedule = schedule(of: worker, perSecond, from: now)
                }
            }
            for worker in lanes.indices {
                startDue(&lanes[worker], worker: worker, round: round, in: operations)
            }
            // This sleep sets the pace of the loop.
            _ = try? await Task.sleep(for: .milliseconds(1))
        }
        await operations.drain()
    }

    /// Ends the load. Operations that have started still run to their end.
    func stop() {
        isStopped.store(true, ordering: .relaxed)
        counters.stop()
    }

    /// Increases the rate to ``Pace/perSecondAtFault`` until `end`, so that the fault meets enough
    /// writes in flight.
    func press(until end: Instant) {
        pressedUntil.store(end.nanoseconds, ordering: .relaxed)
    }

    /// The rate of the load, in operations per second of all workers.
    struct Pace: Sendable {
        var perSecond: Int
        /// The rate shortly before and after the start of a fault.
        var perSecondAtFault: Int
    }

    /// The operations of a worker, and their due times.
    private struct Lane {
        var schedule: OpenLoopSchedule
        var mix: OperationMix
    }

    private func lanes(of round: Int, perSecond: Int) -> [Lane] {
        let start = DrillClock.now
        return (0..<configuration.workers).map { worker in
            Lane(
                schedule: schedule(of: worker, perSecond, from: start),
                mix: OperationMix(
                    keyCount: configuration.keysPerRound, counterCount: configuration.counters,
                    seed: configuration.seed &+ UInt64(round * 1_000 + worker)))
        }
    }

    private func schedule(
        of worker: Int, _ perSecond: Int, from start: Instant
    ) -> OpenLoopSchedule {
        // Spreads the due times of the workers over a millisecond, which is the pace of the loop.
        let offset = TimeSpan.microseconds(1_000 * worker / configuration.workers)
        return OpenLoopSchedule(
            start: start + offset, perSecond: max(1, perSecond / configuration.workers))
    }

    private func startDue(
        _ lane: inout Lane, worker: Int, round: Int, in operations: RunningTasks
    ) {
        for number in lane.schedule.takeDue(at: DrillClock.now, limit: 1_000) {
            let due = lane.schedule.dueTime(of: number)
            let kind = lane.mix.next()
            operations.start {
                await self.perform(kind, worker: worker, round: round, due: due)
            }
        }
    }

    private func perform(
        _ kind: OperationMix.Kind, worker: Int, round: Int, due: Instant
    ) async {
        switch kind {
        case .put(let number):
            await put(keys.key(number, round: round), worker: worker, due: due)
        case .get(let number):
            await get(keys.key(number, round: round), worker: worker, due: due)
        case .increment(let counter): await counters.increment(counter, due: due)
        }
    }

    /// Writes a new value, and records the operation.
    func put(_ key: Bytes, worker: Int, due: Instant) async {
        guard recorder.begin(isWrite: true) else { return }
        let value = uniqueValue()
        var operation = HistoryOperation(
            worker: worker, sentAt: DrillClock.now, answeredAt: nil,
            action: .put(key: key, value: value), result: .unknown)
        do throws(TenonError) {
            let stood = try await clients[worker].keyspace(configuration.keyspace).write(
                key, value, timeout: configuration.timeout)
            operation.succeed(version: stood.value, at: stood.at)
        } catch {
            operation.fail(error)
        }
        recorder.end(operation, due: due)
    }

    /// Reads a key, and records the operation.
    func get(_ key: Bytes, worker: Int, due: Instant) async {
        guard recorder.begin(isWrite: false) else { return }
        let operation = await clients[worker].keyspace(configuration.keyspace).recordedGet(
            key, worker: worker, timeout: configuration.timeout)
        recorder.end(operation, due: due)
    }

    private func uniqueValue() -> Bytes {
        let number = valueNumber.add(1, ordering: .relaxed).newValue
        let text = "\(keys.run)-\(number)-"
        return Bytes(
            text + String(repeating: "v", count: max(0, configuration.valueBytes - text.count)))
    }
}

extension Keyspace {
    /// Performs a linearizable read. Returns the read as an operation for the history.
    func recordedGet(_ key: Bytes, worker: Int, timeout: Duration) async -> HistoryOperation {
        var operation = HistoryOperation(
            worker: worker, sentAt: DrillClock.now, answeredAt: nil, action: .get(key: key),
            result: .unknown)
        do throws(TenonError) {
            let stood = try await read(key, timeout: timeout)
            operation.succeed(version: stood.value?.version, at: stood.at)
            operation.read = stood.value.map { .value($0.bytes) } ?? .absent
        } catch {
            operation.fail(error)
        }
        return operation
    }
}

/// The client's `Point`. In extensions of `HistoryOperation`, the name `Point` means the history's
/// own type.
typealias ClientPoint = Point

extension HistoryOperation {
    /// Records that the operation has succeeded now.
    mutating func succeed(version: Timestamp?, at point: ClientPoint) {
        answeredAt = DrillClock.now
        result = .ok
        self.version = version
        at = HistoryOperation.Point(tablet: point.tablet, version: point.version)
    }

    /// Records that the client has returned an error now. If a write may have happened, its result
    /// is `unknown`.
    mutating func fail(_ error: TenonError) {
        answeredAt = DrillClock.now
        result = error.outcome == .unknown ? .unknown : .fail
        if let point = error.at {
            at = HistoryOperation.Point(tablet: point.tablet, version: point.version)
        }
        if error.kind == .conditionFailed {
            read = error.current.map { .value($0.bytes) } ?? .absent
        }
    }
}
