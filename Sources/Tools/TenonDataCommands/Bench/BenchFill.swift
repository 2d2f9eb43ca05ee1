import TenonClient
import TenonCore
import TenonTerminal

/// Stores many computed records before a measurement, in parallel batches.
struct BenchFill: Sendable {
    typealias Record = (key: Bytes, value: Bytes)

    let keyspace: Keyspace
    /// The approximate size of a record.
    let recordBytes: Int

    private static let putsOfBatchMax = 4_096
    private static let batchesInFlight = 16
    /// The largest total size of the values in a batch of puts, or in a read. Without this bound,
    /// parallel batches of large values would not fit into memory.
    private static let batchBytesMax = 4 << 20

    /// Returns the number of values of this size that fit into a batch, from 1 to `limit`.
    static func batchCount(ofSize bytes: Int, limit: Int) -> Int {
        min(limit, max(1, batchBytesMax / max(1, bytes)))
    }

    /// Stores the records with the numbers below `count`.
    ///
    /// - Parameters:
    ///   - name: the records' name in the line of progress.
    ///   - lifetime: the TTL of each record; nil for none.
    ///   - stored: gets the first number and the versions of each stored batch.
    func store(
        _ count: UInt64, _ name: String, lifetime: TimeSpan? = nil,
        record: @escaping @Sendable (UInt64) -> Record,
        stored: (UInt64, [Version]) -> Void = { _, _ in }
    ) async throws {
        defer { Console.progressEnded() }
        let batch = Self.batchCount(ofSize: recordBytes, limit: Self.putsOfBatchMax)
        try await withThrowingTaskGroup(of: (UInt64, [Version]).self) { group in
            for (number, start) in stride(from: 0, to: count, by: batch).enumerated() {
                if number >= Self.batchesInFlight, let (first, versions) = try await group.next() {
                    stored(first, versions)
                    Console.progress("filling in: \(first) of \(count) \(name)")
                }
                let numbers = start..<min(count, start + UInt64(batch))
                group.addTask { (start, try await put(numbers.map(record), lifetime)) }
            }
            for try await (first, versions) in group { stored(first, versions) }
        }
    }

    private func put(_ records: [Record], _ lifetime: TimeSpan?) async throws -> [Version] {
        var lifetimes: [Int: TimeSpan] = [:]
        for index in records.indices { lifetimes[index] = lifetime }
        return try await keyspace.putMany(records, lifetimes: lifetimes, timeout: .seconds(60))
    }
}
