import TenonCore
import TenonKV
import Testing

@Suite struct AdjustingPrepareTests {
    private func command(_ part: Transaction, _ header: TransactionHeader) -> Command {
        let prepare = Prepare(
            age: header.age, participants: Array(header.participants), part: part,
            places: part.allSteps.indices.map { UInt16(300 + $0) })
        return Command(operation: .step(.prepare(prepare)), session: header.session)
    }

    private func shortcut(_ encoded: [UInt8]) -> AdjustingPrepare? {
        var reader = ByteReader(encoded)
        guard let header = try? CommandHeader(from: &reader) else { return nil }
        return AdjustingPrepare.read(reader, after: header)
    }

    @Test func `the shortcut votes like the plan`() throws {
        let (short, long) = (try TabletHarness(), try TabletHarness())
        var draws = SeededGenerator(seed: 5)
        var successes: Set<Bool?> = []
        for number in UInt64(1)...120 {
            let steps: [Operation] = (0...draws.below(3)).map { _ in
                let (key, amount) = (Bytes("k\(draws.below(4))"), Int64(draws.below(9)) - 4)
                return .add(Addition(key: key, amount: amount, bounds: -6...6).shared)
            }
            let header = short.header(number)
            let plain = command(Transaction(conditions: [], then: steps), header)
            #expect(shortcut(plain.encoded())?.locks == LockRequest(plain.operation))
            let holds = [KeyCondition(key: "other", condition: .absent)]
            let planned = command(Transaction(conditions: holds, then: steps), header)
            let vote = try short.apply([plain])[0]
            #expect(try long.apply([planned]) == [vote])
            successes.insert(vote.decision?.succeeded)
            guard let decision = vote.decision, draws.below(8) > 0 else { continue }
            for tablet in [short, long] { try tablet.apply(.step(.commit(header.id, decision))) }
        }
        #expect(successes == [true, false, nil])
    }

    @Test func `the shortcut takes no damaged prepare, and no other step`() throws {
        let (header, addition) = (try TabletHarness().header(1), Addition(key: "k", amount: 1))
        func encoded(_ step: Addition, else otherwise: [Operation] = []) -> [UInt8] {
            command(Transaction(conditions: [], then: [.add(step)], else: otherwise), header)
                .encoded()
        }
        let whole = encoded(addition.shared)
        #expect(shortcut(whole)?.header == header)
        let others = [
            whole + [0], encoded(addition), encoded(addition.shared, else: [.get(key: "")]),
        ]
        for bytes in others + whole.indices.map({ Array(whole[..<$0]) }) {
            #expect(shortcut(bytes)?.header == nil)
        }
    }

    @Test func `a batch of steps has the bytes of their commands`() throws {
        let header = try TabletHarness().header(1)
        let steps: [CommitStep] = [
            .commit(header.id, Decision(version: Timestamp(9), succeeded: true)), .abort(header.id),
            .refuse(header), .forget(header.id),
        ]
        var (direct, single) = (CommandBatchBuilder(), CommandBatchBuilder())
        direct.append(steps: steps)
        for step in steps { single.append(Bytes(Command(operation: .step(step)).encoded())) }
        #expect(direct.finish(base: Timestamp(10)) == single.finish(base: Timestamp(10)))
    }
}
