import TenonCore
import Testing

@Suite struct SlotTableTests {
    /// A key whose few hashes lie around the end of the index.
    private struct Colliding: SlotKey, Hashable {
        let number: UInt64
        var slotHash: UInt32 { UInt32(number % 7) &- 3 }
    }

    @Test func `a table behaves like a dictionary, although hashes collide`() {
        var draws = SeededGenerator(seed: 1)
        var (table, model) = (SlotTable<Colliding, Int>(), [Colliding: Int]())
        for step in 0..<3_000 {
            let key = Colliding(number: draws.below(40))
            #expect(table.slot(of: key).map { table[$0] } == model[key])
            model[key] = draws.below(2) == 0 ? nil : step
            if model[key] == nil {
                table.remove(key)
            } else {
                table[table.findOrAdd(key, 0)] = step
            }
        }
        #expect(table.count == model.count && Set(table.slots.map(table.key)) == Set(model.keys))
    }

    @Test func `the hash of a key depends on each of its bytes, and on no other`() {
        func zeros(_ count: Int) -> [UInt8] { Array(repeating: 0, count: count) }
        let keys: [[UInt8]] = (0..<400).map { zeros($0 / 20) + [1] + zeros($0 % 20) }
        let hashes = keys.map { Bytes($0).slotHash }
        #expect(Set(hashes).count >= keys.count - 2)
        let framed: [Bytes] = keys.map { Bytes([7] + $0 + [7]) }
        #expect(framed.map { $0[1..<$0.count - 1].slotHash } == hashes)
    }
}
