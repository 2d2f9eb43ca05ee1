import TenonCore
package import TenonDirectory
import TenonKV

/// The records of tablet 1 that this replica has written since its node last read the directory.
struct DirectoryWrites {
    /// The size of the writes from which the node scans tablet 1 instead, a page in each turn.
    private static let bytesMax = 1 << 20

    /// The last write of each key.
    private var last: [Bytes: VersionedChange] = [:]
    private var bytes = 0
    private var isComplete = true

    mutating func add(_ changes: [VersionedChange]) {
        for item in changes where isComplete {
            last[item.change.key] = item
            bytes += item.byteCount
            if case .deleteRange = item.change { isComplete = false }
            if bytes > Self.bytesMax { isComplete = false }
        }
        if !isComplete { last = [:] }
    }

    /// Returns the writes, which bring the records to `version`; nil if some are missing.
    func records(at version: Timestamp) -> ChangedRecords? {
        guard isComplete else { return nil }
        var records = ChangedRecords(version: version)
        for key in last.keys.sorted() {
            guard let item = last[key], case .put(_, let value) = item.change else {
                records.deleted.append(key)
                continue
            }
            records.written.append((key, StoredValue(bytes: value, version: item.version)))
        }
        return records
    }
}

extension Tablet {
    /// Returns the changes of tablet 1 since the last call, and collects the following ones.
    ///
    /// - Returns: nil at the first call, after a snapshot, and if the changes are too large.
    package func takeDirectoryWrites() -> ChangedRecords? {
        precondition(id == .directory, "tablet \(id) has no records of the directory")
        let writes = exchange(&applying.directoryWrites, with: DirectoryWrites())
        return writes?.records(at: machine.lastVersion)
    }
}

/// The fact by which orders take turns.
extension TabletStatus {
    /// Whether this leader has accepted a write of a client that it has not applied yet.
    package var hasWritesUnderWay: Bool {
        tablet.pending.acceptedBytes > 0 || !tablet.proposals.isEmpty
    }
}
