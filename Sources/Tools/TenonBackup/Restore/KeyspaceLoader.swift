import TenonClient
import TenonCore
import TenonText

/// Writes the records of a plan to a keyspace, and compares the keyspace with the plan.
struct KeyspaceLoader {
    /// The result of a comparison.
    struct Comparison {
        var records = 0
        /// The size of the keys and values, in bytes.
        var bytes = 0
        /// The records of the backup whose lifetime has ended since.
        var expired = 0
        /// The digests of the keys and values in the backup, and in the keyspace.
        var (expected, found) = (Digest(), Digest())
        /// Whether the keyspace has a key or a value that the backup lacks.
        var hasForeignData = false
    }

    /// The bounds of a batch: its size in bytes, and its number of records.
    private static let batchBytes = 512 << 10
    private static let batchRecords = 512
    /// The largest difference between the clock of this machine and the cluster's time.
    private static let clockErrorMax = TimeSpan.seconds(5)

    let plan: RestorePlan
    let target: any BackupTarget
    let keyspace: Keyspace
    /// Whether the keyspace is under a legal hold, so that it keeps overdue values (Rule H1).
    var isHeld = false

    /// Writes all records whose lifetime has not ended.
    ///
    /// - Parameter progress: receives the number of bytes so far.
    func load(progress: (Int) -> Void) async throws {
        let reader = StateReader(plan, in: target)
        try await withThrowingTaskGroup(of: Void.self) { group in
            let pace = BulkPace()
            var (underWay, total) = (0, 0)
            while let (batch, bytes) = try await nextBatch(of: reader) {
                while underWay >= pace.width, try await group.next() != nil { underWay -= 1 }
                underWay += 1
                group.addTask { [keyspace, isHeld] in
                    try await KeyspaceLoader.write(batch, to: keyspace, isHeld: isHeld, pace)
                }
                total += bytes
                progress(total)
            }
            try await group.waitForAll()
        }
    }

    private func nextBatch(of reader: StateReader) async throws -> ([StateReader.Record], Int)? {
        var (batch, bytes) = ([StateReader.Record](), 0)
        while bytes < Self.batchBytes, batch.count < Self.batchRecords,
            let record = try await reader.next()
        {
            batch.append(record)
            bytes += record.key.count + record.value.count
        }
        return batch.isEmpty ? nil : (batch, bytes)
    }

    private static func write(
        _ batch: [StateReader.Record], to keyspace: Keyspace, isHeld: Bool, _ pace: BulkPace
    )
        async throws
    {
        let now = WallTime.now
        let living = batch.filter { isHeld || $0.due?.wallTime ?? .never > now }
        var lifetimes: [Int: TimeSpan] = [:]
        for (place, record) in living.enumerated() {
            guard let due = record.due?.wallTime else { continue }
            let left = min(
                max(due.milliseconds, now.milliseconds + 1) - now.milliseconds,
                UInt64(Limits.lifetimeMax.wholeMilliseconds))
            lifetimes[place] = .milliseconds(Int(left))
        }
        guard !living.isEmpty else { return }
        try await keyspace.putMany(
            living.map { ($0.key, $0.value) }, lifetimes: lifetimes, pace: pace)
    }

    /// Reads the backup and the keyspace side by side. Ends early at foreign data.
    func compare() async throws -> Comparison {
        let reader = StateReader(plan, in: target)
        var items = keyspace.scan().makeAsyncIterator()
        var (result, item) = (Comparison(), try await items.next())
        while let record = try await reader.next() {
            if let found = item, found.key <= record.key {
                result.found.combine(found.key)
                result.found.combine(found.value.bytes)
                guard found.key == record.key, found.value.bytes == record.value else { break }
                item = try await items.next()
            } else if !isHeld, let due = record.due,
                due.wallTime <= WallTime.now.later(by: Self.clockErrorMax)
            {
                result.expired += 1
                continue
            }
            result.expected.combine(record.key)
            result.expected.combine(record.value)
            result.records += 1
            result.bytes += record.key.count + record.value.count
        }
        result.hasForeignData = item != nil
        return result
    }
}
