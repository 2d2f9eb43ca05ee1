import TenonCore
import TenonTransfer
import Testing

@Suite struct WideFileTests {
    private func header(columns: Int) -> String {
        (["id"] + (1..<columns).map { "column \($0)" }).joined(separator: ",") + "\n"
    }

    @Test func `a header may be longer than the sample`() {
        let file = header(columns: 6_000) + "a" + String(repeating: ",", count: 5_999) + "last\n"
        Reading(file) { ($0.key, $0.value) = ("id", "column 5999") }.expect("a=last")
    }

    @Test func `too many columns are refused with their cause`() {
        Reading("id" + String(repeating: ",a", count: 16_384) + "\n1,2\n") { $0.key = "id" }
            .expectError(line: 1, "over 16384 cells")
    }

    @Test func `short rows under a wide header arrive in portions`() throws {
        var options = ReadOptions()
        options.key = "id"
        var reader = RecordReader(options)
        let file = header(columns: 2_000) + (1...400).map { "\($0),x\n" }.joined()
        var portions = [try reader.read(Array(file.utf8)), try reader.read([])]
        while reader.isPaused { portions.append(try reader.resume()) }
        let sizes = portions.map { portion in
            portion.compactMap {
                if case .record(let record, _) = $0 { record.value.count } else { nil }
            }
        }
        #expect(sizes.joined().count == 400 && sizes.joined().reduce(0, +) > 12 << 20)
        #expect(sizes.allSatisfy { $0.reduce(0, +) < 5 << 20 })
    }
}
