import TenonCore
import Testing

@testable import TenonDataCommands
@testable import tenon

@Suite struct `The batches of an import` {
    /// Returns the number of records in each batch.
    private func counts(of keys: [Int], valueBytes: Int, recordsMax: Int = 4_096) -> [Int] {
        let value = Bytes([UInt8](repeating: 1, count: valueBytes))
        var batch = ImportBatch(recordsMax: recordsMax)
        var counts: [Int] = []
        for key in keys {
            let record = ImportBatch.Record(key: Bytes("\(10_000 + key)"), value: value, line: 1)
            if !batch.hasRoom(for: record) { counts.append(batch.take().count) }
            batch.append(record)
        }
        return counts + [batch.take().count]
    }

    @Test func `sorted records end a batch after one request`() {
        #expect(counts(of: Array(0..<1_100), valueBytes: 1_000) == [512, 512, 76])
        #expect(counts(of: Array(0..<25), valueBytes: 100_000) == [10, 10, 5])
    }

    @Test func `an unsorted record enlarges only its own batch`() {
        #expect(counts(of: [1] + Array(0..<4_700), valueBytes: 10) == [4_096, 512, 93])
        #expect(counts(of: [1] + Array(0..<55), valueBytes: 100_000) == [41, 10, 5])
    }

    @Test func `a repeated key waits for its batch, also after ascending keys`() {
        let first = [ImportBatch.Record(key: "a", value: "", line: 1)]
        let second = [ImportBatch.Record(key: "b", value: "", line: 2)]
        var keys = KeysInFlight()
        for batch in [first, second] {
            keys.note(batch[0].key)
            #expect(!keys.mayContain(batch[0].key))
            keys.add(batch)
        }
        keys.note("b")
        keys.remove(first)
        #expect(keys.mayContain("b"))
        keys.remove(second)
        #expect(!keys.mayContain("b"))
        keys.add(second)
        #expect(keys.mayContain("b") && !keys.mayContain("a"))
    }

    @Test func `the bound of the user holds, and a large record stands alone`() {
        #expect(counts(of: Array(0..<5), valueBytes: 10, recordsMax: 2) == [2, 2, 1])
        #expect(counts(of: [1, 0], valueBytes: 4 << 20) == [1, 1])
    }
}
