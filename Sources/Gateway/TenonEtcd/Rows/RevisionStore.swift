import TenonCore
import TenonEtcdMessages
import TenonWire

/// The keys of etcd with their history, on top of rows.
final class RevisionStore {
    /// The memory of changes at which a row of the log ends. A read of the past decodes whole rows.
    private static let logRowBytes = 16 << 10
    /// The size of values after which a read ends, because it occupies the node's thread.
    private static let readBytesMax = 1 << 20
    /// The rows that the index learns in one turn of the executor.
    private static let learnedRowsMax = 1_000

    let view: RowView
    var head: HeadRow
    /// The live keys, including the changes since the last commit.
    var index = KeyIndex()
    /// The changes since the last commit.
    private var changes: [KeyChange] = []
    private var changeBytes = 0
    /// The value of `changeBytes` at which the last row of the log began.
    private var logRowStart = 0

    init(_ view: RowView, _ head: HeadRow) {
        self.view = view
        self.head = head
    }

    /// An estimate of the memory of all writes since the last commit.
    var pendingBytes: Int { changeBytes + view.stagedBytes }

    // MARK: Reads

    /// Returns the newest record of a key, which may be that of its deletion.
    func record(of key: Bytes) async throws -> KeyRecord? {
        let row = try await view.row(RowKey.record.key(name: key))
        return row.isEmpty ? nil : try KeyRecord(decoding: row)
    }

    /// Passes the keys that existed at `revision` to `body`, in order, while it returns true.
    /// Not inlined, for the reason at ``AnswerMeter/add(_:)``.
    ///
    /// - Parameter deleted: the sorted keys of `span` that were deleted after a past `revision`.
    ///   Without them, a read of the past scans all records.
    @inline(never)
    func visit(
        _ span: KeySpan, at revision: Int64 = .max, deleted: [Bytes]? = nil, pageRows: Int = 2_000,
        _ body: ([KeyState]) async throws -> Bool
    ) async throws {
        if span.isSingle {
            guard let record = try await record(of: span.lower) else { return }
            _ = try await body(rewind([KeyState(key: span.lower, record: record)], to: revision))
            return
        }
        let usesIndex = revision >= head.revision || deleted != nil
        var (rest, revived, goesOn) = (span, (deleted ?? [])[...], true)
        while goesOn {
            var (keys, next) = usesIndex ? index.start(of: rest, limit: pageRows) : (nil, nil)
            if let bound = revived.dropFirst(pageRows).first, next.map({ bound < $0 }) ?? true {
                (keys, next) = (keys?.filter { $0 < bound }, bound)
            }
            let more = revived.prefix { key in next.map { key < $0 } ?? true }
            revived = revived.dropFirst(more.count)
            if let keys {
                let states = try await states(of: more.isEmpty ? keys : Set(keys + more).sorted())
                goesOn = try await body(rewind(states, to: revision))
            } else {
                let (from, to) = Self.recordRows(from: rest.lower, to: next ?? span.upper)
                try await view.scan(from: from, to: to, pageRows: max(pageRows, 100)) { rows in
                    goesOn = try await body(rewind(rows.map(Self.state), to: revision))
                    return goesOn
                }
            }
            guard let next else { return }
            rest.lower = next
        }
    }

    /// Returns the newest records of keys that have one.
    func states(of keys: [Bytes]) async throws -> [KeyState] {
        let rows = try await view.rows(keys.map { RowKey.record.key(name: $0) })
        return try zip(keys, rows).map { key, row in
            guard !row.isEmpty else { throw KeyspaceProblem.missingRow }
            return KeyState(key: key, record: try KeyRecord(decoding: row))
        }
    }

    /// Lets the index learn one page, and returns its end. No write may wait for its commit.
    func learn(from: Bytes, to: Bytes?, for span: KeySpan) async throws -> Bytes? {
        let rows = Self.recordRows(from: from, to: to)
        let page = try await view.committedPage(
            from: rows.from, to: rows.to, limit: Self.learnedRowsMax)
        let end = page.next?.dropping(RowKey.prefixBytes) ?? to
        let live = try page.rows.map(Self.state).filter(\.record.isLive)
        index.learn(live.map { $0.key.compacted() }, from: from, to: end, for: span)
        return end
    }

