import TenonCore
import TenonWire
import Testing

@testable import TenonClient

/// The reads and scans of a transaction's closure.
@Suite struct TransactionViewTests {
    private func items(_ keys: [Bytes]) -> [Item] {
        keys.map { Item(key: $0, value: StoredValue(bytes: "5", version: Timestamp(7))) }
    }

    @Test(arguments: [false, true])
    func `A scan shows own writes, and depends only on the keys up to its limit`(isReversed: Bool)
        throws
    {
        var view = TransactionView()
        for key in ["a", "e"] { view.write(TransactionStep.delete(key).operation) }
        view.write(TransactionStep.put("c", "own").operation)
        view.write(TransactionStep.add(1, to: "b").operation)
        let seen = try view.read(
            items(["a", "b", "d", "e"]), in: .everything, isReversed: isReversed, limit: 2,
            isConfirmed: true)
        #expect(seen.map(\.value.text) == [isReversed ? "5" : "6", "own"])
        let passed = isReversed ? KeyInterval(lower: "c") : KeyInterval(upper: "c\0")
        #expect(view.premise.scanned == [passed])
        #expect(view.premise.conditions.map(\.key) == (isReversed ? ["d", "e"] : ["a", "b"]))
    }

    @Test func `The first read of a key counts, whatever later pages show`() throws {
        var view = TransactionView()
        view.read("x", nil, isConfirmed: true)
        _ = try view.read(
            items(["a"]), in: KeyInterval(upper: "m"), isReversed: false, limit: 9,
            isConfirmed: true)
        let seen = try view.read(
            items(["b", "n", "x"]), in: .everything, isReversed: false, limit: 9, isConfirmed: true)
        #expect(seen.map(\.key) == ["a", "n"] && view.knows("b") && view.value(of: "b") == nil)
        #expect(view.premise.conditions.map(\.key) == ["a", "n", "x"])
        #expect(view.premise.scanned == [.everything])
    }

    @Test func `A scan that no commit could confirm fails at once`() {
        var view = TransactionView()
        let page = items((0...Limits.transactionOperationsMax).map { Bytes("\($0)") })
        let error = #expect(throws: TenonError.self) {
            try view.read(page, in: .everything, isReversed: false, limit: .max, isConfirmed: true)
        }
        #expect(error?.kind == .tooLarge)
    }
}
