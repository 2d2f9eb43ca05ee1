import Synchronization
import TenonClient
import TenonCore

/// The calls of all drills with rounds, and of a deployed drill: 50 % puts, 40 % reads, and 10 %
/// increments by compare-and-set. Several workers share the rate, and each has its own client.
final class StandardLoad: Sendable {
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

    /// The rate of the load, in operations per second of all workers.
    struct Pace: Sendable {
        var perSecond: Int
        /// The rate shortly before and after the start of a fault.
        var perSecondAtFault: Int
    }

    /// The number of writes in ten operations. Puts and increments are writes.
    static let writesOfTen = 6

    let configuration: Configuration
    let keys: DrillKeys
    let journal: DrillJournal<Recording>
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
        let journal = DrillJournal(Recording())
        let all = (clients + [lossyClient]).enumerated().map { worker, client in
            RecordedClient(
                keyspace: client.keyspace(configuration.keyspace), worker: worker,
                timeout: configuration.timeout, journal: journal)
        }
        self.configuration = configuration
        self.keys = keys
        self.journal = journal
        self.clients = all.dropLast()
        counters = DrillCounters(
            keys: (0..<configuration.counters).map(keys.counter), client: all[clients.count])
    }

    /// Runs `body` under an open loop and `business`. Returns when the last operation has ended.
    func run<Result>(
        round: Int, pace: Pace, beside business: BusinessSuite? = nil,
        around body: () async throws -> Result
    ) async throws -> Result {
        press(until: .zero)
        counters.begin()
        let own = DrillLoad.open(
            clients: clients.count, seed: configuration.seed &+ UInt64(round * 1_000),
            perSecond: { self.isPressed ? pace.perSecondAtFault : pace.perSecond },
            { await self.call(&$0, round: round, usesCounters: true) })
        return try await (own + (business?.load(round: round) ?? .none)).run {
            defer { counters.stop() }
            return try await body()
        }
    }

    /// Increases the rate to ``Pace/perSecondAtFault`` until `end`, so that the fault meets enough
    /// writes in flight.
    func press(until end: Instant) { pressedUntil.store(end.nanoseconds, ordering: .relaxed) }

    private var isPressed: Bool {
        DrillClock.now.nanoseconds < pressedUntil.load(ordering: .relaxed)
    }

    /// Makes a random call.
    ///
    /// - Parameter usesCounters: false to make puts in place of increments.
    func call(_ turn: inout DrillLoad.Turn, round: Int, usesCounters: Bool) async {
        let kind = Int(turn.random.below(10))
        if kind == 0, usesCounters {
            let counter = Int(turn.random.below(UInt64(configuration.counters)))
            return await counters.increment(counter, due: turn.due)
        }
        let client = clients[turn.client % clients.count]
        let key = keys.key(Int(turn.random.below(UInt64(configuration.keysPerRound))), round: round)
        if kind < Self.writesOfTen {
            await client.put(key, uniqueValue(), due: turn.due)
        } else {
            await client.get(key, due: turn.due)
        }
    }

    /// Returns a value that no other put of the run has.
    private func uniqueValue() -> Bytes {
        let number = valueNumber.add(1, ordering: .relaxed).newValue
        let text = "\(keys.run)-\(number)-"
        return Bytes(
            text + String(repeating: "v", count: max(0, configuration.valueBytes - text.count)))
    }
}