    private static func recordRows(from: Bytes, to: Bytes?) -> (from: Bytes, to: Bytes) {
        (RowKey.record.key(name: from), to.map { RowKey.record.key(name: $0) } ?? RowKey.record.end)
    }

    private static func state(of row: (key: Bytes, value: Bytes)) throws -> KeyState {
        KeyState(
            key: row.key.dropping(RowKey.prefixBytes), record: try KeyRecord(decoding: row.value))
    }

    /// Undoes all changes after `revision`, and returns the keys that existed then.
    func rewind(_ newest: [KeyState], to revision: Int64) async throws -> [KeyState] {
        if newest.allSatisfy({ $0.record.modified <= revision && $0.record.isLive }) {
            return newest
        }
        var states = newest
        while true {
            let steps = states.indices.lazy.compactMap { [states] index in
                states[index].record.trail.first { $0.revision > revision }.map { (index, $0) }
            }
            // The bound keeps the rows of one round within a few MiB.
            let wanted = Array(Dictionary(grouping: steps) { $0.1.row }.prefix(256))
            guard !wanted.isEmpty else { return states.filter(\.record.isLive) }
            for (group, row) in zip(wanted, try await view.rows(wanted.map(\.key))) {
                // A row that is absent belongs to the next commit.
                let logged = row.isEmpty ? changes : try KeyChange.list(in: row)
                for (index, place) in group.value {
                    let key = states[index].key
                    guard let change = logged.first(where: { $0.place == place && $0.key == key })
                    else { throw KeyspaceProblem.missingRow }
                    states[index] =
                        KeyState(key: key, record: change.previous ?? KeyRecord()).compacted
                }
            }
        }
    }

    /// Returns the values of records. The caller bounds their size.
    func values(of states: [KeyState]) async throws -> [Bytes] {
        var (found, keys, bytes): ([Bytes], [Bytes], Int) = ([], [], 0)
        for state in states {
            guard let key = state.record.valueRow else { continue }
            keys.append(key)
            bytes += state.record.valueBytes
            guard bytes >= Self.readBytesMax else { continue }
            found += try await view.rows(keys)
            (keys, bytes) = ([], 0)
        }
        if !keys.isEmpty { found += try await view.rows(keys) }
        var rows = found.makeIterator()
        return try states.map { state in
            if case .inline(let value) = state.record.content { return value }
            guard let row = rows.next(), !row.isEmpty else { throw KeyspaceProblem.missingRow }
            return row
        }
    }

    /// Returns keys in the form of the protocol. The caller bounds their size.
    func messages(of states: [KeyState], withValues: Bool = true) async throws -> [EtcdKeyValue] {
        let values = withValues ? try await values(of: states) : []
        return states.indices.map { index in
            let record = states[index].record
            var message = EtcdKeyValue()
            message.key = states[index].key.field
            message.createRevision = record.created
            message.modRevision = record.modified
            message.version = record.version
            message.lease = record.lease
            if withValues { message.value = values[index].field }
            return message
        }
    }

    // MARK: Writes

    /// Returns the content of a new record. Each record has its own row for a long value.
    func stage(value: Bytes) -> KeyRecord.Content {
        guard value.count > KeyRecord.inlineBytesMax else { return .inline(value) }
        head.serial += 1
        view.stage(RowKey.value.key(head.serial), value)
        return .row(serial: head.serial, count: value.count)
    }

    /// Changes a key, and logs the change. The record's revision becomes the current one.
    func change(_ key: Bytes, from previous: KeyRecord?, to next: KeyRecord) throws(EtcdError) {
        guard pendingBytes < EtcdLimits.changeBytesMax else { throw .changeTooLarge }
        let last = changes.last?.place
        var place = LogPlace(revision: next.modified, serial: last?.serial ?? 0)
        if place.group != last?.group || changeBytes - logRowStart >= Self.logRowBytes {
            head.serial += 1
            (place.serial, logRowStart) = (head.serial, changeBytes)
        }
        var change = KeyChange(key: key, record: next, previous: previous)
        change.record.follow(previous, at: place)
        replace(key, previous, by: change.record)
        head.revision = next.modified
        changeBytes += change.footprint
        changes.append(change)
        if change.isShift { index.note(key, isLive: next.isLive) }
    }

