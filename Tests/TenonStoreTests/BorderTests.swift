import TenonCore
import TenonSimulator
import TenonStore
import Testing

/// The keys that divide a range into parts of a given size.
@Suite struct BorderTests {
    private func key(_ number: Int) -> Bytes { Bytes("k\(1_000 + number)") }

    @Test func `borders divide the new keys of a memtable within the range`() throws {
        let store = try StoreRig(SimulatedDisk(seed: 1), StoreConfiguration()).store
        // Each entry counts 1,000 bytes.
        let value = Bytes([UInt8](repeating: 1, count: 936))
        for number in 1...100 {
            store.put(.user(key(number)), value, at: Timestamp(UInt64(number)))
        }
        let range = StoreRange(from: .user(""), to: .user(key(50)))
        #expect(store.borders(in: range, after: .zero, every: 12_000) == [12, 24, 36, 48].map(key))
        #expect(store.borders(in: range, after: Timestamp(20), every: 12_000) == [32, 44].map(key))
    }
}
