import Synchronization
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
    let recorder: HistoryRecorder
    /// One client for each worker.
    let clients: [RecordedClient]
    let counters: DrillCounters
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
        let recorder = HistoryRecorder()
        let all = (clients + [lossyClient]).enumerated().map { worker, client in
            RecordedClient(
                keyspace: client.keyspace(configuration.keyspace), worker: worker,
                timeout: configuration.timeout, recorder: recorder)
        }
        (self.recorder, self.clients) = (recorder, all.dropLast())
        counters = DrillCounters(
            keys: (0..<configuration.counters).map(keys.counter), client: all[clients.count])
    }

    /// Runs `body` under this load and `business`. Returns when the last operation has ended.
    func run<Result>(
        round: Int, pace: Pace, beside business: BusinessSuite? = nil,
        around body: () async throws -> Result
    ) async throws -> Result {
        try await StopFlag.running(
            { flag in
                async let working: Void? = business?.run(round: round, until: flag)
                await self.run(round: round, pace: pace, until: flag)
                await working
            }, around: body)
    }

    /// One loop starts the operations of all workers. A timer for each worker would take processor
    /// time from the nodes, which run on the same machine.
    private func run(round: Int, pace: Pace, until isStopped: StopFlag) async {
        press(until: .zero)
        counters.begin()
        var isPressed = false
        var lanes = lanes(of: round, perSecond: pace.perSecond)
        let operations = RunningWork()
        while !isStopped.isSet {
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
        counters.stop()
        await operations.waitForAll()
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
        _ lane: inout Lane, worker: Int, round: Int, in operations: RunningWork
    ) {
        for number in lane.schedule.takeDue(at: DrillClock.now, limit: 1_000) {
            let due = lane.schedule.dueTime(of: number)
            let kind = lane.mix.next()
            // A task group would search all its children whenever a child ends. While a cluster
            // does not answer, there are tens of thousands. Each ends by its timeout.
            operations.begin()
            Task {
                await self.perform(kind, worker: worker, round: round, due: due)
                operations.end()
            }
        }
    }

    private func perform(
        _ kind: OperationMix.Kind, worker: Int, round: Int, due: Instant
    ) async {
        switch kind {
        case .put(let number):
            await clients[worker].put(keys.key(number, round: round), uniqueValue(), due: due)
        case .get(let number): await clients[worker].get(keys.key(number, round: round), due: due)
        case .increment(let counter): await counters.increment(counter, due: due)
        }
    }

    /// Returns a value that no other put of the run has.
    func uniqueValue() -> Bytes {
        let number = valueNumber.add(1, ordering: .relaxed).newValue
        let text = "\(keys.run)-\(number)-"
        return Bytes(
            text + String(repeating: "v", count: max(0, configuration.valueBytes - text.count)))
    }
}
