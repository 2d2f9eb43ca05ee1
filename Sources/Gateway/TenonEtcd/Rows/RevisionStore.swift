import TenonCore
import TenonEtcdMessages
import TenonWire

/// The keys of etcd with their history, on top of rows.
final class RevisionStore {
    /// The memory of changes at which a row of the log ends. A read of the past decodes whole rows.
    private static let logRowBytes = 16 << 10

    let view: RowView
    var head: HeadRow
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
    @inline(never)
    func visit(
        _ span: KeySpan, at revision: Int64 = .max, pageRows: Int = 2_000,
        _ body: ([KeyState]) async throws -> Bool
    ) async throws {
        if span.isSingle {
            guard let record = try await record(of: span.lower) else { return }
            _ = try await body(rewind([KeyState(key: span.lower, record: record)], to: revision))
            return
        }
        let end = span.upper.map { RowKey.record.key(name: $0) } ?? RowKey.record.end
        try await view.scan(from: RowKey.record.key(name: span.lower), to: end, pageRows: pageRows)
        { rows in
            let states = try rows.map {
                KeyState(
                    key: $0.key.dropping(RowKey.prefixBytes),
                    record: try KeyRecord(decoding: $0.value))
            }
            return try await body(rewind(states, to: revision))
        }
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
        let keys = states.compactMap(\.record.valueRow)
        var rows = (keys.isEmpty ? [] : try await view.rows(keys)).makeIterator()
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
    }

    /// Deletes a key, and logs the deletion.
    func delete(_ state: KeyState, at revision: Int64) throws(EtcdError) {
        var deletion = KeyRecord()
        deletion.modified = revision
        try change(state.key, from: state.record, to: deletion)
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
            changes.removeLast(changes.count - changeCount)
            view.keepWrites(writeCount)
            throw error
        }
    }

    /// Takes back all writes since the commit of `committed`.
    func revert(to committed: HeadRow) {
        (head, changes, changeBytes) = (committed, [], 0)
        view.keepWrites(0)
    }

    /// Commits all writes, and returns their changes.
    @discardableResult
    func commit(through tenure: inout Tenure, usingReserve: Bool = false) async throws
        -> [KeyChange]
    {
        var rest = changes[...]
        while let place = rest.first?.place {
            var writer = ByteWriter(capacity: min(changeBytes, Self.logRowBytes))
            while rest.first?.place?.serial == place.serial {
                rest.removeFirst().encode(to: &writer)
            }
            view.stage(place.row, Bytes(writer.take()))
        }
        try await tenure.commit(view.staged, head, usingReserve: usingReserve)
        view.committed(at: tenure.version)
        defer { (changes, changeBytes) = ([], 0) }
        return changes
    }
}

extension KeyChange {
    fileprivate var place: LogPlace? { record.trail.last }
}
