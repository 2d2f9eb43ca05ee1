package import FoundationEssentials
package import TenonClient
package import TenonCore
package import TenonEtcdMessages
import TenonWire

/// Reads and fills the keyspace of a gateway, for a migration.
///
/// The transfer shows one snapshot until ``close()``, after which it can write. Each write is atomic
/// together with its checkpoint. After a failed write, close the keyspace again.
package final class KeyspaceTransfer {
    private static let pageBytesMax = 8 << 20

    private let rows: any RowStore
    private var store: RevisionStore
    private var tenure: Tenure?
    /// The last tenure, also after a failed write.
    private var claim: Tenure?
    /// The caller's note of its progress; empty at first. Gateways leave it alone.
    package private(set) var checkpoint = Bytes()
    /// Whether gateways serve nothing.
    package private(set) var isClosed: Bool

    package var revision: Int64 { store.head.revision }
    /// Whether the keyspace has never had a key.
    package var isBlank: Bool { store.head.serial == 0 && store.head.liveBytes == 0 }

    /// Opens a keyspace, and creates it if it is missing.
    package static func open(_ client: TenonClient, keyspace: String) async throws
        -> KeyspaceTransfer
    {
        try await KeyspaceTransfer(ClusterRows(client, keyspace: keyspace))
    }

    init(_ rows: any RowStore) async throws {
        let (found, version) = try await rows.read(
            [RowKey.head.prefix, RowKey.owner.prefix], at: nil)
        let head = try found[0].map { try HeadRow(decoding: $0.bytes) } ?? HeadRow()
        self.rows = rows
        store = RevisionStore(RowView(rows, at: version), head)
        isClosed = try found[1].map { try OwnerRow(decoding: $0.bytes) } == .migration
        for number in 0..<max(0, head.journalParts) {
            for (key, value) in try await Tenure.journalPart(number, in: rows, at: version) {
                store.view.stage(key, value)
            }
        }
        checkpoint = try await store.view.row(RowKey.checkpoint.prefix)
    }

    // MARK: Reads

    /// Returns the granted seconds of each lease.
    package func leases() async throws -> [Int64: Int64] {
        try await refresh()
        return try await LeaseTable.read(store.view)
    }

    /// Returns up to `limit` keys from `from` on. Only the end of the keyspace gives none.
    package func page(from: Data, limit: Int) async throws -> [EtcdKeyValue] {
        try await refresh()
        var found: [KeyState] = []
        let limit = min(max(1, limit), Limits.scanItemsMax)
        try await store.visit(.all(from: from), pageRows: limit) { states in
            var bytes = 0
            found = states.prefix(limit).prefix { state in
                defer { bytes += state.record.valueBytes }
                return bytes < Self.pageBytesMax
            }.map { $0 }
            return found.isEmpty
        }
        let messages = try await store.messages(of: found)
        if tenure == nil, !messages.isEmpty { try await holdVersion() }
        return messages
    }

    /// Returns the events of the next whole revisions. Only the end of the log gives none.
    package func events(after revision: Int64) async throws -> [EtcdEvent] {
        guard revision < self.revision else { return [] }
        guard revision + 1 >= store.head.firstWatchable else { throw EtcdError.compacted }
        try await refresh()
        let cursor = LogSection.Cursor(filter: EventFilter(span: .all()), next: revision + 1)
        let found = try await LogSection(from: cursor.next, in: store).read([cursor], in: store)
        guard let events = found[cursor]?.events else { throw EtcdError.answerTooLarge }
        return events
    }

    /// Keeps the shown version readable. Nodes do so for an unfinished scan, and the scan of a
    /// page may have reached its end long before the reader has.
    func holdVersion() async throws {
        _ = try await rows.scan(
            from: RowKey.head.prefix, to: RowKey.value.end, limit: 1, at: store.view.version)
    }

    /// Moves on to a recent version of a closed keyspace, because old versions expire.
    private func refresh() async throws {
        if let tenure { store.view.version = try await tenure.confirm() }
    }

    // MARK: Writes

    /// Takes the keyspace from all gateways and other transfers, and reads its newest state.
    package func close() async throws {
        adopt(try await Tenure(claiming: rows, as: .migration, if: .none))
        isClosed = true
        checkpoint = try await store.view.row(RowKey.checkpoint.prefix)
    }

    /// Whether no other process has taken the keyspace since ``close()``. Otherwise, the transfer
    /// shows a new snapshot.
    package func isStillOwner() async throws -> Bool {
        do {
            try await claim?.confirmOwner()
            return claim != nil
        } catch let problem as KeyspaceProblem where problem == .replaced {
            let new = try await KeyspaceTransfer(rows)
            (store, checkpoint, isClosed, tenure) = (new.store, new.checkpoint, new.isClosed, nil)
            return false
        }
    }

    /// Continues after a failed write. Unlike ``close()``, it takes the keyspace from nobody.
    package func resume() async throws {
        guard tenure == nil, var held = claim else { return }
        try await held.beginTerm()
        adopt(held)
    }

    /// Adds keys of a snapshot. Its revision becomes the current and the compacted one.
    package func load(_ keys: [EtcdKeyValue], revision: Int64, checkpoint: Bytes) async throws {
        try await write(keys, checkpoint) {
            try raiseRevision(to: revision)
            (store.head.compacted, store.head.loaded) = (self.revision, self.revision)
            for message in keys {
                let key = Bytes(field: message.key)
                let previous = try await store.record(of: key)
                if let row = previous?.valueRow { store.view.stage(row, Bytes()) }
                store.replace(key, previous, by: try stage(message))
            }
        }
    }

    /// Applies the events of whole revisions after the current one.
    package func apply(_ events: [EtcdEvent], checkpoint: Bytes) async throws {
        let first = revision + 1
        try await write(events.map(\.kv), checkpoint) {
            for event in events {
                guard event.kv.modRevision >= max(first, revision) else {
                    throw KeyspaceProblem(
                        "an event of revision \(event.kv.modRevision) follows revision "
                            + "\(revision): begin the migration again")
                }
                let key = Bytes(field: event.kv.key)
                var message = event.type == .put ? event.kv : EtcdKeyValue()
                message.modRevision = event.kv.modRevision
                try store.change(key, from: await store.record(of: key), to: stage(message))
            }
        }
    }

    /// Replaces all leases. Their lifetimes begin when a gateway serves.
    package func setLeases(_ seconds: [Int64: Int64]) async throws {
        let old = try await leases()
        try await write([], checkpoint) {
            for id in Set(old.keys).union(seconds.keys) where old[id] != seconds[id] {
                LeaseTable.stage(id, seconds: seconds[id], in: store.view)
            }
        }
    }

    /// Deletes all keys, their history, the leases and the checkpoint.
    package func erase() async throws {
        var tenure = try takeTenure()
        let kinds: [RowKey] = [.checkpoint, .lease, .attachment, .record, .log, .value, .quiet]
        let old = tenure.head
        try await tenure.write(
            kinds.map { .deleteRange(from: $0.prefix, to: $0.end) },
            HeadRow(origin: old.origin, clusterID: old.clusterID, term: old.term))
        adopt(tenure)
        checkpoint = Bytes()
    }

    /// Raises the revision to at least `revision`, and lets gateways serve.
    package func release(revision: Int64, checkpoint: Bytes) async throws {
        try await write([], checkpoint) {
            try raiseRevision(to: revision)
            store.view.stage(RowKey.owner.prefix, OwnerRow.nobody.encoded())
        }
        (tenure, isClosed) = (nil, false)
    }

    private func adopt(_ new: Tenure) {
        let view = RowView(rows, at: new.version, cacheBytesMax: ExecutorSettings().cacheBytesMax)
        (tenure, claim, store) = (new, new, RevisionStore(view, new.head))
    }

    private func takeTenure() throws -> Tenure {
        guard let held = tenure.take() else { throw KeyspaceProblem.replaced }
        return held
    }

    /// Loads the records of `keys`, and commits the writes of `body`.
    private func write(_ keys: [EtcdKeyValue], _ note: Bytes, _ body: () async throws -> Void)
        async throws
    {
        for message in keys
        where message.key.count > EtcdLimits.keyBytesMax
            || message.value.count > Tenure.partBytesMax
        {
            throw KeyspaceProblem(
                "the key of revision \(message.modRevision) exceeds \(EtcdLimits.keyBytesMax) "
                    + "bytes, or its value \(Tenure.partBytesMax): delete it in the source")
        }
        try await refresh()
        var tenure = try takeTenure()
        try await store.view.rows(keys.map { RowKey.record.key(name: Bytes(field: $0.key)) })
        try await store.atomically(body)
        store.view.stage(RowKey.checkpoint.prefix, note)
        try await store.commit(through: &tenure)
        adopt(tenure)
        checkpoint = note
    }

    private func raiseRevision(to revision: Int64) throws {
        store.head.revision = max(self.revision, try Self.checked(revision))
    }

    private func stage(_ message: EtcdKeyValue) throws -> KeyRecord {
        var record = KeyRecord()
        record.created = try Self.checked(message.createRevision)
        record.modified = try Self.checked(message.modRevision)
        record.version = try Self.checked(message.version)
        record.lease = message.lease
        record.content = store.stage(value: Bytes(field: message.value))
        return record
    }

    private static func checked(_ number: Int64) throws -> Int64 {
        guard number >= 0, number < Limits.numberBound / 2 else {
            throw KeyspaceProblem("the source has the revision \(number): migrate from a real etcd")
        }
        return number
    }
}
