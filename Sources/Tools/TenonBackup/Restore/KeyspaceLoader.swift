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
        /// The records of the backup that the keyspace lacks.
        var missing = 0
        /// The digest of the keys and values that the backup and the keyspace share.
        var digest = Digest()
        /// Whether the keyspace has a key or a value that the backup lacks.
        var hasForeignData = false
    }

    /// The largest difference between the clock of this machine and the cluster's time.
    private static let clockErrorMax = TimeSpan.seconds(5)

    let plan: RestorePlan
    let target: any BackupTarget
    let keyspace: Keyspace
    /// Whether the keyspace is under a legal hold, so that it keeps overdue values (Rule H1).
    var isHeld = false

    /// Writes all records whose lifetime has not ended. Several ranges take turns, so that the
    /// requests under way go to different tablets.
    ///
    /// - Parameter progress: receives the number of bytes so far.
    func load(progress: (Int) -> Void) async throws {
        var batches = RestoreBatches(plan, in: target)
        try await withThrowingTaskGroup(of: Void.self) { group in
            let pace = BulkPace()
            var (underWay, total) = (0, 0)
            while let (batch, bytes) = try await batches.next() {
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
        var pages = PacedPages(of: ScanRange(), at: nil, in: keyspace)
        do {
            let result = try await compare(with: &pages)
            await pages.close()
            return result
        } catch {
            await pages.close()
            throw error
        }
    }

    private func compare(with pages: inout PacedPages) async throws -> Comparison {
        let reader = StateReader(plan, in: target)
        var (result, items) = (Comparison(), ArraySlice<Item>())
        while true {
            while items.isEmpty, let page = try await pages.next() { items = page.items[...] }
            guard let record = try await reader.next() else { break }
            if let found = items.first, found.key <= record.key {
                guard found.key == record.key, found.value.bytes == record.value else { break }
                items.removeFirst()
                result.digest.combine(record.key)
                result.digest.combine(record.value)
                result.records += 1
                result.bytes += record.key.count + record.value.count
            } else if !isHeld, let due = record.due,
                due.wallTime <= WallTime.now.later(by: Self.clockErrorMax)
            {
                result.expired += 1
            } else {
                result.missing += 1
            }
        }
        result.hasForeignData = !items.isEmpty
        return result
    }
}