    /// Deletes keys, and logs the deletions.
    func delete(_ states: [KeyState], at revision: Int64) async throws {
        var deletion = KeyRecord()
        deletion.modified = revision
        try await compute(rows: states.count) {
            for state in states.lazy.map(\.compacted) {
                try change(state.key, from: state.record, to: deletion)
            }
        }
    }

    /// Moves long work to another thread. The executor's own also serves connections and renewals.
    private func compute(rows: Int, _ work: () throws -> Void) async throws {
        guard rows >= 1_000 else { return try work() }
        try await withTaskExecutorPreference(globalConcurrentExecutor) {
            await Task.yield()
            try work()
        }
        await Task.yield()
    }

    /// Sets the record of a key without an entry in the log.
    func replace(_ key: Bytes, _ previous: KeyRecord?, by record: KeyRecord) {
        var writer = ByteWriter(capacity: record.footprint)
        record.encode(to: &writer)
        view.stage(RowKey.record.key(name: key), Bytes(writer.take()))
        if let previous, previous.isLive {
            head.liveBytes -= Int64(key.count + previous.valueBytes)
        }
        if record.isLive { head.liveBytes += Int64(key.count + record.valueBytes) }
        let oldLease = previous?.lease ?? 0
        guard oldLease != record.lease else { return }
        if oldLease != 0 { view.stage(RowKey.attachment.key(oldLease, name: key), Bytes()) }
        if record.lease != 0 {
            view.stage(RowKey.attachment.key(record.lease, name: key), RowKey.present)
        }
    }

    /// Runs `body`, and takes its writes back if it throws.
    func atomically<Value>(_ body: () async throws -> Value) async throws -> Value {
        let (counters, writeCount) = ((head, changeBytes, logRowStart), view.writeCount)
        let changeCount = changes.count
        do {
            return try await body()
        } catch {
            (head, changeBytes, logRowStart) = counters
            keepChanges(changeCount)
            view.keepWrites(writeCount)
            throw error
        }
    }

    /// Takes back all writes since the commit of `committed`.
    func revert(to committed: HeadRow) {
        (head, changeBytes) = (committed, 0)
        keepChanges(0)
        view.keepWrites(0)
    }

    private func keepChanges(_ count: Int) {
        while changes.count > count, let change = changes.popLast() {
            if change.isShift { index.note(change.key, isLive: !change.record.isLive) }
        }
    }

    /// Commits all writes, and returns their changes.
    ///
    /// With `defersJournal`, the rows of a large commit wait for ``applyJournalPart(through:)``.
    @discardableResult
    func commit(
        through tenure: inout Tenure, usingReserve: Bool = false, defersJournal: Bool = false
    )
        async throws -> [KeyChange]
    {
        let isDeferred = defersJournal && view.staged.count > Tenure.partStepsMax
        var writes: [(key: Bytes, value: Bytes)] = []
        try await compute(rows: isDeferred ? view.staged.count : 0) {
            stageLog()
            writes = isDeferred ? view.staged.sorted { $0.key < $1.key } : Array(view.staged)
        }
        // The journal would later overwrite the newer row.
        if writes.contains(where: { view.journaled($0.key) != nil }) {
            try await tenure.applyJournal()
        }
        try await tenure.commit(writes, head, usingReserve: usingReserve, defersJournal: isDeferred)
        try await compute(rows: isDeferred ? writes.count : 0) {
            view.committed(at: tenure.version)
        }
        if isDeferred { view.journal = writes }
        follow(tenure)
        defer { (changes, changeBytes) = ([], 0) }
        return changes
    }

    /// Applies the next part of a deferred journal. No write may wait for its commit.
    func applyJournalPart(through tenure: inout Tenure) async throws {
        guard !view.journal.isEmpty else { return }
        try await tenure.applyJournal(partsMax: 1)
        follow(tenure)
    }

    private func follow(_ tenure: Tenure) {
        (head, view.version) = (tenure.head, tenure.version)
        if head.journalParts == 0 { view.journal = [] }
    }

    private func stageLog() {
        var rest = changes[...]
        while let place = rest.first?.place {
            var writer = ByteWriter(capacity: min(changeBytes, Self.logRowBytes))
            while rest.first?.place?.serial == place.serial {
                rest.removeFirst().encode(to: &writer)
            }
            view.stage(place.row, Bytes(writer.take()))
        }
    }
}

extension KeyChange {
    fileprivate var place: LogPlace? { record.trail.last }
}
