import TenonClient
import TenonCore
import TenonText
import TenonWire

/// Writes the records of a plan to a keyspace, and compares the keyspace with the plan.
struct KeyspaceLoader: Sendable {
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

    /// The largest difference between the client's estimate and the time of a tablet.
    private static let clockErrorMax = TimeSpan.seconds(5)

    let plan: RestorePlan
    let target: any BackupTarget
    let client: TenonClient
    let keyspace: Keyspace
    /// The bound for the versions of the written values; nil for none.
    let floor: VersionFloor?
    /// Whether the values get their lifetimes.
    let keepsLifetimes: Bool
    /// Whether the keyspace is under a legal hold, so that it keeps overdue values (Rule H1).
    var isHeld = false
    /// Whether the keyspace was under a hold at the plan's version.
    var wasHeld = false

    /// Whether values that are due stay out of the keyspace.
    private var omitsOverdue: Bool { keepsLifetimes && !isHeld }

    /// Whether a load at `now` would leave out a value that lived at the plan's version.
    func omitsValues(at now: WallTime) async throws -> Bool {
        guard omitsOverdue else { return false }
        let start = wasHeld ? WallTime(milliseconds: 0) : plan.version.wallTime
        return try await plan.hasValue(endingAfter: start, through: now, in: target)
    }

    /// Writes all records whose lifetime has not ended. Several ranges take turns, so that the
    /// requests under way go to different tablets.
    ///
    /// - Parameter progress: receives the number of bytes so far.
    func load(progress: (Int) -> Void) async throws {
        let directory = try await client.describe(notBefore: .zero)
        let tablets = directory.keyspace(named: keyspace.name).map { directory.tablets(of: $0.id) }
        var batches = RestoreBatches(plan, in: target, tablets: tablets?.count ?? 1)
        try await withThrowingTaskGroup(of: Void.self) { group in
            let pace = BulkPace()
            var (underWay, total) = (0, 0)
            while let (batch, bytes) = try await batches.next() {
                while underWay >= pace.width, try await group.next() != nil { underWay -= 1 }
                underWay += 1
                group.addTask { try await write(batch, pace) }
                total += bytes
                progress(total)
            }
            try await group.waitForAll()
        }
    }

    private func write(_ batch: [StateReader.Record], _ pace: BulkPace) async throws {
        let now = try await client.wallTime()
        let living = batch.filter { !omitsOverdue || $0.due?.wallTime ?? .never > now }
        var lifetimes: [Int: TimeSpan] = [:]
        for (place, record) in living.enumerated() where keepsLifetimes {
            guard let due = record.due?.wallTime else { continue }
            lifetimes[place] = due.lifetime(from: now)
        }
        guard !living.isEmpty else { return }
        let versions = try await keyspace.putMany(
            living.map { ($0.key, $0.value) }, lifetimes: lifetimes, pace: pace)
        if let lowest = versions.min() { try floor?.require(lowest) }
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
        var now = WallTime(milliseconds: 0)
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
            } else if omitsOverdue, let due = record.due, try await hasPassed(due, knowing: &now) {
                result.expired += 1
            } else {
                result.missing += 1
            }
        }
        result.hasForeignData = !items.isEmpty
        return result
    }

    /// Whether a tablet may have reached `due`. Asks for the time only if `now` is too early.
    private func hasPassed(_ due: Timestamp, knowing now: inout WallTime) async throws -> Bool {
        if due.wallTime > now { now = try await client.wallTime() }
        return due.wallTime <= now.later(by: Self.clockErrorMax)
    }
}
