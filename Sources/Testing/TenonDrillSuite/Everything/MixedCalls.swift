import TenonClient
import TenonCore
import TenonText

/// Calls of the client library that leave their answers in a journal.
struct MixedCalls: Sendable {
    /// A scan between two pages. Each copy of the value can continue by itself.
    struct Cursor: Sendable {
        fileprivate var read: MixedHistory.Read
        fileprivate let limit: Int
        fileprivate var version: Version?
        fileprivate var token: ScanToken?

        fileprivate var range: ScanRange {
            ScanRange(from: read.keys.lower, to: read.keys.upper, isReversed: read.isReversed)
        }
    }

    /// The number of pages after which a scan must have repeated keys, and ends.
    private static let pagesMax = 500
    /// The size of a value. The values must fill memtables, so that the nodes have tables.
    private static let valueBytes = 400

    let keyspace: Keyspace
    let journal: MixedJournal

    /// Returns a step that puts a value that no other step has.
    func newPut(_ key: Bytes, lifetime: TimeSpan? = nil) -> MixedHistory.Step {
        let text = "\(journal.nextTick())" + String(repeating: ".", count: MixedCalls.valueBytes)
        return .put(key, Bytes(text), lifetime: lifetime)
    }

    /// Runs steps as one transaction, and returns its version; nil if the lock is lost.
    @discardableResult
    func write(_ steps: [MixedHistory.Step], under lock: HeldLock? = nil, timeout: Duration? = nil)
        async throws -> Version?
    {
        let begin = journal.nextTick()
        func record(_ outcome: MixedHistory.Outcome) {
            let held = lock.map {
                Item(key: $0.key, value: StoredValue(bytes: $0.value, version: $0.token))
            }
            let write = MixedHistory.Write(
                steps: steps, lock: held, outcome: outcome, ticks: begin...journal.nextTick())
            journal.record { $0.writes.append(write) }
            if outcome == .unknown { journal.count(.unknownOutcome) }
        }
        do throws(TenonError) {
            let result = try await keyspace.transaction(
                if: lock.map { [$0.condition] } ?? [], then: steps.map(MixedCalls.operation),
                timeout: timeout)
            record(result.succeeded ? .applied(result.version) : .conditionFailed(result.version))
            return result.succeeded ? result.version : nil
        } catch {
            record(error.outcome == .unknown ? .unknown : .notApplied)
            throw error
        }
    }

    private static func operation(of step: MixedHistory.Step) -> TenonCore.Operation {
        switch step {
        case .put(let key, let value, nil): .put(key: key, value: value, condition: .none)
        case .put(let key, let value, let span?):
            .putExpiring(key: key, value: value, lifetime: span)
        case .add(let amount, let key): .add(Addition(key: key, amount: amount))
        case .append(let value, let prefix):
            .append(AppendedKey(prefix: prefix, tieBreaker: 0), value: value)
        case .deleteRange(let keys): .deleteRange(from: keys.lower, to: keys.upper)
        }
    }

    /// Deletes a range, and records the version of each atomic write.
    func delete(_ keys: KeyInterval) async throws {
        let begin = journal.nextTick()
        func record(_ versions: [Version]?) {
            let deletion = MixedHistory.Deletion(
                keys: keys, versions: versions, ticks: begin...journal.nextTick())
            journal.record { $0.deletions.append(deletion) }
        }
        do throws(TenonError) {
            let result = try await keyspace.deleteRange(from: keys.lower, to: keys.upper)
            record(result.points.map(\.version))
        } catch {
            if error.outcome == .unknown { record(nil) }
            throw error
        }
    }

    func get(_ key: Bytes) async throws {
        let begin = journal.nextTick()
        let answer = try await keyspace.read(key)
        let items = answer.value.map { [Item(key: key, value: $0)] } ?? []
        let read = MixedHistory.Read(
            keys: KeyInterval(lower: key, upper: key.successor),
            pages: [(answer.at.version, items)], ticks: begin...journal.nextTick())
        journal.record { $0.reads.append(read) }
    }

    /// Scans a range, and returns the scan as it was between each two pages.
    @discardableResult
    func scan(_ keys: KeyInterval, limit: Int, isReversed: Bool, atOneVersion: Bool) async throws
        -> [Cursor]
    {
        let begin = journal.nextTick()
        var cursor = Cursor(
            read: MixedHistory.Read(keys: keys, isReversed: isReversed, ticks: begin...begin),
            limit: limit)
        if atOneVersion { cursor.version = try await keyspace.holdNewestVersion(of: cursor.range) }
        return try await finish(cursor)
    }

    /// Reads the remaining pages of a scan, and returns the scan as it was between them.
    @discardableResult
    func finish(_ start: Cursor) async throws -> [Cursor] {
        var (cursor, stops) = (start, [Cursor]())
        repeat {
            let page = try await keyspace.scanPage(
                cursor.range, limit: cursor.limit, at: cursor.version, page: cursor.token)
            cursor.read.pages.append((cursor.version ?? page.at.version, page.items))
            cursor.token = page.next
            stops.append(cursor)
        } while cursor.token != nil && stops.count < MixedCalls.pagesMax
        cursor.read.ticks = cursor.read.ticks.lowerBound...journal.nextTick()
        journal.record { [read = cursor.read] in $0.reads.append(read) }
        return stops.dropLast()
    }

    /// Reads all values and lifetimes of a keyspace that should have the content of `version`.
    func readCopy(named name: String, of version: Version) async throws {
        var copy = MixedHistory.Copy(name: name, version: version, readBefore: .zero)
        for try await item in keyspace.scan() {
            guard let value = try await keyspace.getWithLifetime(item.key) else { continue }
            copy.values[item.key] = value.stored.bytes
            if value.expiresIn != nil { copy.expiring.insert(item.key) }
        }
        // The cluster's time can be ahead of this process by the clock bound of Rule S2.
        copy.readBefore = Version(WallTime.now.later(by: .milliseconds(500)))
        journal.record { [copy] in $0.copies.append(copy) }
    }
}
