import TenonClient
import TenonCore

/// The records of a plan in batches, from several ranges of keys in turn.
struct RestoreBatches {
    /// The bounds of a batch: its size in bytes, and its number of records.
    private static let batchBytes = 512 << 10
    private static let batchRecords = 512

    private let recordsMax: Int
    /// The readers that have records left. The first one has its turn.
    private var readers: [StateReader]

    /// Prepares batches of at most `recordsMax` records.
    ///
    /// - Parameter tablets: the number of tablets that take the records. There are no more ranges,
    ///   because a tablet needs no compaction if its keys arrive in their order.
    init(
        _ plan: RestorePlan, in target: any BackupTarget, tablets: Int,
        recordsMax: Int = batchRecords
    ) {
        let ranges = plan.ranges(atMost: min(tablets, BulkPace.widthMax))
        readers = ranges.map { StateReader(plan, in: target, keys: $0, oneOf: ranges.count) }
        self.recordsMax = recordsMax
    }

    /// Returns the next records in the order of keys, and their bytes; nil after the last batch.
    mutating func next() async throws -> (records: [StateReader.Record], bytes: Int)? {
        while !readers.isEmpty {
            let reader = readers.removeFirst()
            var (batch, bytes) = ([StateReader.Record](), 0)
            while bytes < Self.batchBytes, batch.count < recordsMax,
                let record = try await reader.next()
            {
                batch.append(record)
                bytes += record.key.count + record.value.count
            }
            guard !batch.isEmpty else { continue }
            readers.append(reader)
            return (batch, bytes)
        }
        return nil
    }
}
