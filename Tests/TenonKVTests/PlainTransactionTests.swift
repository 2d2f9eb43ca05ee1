import TenonCore
import Testing

@testable import TenonKV

/// The shortcuts for short transactions, against the general code.
@Suite("Plain transactions")
struct PlainTransactionTests {
    private func draw(_ draws: inout SeededGenerator) -> Transaction {
        func pick<Item>(_ items: Item...) -> Item { items[Int(draws.below(UInt64(items.count)))] }
        func key() -> Bytes { draws.below(40) == 0 ? "z" : Bytes("k\(draws.below(12))") }
        let long = Bytes(String(repeating: "1", count: 70))
        let conditions = (0..<pick(0, 0, 1, 2)).map { _ in
            KeyCondition(key: key(), condition: pick(.present, .present, .absent, .value(long)))
        }
        let steps = (0..<pick(0, 1, 2, 3)).map { _ -> Operation in
            let addition = Addition(
                key: key(), amount: pick(-3, 1, 5, .max), lowest: pick(.min, 0),
                highest: pick(.max, 8))
            return pick(
                .put(key(), pick("7", "-2", "3", long)), .add(addition), .add(addition.shared))
        }
        return Transaction(conditions: conditions, then: steps)
    }

    @Test func `reads equal those of the decoded command`() throws {
        var draws = SeededGenerator(seed: 2)
        let participants = [TabletID(2), TabletID(3)].map {
            Participant(tablet: $0, generation: .first)
        }
        for _ in 0..<100 {
            let part = draw(&draws)
            let prepare = Prepare(
                age: Timestamp(1), participants: participants, part: part,
                places: part.then.indices.map { UInt16($0) })
            for operation in [Operation.transaction(part), .step(.prepare(prepare))] {
                let command = Bytes(Command(operation: operation).encoded())
                var builder = CommandBatchBuilder()
                builder.append(command)
                let entry = Entry(
                    index: LogIndex(1), term: Term(1), kind: .commands,
                    payload: builder.finish(base: Timestamp(1)))
                #expect(KeyRead.all(of: entry) == KeyRead.all(of: operation))
                let checked = try StateMachine.validate(command, bounds: .everything, from: .leader)
                #expect(checked.keysRead == KeyRead.all(of: operation))
            }
        }
    }

    @Test func `damaged bytes are plain only if the general decoder accepts them`() {
        let transaction = Transaction(
            conditions: [KeyCondition(key: "a", condition: .value("1"))],
            then: [.put("b", "2"), .add(Addition(key: "c", amount: 1))])
        let body = Array(Command(operation: .transaction(transaction)).encoded().dropFirst(2))
        #expect(PlainTransaction(ByteReader(body)) != nil)
        var damaged = body.indices.map { Array(body[..<$0]) } + [body + [0]]
        for bit in 0..<8 * body.count {
            damaged.append(body)
            damaged[damaged.count - 1][bit / 8] ^= 1 << UInt8(bit % 8)
        }
        for bytes in damaged where PlainTransaction(ByteReader(bytes)) != nil {
            var reader = ByteReader(bytes)
            let decoded = try? Operation(kind: .transaction, from: &reader)
            #expect(decoded != nil && reader.isAtEnd)
        }
    }

    @Test func `numbers are read and written like those of the standard library`() {
        let digits = [
            "", "0", "00", "9", "10", "1/", "1:", " 1", "1\0", "1_0", "٣", "9223372036854775807",
            "9223372036854775808", "9223372036854775809", "18446744073709551615",
            "18446744073709551616", "99999999999999999999", "00000000000000000001",
        ]
        for text in ["", "+", "-", "+-"].flatMap({ sign in digits.map { sign + $0 } }) {
            let expected = text.utf8.count <= 20 ? Int64(text) : nil
            #expect(Addition.number(in: Bytes(text)) == expected, "\(text)")
            if let expected { #expect(Addition.text(of: expected).text == String(expected)) }
        }
    }
}
