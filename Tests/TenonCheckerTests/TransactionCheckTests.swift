import TenonChecker
import TenonCore
import Testing

@Suite struct TransactionCheckTests {
    /// A transaction in the span `time`, which expects values and writes others.
    private func transaction(
        _ time: ClosedRange<UInt64>, expects: [Bytes: Bytes?], writes: [Bytes: Bytes],
        _ result: HistoryOperation.Result = .ok, scanned: [KeyInterval] = []
    ) -> HistoryOperation {
        let steps = Transaction(
            conditions: expects.map {
                KeyCondition(key: $0, condition: $1.map { .value($0) } ?? .absent)
            },
            scanned: scanned, then: writes.map { .put(key: $0, value: $1, condition: .none) })
        var operation = HistoryOperation(
            worker: 0, sentAt: Instant(nanoseconds: time.lowerBound),
            answeredAt: Instant(nanoseconds: time.upperBound), action: .transaction(steps),
            result: result)
        if result == .ok { operation.succeeded = true }
        return operation
    }

    private func get(_ time: UInt64, _ key: Bytes, _ value: Bytes) -> HistoryOperation {
        HistoryOperation(
            worker: 1, sentAt: Instant(nanoseconds: time), answeredAt: Instant(nanoseconds: time),
            action: .get(key: key), result: .ok, read: .value(value))
    }

    private func holds(_ operations: HistoryOperation...) -> Bool {
        let opening = transaction(
            0...1, expects: ["x": nil, "y": nil], writes: ["x": "0", "y": "0"])
        return TransactionCheck.violation(in: [opening] + operations) == nil
    }

    private func transfer(_ result: HistoryOperation.Result) -> HistoryOperation {
        transaction(2...5, expects: ["x": "0", "y": "0"], writes: ["x": "1", "y": "1"], result)
    }

    @Test func `a transaction takes effect at one instant within its span`() {
        #expect(holds(transfer(.ok), get(3, "x", "0"), get(4, "y", "1")))
        #expect(!holds(transfer(.ok), get(3, "x", "1"), get(4, "y", "0")))
        #expect(!holds(transfer(.ok), get(6, "x", "0")))
    }

    @Test func `a transaction of unknown outcome runs completely or not at all`() {
        #expect(holds(transfer(.unknown), get(8, "x", "0"), get(9, "y", "1")))
        #expect(!holds(transfer(.unknown), get(8, "x", "1"), get(9, "y", "0")))
    }

    @Test func `the value of a failed transaction is never read`() {
        #expect(!holds(transfer(.fail), get(8, "x", "1")))
    }

    @Test func `a phantom is found`() {
        func book(_ time: ClosedRange<UInt64>, _ key: Bytes, expects: [Bytes: Bytes?])
            -> HistoryOperation
        {
            transaction(
                time, expects: expects, writes: [key: "1"], scanned: [KeyInterval(upper: "m")])
        }
        let first = book(2...5, "a", expects: ["a": nil])
        #expect(!holds(first, book(2...5, "b", expects: ["b": nil])))
        #expect(holds(first, book(2...5, "b", expects: ["a": "1", "b": nil])))
        #expect(holds(first, book(2...5, "n", expects: ["n": nil])))
        #expect(!holds(first, book(6...7, "n", expects: ["n": nil])))
    }

    @Test func `a lost update and a write skew are found`() {
        let first = transaction(2...5, expects: ["x": "0", "y": "0"], writes: ["x": "1"])
        #expect(!holds(first, transaction(2...5, expects: ["x": "0"], writes: ["x": "2"])))
        #expect(
            !holds(first, transaction(2...5, expects: ["x": "0", "y": "0"], writes: ["y": "1"])))
        #expect(holds(first, transaction(2...5, expects: ["y": "0"], writes: ["y": "1"])))
    }
}
