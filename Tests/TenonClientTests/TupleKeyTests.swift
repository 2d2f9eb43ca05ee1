import Foundation
import TenonClient
import TenonCore
import TenonText
import Testing

@Suite struct TupleKeyTests {
    @Test func `the test vectors are encoded, decoded and ordered as published`() throws {
        let path = URL(filePath: #filePath).appending(path: "../../Vectors/tuples.json")
            .standardized
        guard case .array(let vectors) = try JSONFile.parse(Array(Data(contentsOf: path))) else {
            throw TenonError(.invalid, .notApplied, "no array")
        }
        let keys = try vectors.map { vector in
            let key = try #require(vector["key"].flatMap(TupleKey.init))
            let digits = key.tenonBytes.array.map { hexadecimal(UInt64($0), digits: 2) }.joined()
            #expect(vector["hex"] == .string(digits))
            #expect(try TupleKey(bytes: key.tenonBytes).json == vector["key"])
            return key
        }
        #expect(keys.count > 40 && zip(keys, keys.dropFirst()).allSatisfy(<))
    }

    @Test func `numbers and texts keep their order`() {
        var random = SeededGenerator(seed: 1)
        func draw() -> (Int64, [UInt8], Double) {
            (
                Int64(bitPattern: random.next()) >> random.below(70),
                (0..<random.below(4)).map { _ in [0, 1, 255][Int(random.below(3))] },
                Double(Int(random.below(9)) - 4) / 3
            )
        }
        for _ in 0..<2_000 {
            let (left, right) = (draw(), draw())
            let isBelow = (left.0, Bytes(left.1), left.2) < (right.0, Bytes(right.1), right.2)
            let keys = [left, right].map { TupleKey($0.0, Bytes($0.1), $0.2) }
            #expect((keys[0] < keys[1]) == isBelow)
        }
    }

    @Test func `any bytes are refused, or are the only encoding of their parts`() {
        var random = SeededGenerator(seed: 2)
        let alphabet: [UInt8] = [
            0, 0, 1, 2, 5, 0x0B, 0x13, 0x14, 0x15, 0x1D, 0x21, 0x26, 0x33, 0xFF,
        ]
        let all = (0..<20_000).map { _ in
            Bytes((0..<random.below(12)).map { _ in alphabet[Int(random.below(14))] })
        }
        let keys = all.compactMap { try? TupleKey(bytes: $0) }
        #expect(keys.count > 500 && keys.allSatisfy { TupleKey(parts: $0.parts) == $0 })
        let deep = Bytes(
            [UInt8](repeating: 5, count: 30_000) + [UInt8](repeating: 0, count: 30_000))
        #expect(throws: TenonError.self) { try TupleKey(bytes: deep) }
    }

    @Test func `deeply nested keys stay distinct`() {
        let keys = [1, 2].map { (0..<12).reduce(TupleKey($0)) { key, _ in TupleKey(key) } }
        #expect(keys[0] < keys[1])
    }

    @Test func `a prefix has no key with a longer text`() throws {
        let range = ScanRange(prefix: TupleKey("a"))
        let keys = KeyInterval(lower: range.from, upper: range.to)
        let inside = [TupleKey("a"), TupleKey("a", 1), TupleKey("a\0b"), TupleKey("ab")]
        #expect(inside.map { keys.contains($0.tenonBytes) } == [true, true, false, false])
    }

    @Test func `a date has the same key after its round trip through JSON`() throws {
        var random = SeededGenerator(seed: 3)
        for _ in 0..<300 {
            let date = Date(timeIntervalSince1970: Double(random.below(1 << 52)) / 1e6 - 1e9)
            #expect(
                try TupleKey(Bytes(portableJSON: date).decoded(as: Date.self)) == TupleKey(date))
        }
        let date = Date(timeIntervalSince1970: 86_400.123)
        #expect(try Bytes(portableJSON: date) == "\"1970-01-02T00:00:00.123Z\"")
        #expect(try Bytes(json: date).decoded(as: Date.self) == date)
    }

    @Test func `versions, positions and errors suit other libraries`() throws {
        let position = WatchPosition(after: Version(1 << 60 + 1))
        #expect(try Bytes(json: Version(1 << 60)) == "\"\(1 << 60)\"")
        #expect(try Bytes(json: position).decoded(as: WatchPosition.self) == position)
        let error: any Error = TenonError(.conflict, .notApplied, "busy")
        #expect(error.localizedDescription == "conflict: busy")
    }
}
