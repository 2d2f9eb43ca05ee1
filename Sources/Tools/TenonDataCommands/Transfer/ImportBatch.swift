import TenonClient
import TenonCore

/// The records that an import writes with a single call of `putMany`.
///
/// Unsorted records belong to many tablets, so only a large batch fills its requests. A batch of
/// sorted records ends after one request. The requests of larger batches would overtake each other
/// by a whole memtable, and the stores would have to merge their tables (Docs/Design/Storage.md).
struct ImportBatch {
    struct Record: Sendable {
        let key: Bytes
        let value: Bytes
        let line: Int
        var expiresAt: WallTime?

        var byteCount: Int { key.count + value.count }

        /// Returns the rest of the lifetime, within the limits of a write; nil if there is none.
        func lifetime(at now: WallTime) -> TimeSpan? {
            guard let expiresAt else { return nil }
            let left = Int(expiresAt.milliseconds) - Int(now.milliseconds)
            return .milliseconds(min(max(1, left), Limits.lifetimeMax.wholeMilliseconds))
        }
    }

    /// The largest size of the keys and values, in bytes. A larger record gets a batch of its own.
    private static let bytesMax = 4 << 20

    private let recordsMax: Int
    private(set) var records: [Record] = []
    private var byteCount = 0
    private var isSorted = true

    init(recordsMax: Int) {
        self.recordsMax = recordsMax
    }

    func hasRoom(for record: Record) -> Bool {
        guard !records.isEmpty else { return true }
        let (count, bytes) = (records.count + 1, byteCount + record.byteCount)
        guard count <= recordsMax, bytes <= ImportBatch.bytesMax else { return false }
        guard isSorted else { return true }
        return count <= Keyspace.putsOfRequestMax && bytes <= Keyspace.bytesOfRequestMax
    }

    mutating func append(_ record: Record) {
        if let last = records.last, record.key < last.key { isSorted = false }
        records.append(record)
        byteCount += record.byteCount
    }

    /// Returns the records, and begins the next batch.
    mutating func take() -> [Record] {
        defer { self = ImportBatch(recordsMax: recordsMax) }
        return records
    }
}
