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
}
