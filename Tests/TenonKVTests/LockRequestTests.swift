import TenonCore
import TenonKV
import Testing

@Suite struct LockRequestTests {
    @Test func `keys are sorted and distinct, and a written key is not read`() {
        var draws = SeededGenerator(seed: 3)
        func drawKeys() -> [Bytes] { (0..<draws.below(7)).map { _ in [UInt8(draws.below(6))] } }
        for _ in 0..<200 {
            let (reads, writes) = (drawKeys(), drawKeys())
            let transaction = Transaction(
                conditions: [], then: reads.map { .get(key: $0) },
                else: writes.map { .put($0, "1") })
            let request = LockRequest(.transaction(transaction))
            #expect(request.writes == Set(writes).sorted())
            #expect(request.reads == Set(reads).subtracting(writes).sorted())
        }
    }

    @Test func `each deleted range is locked, whatever the order of the steps`() {
        let steps: [Operation] = [
            .deleteRange(from: "x", to: "z"), .deleteRange(from: "a", to: "m"),
            .deleteRange(from: "b", to: "c"),
        ]
        let request = LockRequest(.transaction(Transaction(conditions: [], then: steps)))
        #expect(
            request.ranges == [
                KeyInterval(lower: "a", upper: "m"), KeyInterval(lower: "x", upper: "z"),
            ])
        let keys: [Bytes] = ["a", "d", "m", "y", "z"]
        #expect(keys.filter { request.rangesExclude($0, in: .read) } == ["a", "d", "y"])
    }
}
