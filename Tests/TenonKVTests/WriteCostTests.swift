import TenonCore
import TenonKV
import TenonStore
import TenonTestTraits
import Testing

/// The work and the memory of an apply, for entries up to all limits (Rule S9).
@Suite(.needs(.optimisedEngine)) struct WriteCostTests {
    private static let sizes = [1, 65, 9_000, 300_000, Limits.valueBytesMax, Limits.valueBytesMax]
    private let values = sizes.map { Bytes([UInt8](repeating: 0x31, count: $0)) }
    private let keys: [Bytes] = ["a", "b", "c", "d", "e", "f"]

    private func pick<Element>(_ random: inout SeededGenerator, _ all: [Element]) -> Element {
        all[Int(random.below(UInt64(all.count)))]
    }

    /// Returns a write of a kind that reads. It names up to `count` keys.
    private func write(_ kind: Int, count: Int, _ random: inout SeededGenerator) -> Operation {
        let named = (0..<count).map { _ in pick(&random, keys) }
        let conditions = named.map { KeyCondition(key: $0, condition: .present) }
        func all(_ steps: [Operation]) -> Operation {
            .transaction(Transaction(conditions: [], then: steps))
        }
        switch kind {
        case 0: return .transaction(Transaction(conditions: conditions, then: []))
        case 1: return all(named.map { .get(key: $0) })
        case 2: return all(named.map { .add(Addition(key: $0, amount: 1)) })
        case 3:
            return .transaction(
                Transaction(conditions: [], then: [], else: named.map { .get(key: $0) }))
        case 4: return .put(named[0], "new", if: .value("other"))
        case 5:
            return .expire(
                named.prefix(Expiry.countMax).map {
                    Expiry(due: .zero, recordedAt: .zero, place: 0, key: $0, version: .zero)
                })
        case 6: return .put(keys[4], values[4], if: .value(values[4]))
        default: return all(named.map { .delete($0, if: pick(&random, [.none, .present])) })
        }
    }

    /// Applies an entry that pauses before each answer, and checks the counted work.
    private func applyInSteps(_ entry: Entry, _ reads: ReadSet, to state: StateMachine) throws
        -> [Outcome]
    {
        let spare = entry.payload.count + (2 << 20)
        var answerBytesMax = 0
        while true {
            let before = reads.copiedBytes
            let progress = try state.apply(entry, reads: reads, answerBytesMax: answerBytesMax)
            let answers = min(answerBytesMax, state.configuration.answerBytesMax)
            try #require(reads.bytes <= spare && reads.copiedBytes - before <= spare + answers)
            switch progress {
            case .needs(let missing): reads.add(try missing.run())
            case .more: answerBytesMax = answerBytesMax == 0 ? .max : 0
            case .done(let outcomes):
                #expect(reads.copiedBytes <= spare + outcomes.reduce(0) { $0 + $1.encoded().count })
                return outcomes
            }
        }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `an entry costs its own size and its answers, wherever its values are`(seed: UInt64) throws
    {
        var random = SeededGenerator(seed: seed)
        var configuration = StateMachine.Configuration()
        configuration.entryAnswerBytesMax = 16 << 20
        let (model, tablet) = (
            try TabletHarness(configuration: configuration),
            try TabletHarness(configuration: configuration)
        )
        for (key, value) in zip(keys, values) { try model.apply(.put(key, value)) }
        var outcomes: [[Outcome]] = []
        for kind in 0..<8 {
            let count = kind == 6 ? 1 : pick(&random, [1, 64, Limits.entryCommandsMax])
            let commands = (0..<count).map { place in
                Command(
                    operation: write(kind, count: Limits.transactionOperationsMax / count, &random),
                    session: .of(client: UInt64(kind), UInt64(place), firstIssue: model.nextVersion)
                )
            }
            outcomes.append(try model.apply(commands))
        }
        // Some entries look their keys up before the values have grown.
        let reads = model.log.map { ReadSet(KeyRead.all(of: $0)) }
        for set in reads where random.below(100) < 50 {
            #expect(set.lookUp(in: tablet.state) == nil)
        }
        for (place, entry) in model.log.enumerated() {
            if random.below(100) < 25 { try tablet.flush() }
            let found = try applyInSteps(entry, reads[place], to: tablet.state)
            let isSame = place < keys.count || found == outcomes[place - keys.count]
            #expect(isSame, "entry \(entry.index)")
        }
        #expect(tablet.state.logDigest == model.state.logDigest)
    }

    @Test func `thousands of values on disk are deleted without staying in memory`() throws {
        let tablet = try TabletHarness()
        let many = (0..<Limits.transactionOperationsMax).map { Bytes("k\($0)") }
        for key in many { try tablet.apply(.put(key, values[2][0..<1_000])) }
        try tablet.flush()
        let deletes = Operation.transaction(
            Transaction(conditions: [], then: many.map { .delete($0) }))
        let reads = ReadSet(KeyRead.all(of: deletes))
        while let missing = reads.lookUp(in: tablet.state) { reads.add(try missing.run()) }
        #expect(reads.tableBytes == many.count * 1_000)
        #expect(reads.copiedBytes == 0 && reads.bytes < many.count * 128)
    }
}
