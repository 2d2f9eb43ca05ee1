import TenonCore
import TenonSimulator
import TenonStore
import Testing

@testable import TenonKV

/// Applies the same random entries to a replica with the shortcuts for puts and short transactions,
/// and to a replica without them.
@Suite struct ShortcutTests {
    /// All that a replica tells its node during an entry.
    private struct Effects: Equatable {
        var outcomes: [Outcome] = []
        var events: [TransactionEvent] = []
        var changes: [VersionedChange] = []
        var metExpiries: [Expiry] = []
    }

    @Test(arguments: UInt64(1)...6)
    func `the shortcuts change no answer and no stored byte`(seed: UInt64) throws {
        #expect(try firstDifference(seed: seed) == nil)
    }

    #if PLANTED_FAULTS
        @Test func `a shortcut that ignores locks is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .plainPutIgnoresLocks
                let entry = try ShortcutTests().firstDifference(seed: 1)
                precondition(entry != nil, "both replicas agree")
            }
        }
    #endif

    /// Returns the number of the first entry after which the replicas differ; nil if they agree.
    private func firstDifference(seed: UInt64) throws -> Int? {
        var configuration = StateMachine.Configuration()
        if seed % 3 == 0 { configuration.answerBytesMax = 64 }
        let bounds = KeyInterval(lower: "a", upper: "y")
        let short = try TabletHarness(bounds: bounds, configuration: configuration)
        let long = try TabletHarness(bounds: bounds, configuration: configuration)
        long.state.takesShortcuts = false
        var commands = RandomCommands(seed: seed)
        for round in 1...120 {
            var builder = CommandBatchBuilder(clusterVersion: seed % 2 == 0 ? .ttlRows : .newest)
            for command in commands.next(for: short) { builder.append(Bytes(command.encoded())) }
            let entry = Entry(
                index: LogIndex(UInt64(round)), term: Term(1), kind: .commands,
                payload: builder.finish(base: short.nextVersion))
            let effects = try apply(entry, to: short.state)
            guard try effects == apply(entry, to: long.state) else { return round }
            commands.note(effects.events)
            short.wallMilliseconds += 100
            guard round % 15 == 0 else { continue }
            for tablet in [short, long] { try tablet.flush() }
            guard try files(of: short) == files(of: long) else { return round }
        }
        #expect(commands.votes.count == 2, "prepares succeed and fail")
        return nil
    }

    private func apply(_ entry: Entry, to state: StateMachine) throws -> Effects {
        state.collectsChanges = true
        var effects = Effects()
        let reads = ReadSet(KeyRead.all(of: entry))
        while effects.outcomes.isEmpty {
            switch try state.apply(entry, reads: reads) {
            case .done(let outcomes): effects.outcomes = outcomes
            case .needs(let missing): reads.add(try missing.run())
            case .more: break
            }
            effects.events += state.events
            effects.changes += state.changes
            effects.metExpiries += state.metExpiries
        }
        return effects
    }

    /// Returns the tables and the manifest, which also hold sessions, open transactions and
    /// digests.
    private func files(of tablet: TabletHarness) throws -> [[UInt8]] {
        let names = try tablet.disk.list("/data/tablet").sorted()
        try #require(names.count > 1)
        return try names.map { try #require(tablet.disk.contents(of: "/data/tablet/\($0)")) }
    }
}

/// Draws commands that take a shortcut, commands that barely miss one, and commands in their way.
private struct RandomCommands {
    private var draws: SeededGenerator
    private var sequence: UInt64 = 0
    private var open: [(id: TransactionID, vote: Decision)] = []
    private var lastWrite: Command?
    /// Whether the steps of the prepares so far have succeeded.
    private(set) var votes: Set<Bool> = []

    init(seed: UInt64) { draws = SeededGenerator(seed: seed) }

    mutating func note(_ events: [TransactionEvent]) {
        for case .voted(let header, let vote) in events {
            open.append((header.id, vote))
            votes.insert(vote.succeeded)
        }
    }

    /// Returns the commands of an entry. The first ones end most open transactions.
    mutating func next(for tablet: TabletHarness) -> [Command] {
        var commands: [Command] = []
        while !open.isEmpty, !happens(oneIn: 5) {
            let (id, vote) = open.remove(at: Int(draws.below(UInt64(open.count))))
            let failed = Decision(version: vote.version, succeeded: false)
            let end: CommitStep = pick(.commit(id, vote), .commit(id, failed), .abort(id))
            commands.append(Command(operation: .step(end)))
        }
        return commands + (0...draws.below(4)).map { _ in write(for: tablet) }
    }

    private mutating func write(for tablet: TabletHarness) -> Command {
        if let lastWrite, happens(oneIn: 20) { return lastWrite }
        sequence += 1
        let header = tablet.header(sequence)
        let operation: Operation =
            switch draws.below(13) {
            case 0: .delete(key())
            case 1, 2: .step(.prepare(prepare(header, adjustments())))
            case 3 where happens(oneIn: 2): .step(.prepare(prepare(header, transaction(tablet))))
            case 4 where happens(oneIn: 4): .transaction(longSums())
            case 10, 11: .put(key(), value())
            case 12: .put(key: key(), value: value(), condition: pick(.none, .absent, .present))
            default: .transaction(transaction(tablet))
            }
        var command = Command(operation: operation, session: header.session)
        // A lifetime sends its key to the general code, so lifetimes begin late.
        if sequence > 150, happens(oneIn: 12) {
            command.impose(pick(.init(defaultLifetime: .milliseconds(300)), .init(isHeld: true)))
        }
        lastWrite = command
        return command
    }

    private mutating func prepare(_ header: TransactionHeader, _ part: Transaction) -> Prepare {
        let stranger = Participant(tablet: TabletID(1), generation: .first)
        return Prepare(
            age: header.age,
            participants: happens(oneIn: 20)
                ? [stranger, header.participants[1]] : Array(header.participants),
            part: part, places: part.allSteps.indices.map { UInt16(3 * $0) })
    }

    private mutating func adjustments() -> Transaction {
        Transaction(conditions: [], then: (0...draws.below(3)).map { _ in .add(addition().shared) })
    }

    /// Returns a transaction whose answers have 60 or 80 bytes.
    private mutating func longSums() -> Transaction {
        let keys = (0..<pick(3, 4)).map { Bytes("n\(sequence)-\($0)") }
        return Transaction(conditions: [], then: keys.map { .add(Addition(key: $0, amount: .min)) })
    }

    private mutating func transaction(_ tablet: TabletHarness) -> Transaction {
        let conditions = (0..<pick(0, 0, 0, 1, 1, 2)).map { _ in
            let key = key()
            let current = try? tablet.get(key).get().value
            let condition: Condition = pick(
                .none, .present, .absent, .value(value()), .value(current?.bytes ?? ""),
                .version(current?.version ?? .zero))
            return KeyCondition(key: key, condition: condition)
        }
        let steps = (0..<pick(0, 1, 1, 2, 2, 3, 4, 8)).map { _ -> Operation in
            if happens(oneIn: 30) { return pick(.get(key: key()), .delete(key())) }
            return pick(.put(key(), value()), .add(addition()), .add(addition().shared))
        }
        return Transaction(
            conditions: conditions, then: steps, else: happens(oneIn: 20) ? [.put(key(), "0")] : [])
    }

    private mutating func addition() -> Addition {
        Addition(
            key: key(), amount: happens(oneIn: 15) ? pick(.min, .max) : pick(-3, -1, 0, 1, 2),
            lowest: pick(.min, .min, 0), highest: pick(.max, .max, 3))
    }

    private mutating func key() -> Bytes { happens(oneIn: 60) ? "z" : Bytes("k\(draws.below(10))") }

    private mutating func value() -> Bytes {
        let long = Bytes(String(repeating: "1", count: 70))
        return happens(oneIn: 8) ? pick("", "text", long) : pick("0", "2", "-1", "+03")
    }

    private mutating func happens(oneIn count: UInt64) -> Bool { draws.below(count) == 0 }

    private mutating func pick<Item>(_ items: Item...) -> Item {
        items[Int(draws.below(UInt64(items.count)))]
    }
}
