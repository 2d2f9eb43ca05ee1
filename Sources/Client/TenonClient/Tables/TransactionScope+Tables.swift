package import TenonCore

/// The change of one record.
package struct RecordChange: Sendable {
    let id: TupleKey.Part
    let mayExist: Bool
    /// Returns the new JSON for the stored value; nil to delete the record.
    let value: @Sendable (_ stored: Bytes?) throws -> Bytes?

    package init(
        of id: TupleKey.Part, mayExist: Bool = true,
        _ value: @escaping @Sendable (_ stored: Bytes?) throws -> Bytes?
    ) {
        self.id = id
        self.mayExist = mayExist
        self.value = value
    }
}

/// The writes of tables.
extension TransactionScope {
    /// Stores a record, or replaces the record with its ID.
    ///
    /// Stored fields that the type `Record` lacks are kept. To remove them, delete the record first.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if another record has the same value in a unique
    ///   index. ``TenonError/Kind/invalid`` if the table has an index that the program cannot
    ///   compute, if the value is new to a unique index that is not built, or if unknown fields
    ///   cannot be kept.
    public func put<ID, Record>(_ record: Record, into table: TenonTable<ID, Record>) async throws {
        try await store(record, in: table, mayExist: true)
    }

    /// Stores a new record.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if its ID exists, and the errors of ``put(_:into:)``.
    public func insert<ID, Record>(_ record: Record, into table: TenonTable<ID, Record>)
        async throws
    {
        try await store(record, in: table, mayExist: false)
    }

    /// Deletes a record, if it exists.
    public func delete<ID, Record>(_ id: ID, from table: TenonTable<ID, Record>) async throws {
        try await apply([RecordChange(of: id.keyPart) { _ in nil }], to: table.rules)
    }

    private func store<ID, Record>(
        _ record: Record, in table: TenonTable<ID, Record>, mayExist: Bool
    ) async throws {
        let change = RecordChange(of: table.id(record).keyPart, mayExist: mayExist) {
            try table.value(of: record, replacing: $0)
        }
        try await apply([change], to: table.rules)
    }

    /// Changes records together with their entries, one after the other.
    package func apply(_ changes: [RecordChange], to table: TableRules) async throws {
        requireLastingValues()
        let keys = changes.map { table.key(of: $0.id).tenonBytes }
        let stored = try await getMany([table.schemaKey] + keys)
        let first = stored[0] == nil ? try await schema(of: table) : TableSchema()
        var pace = TablePace(in: self)
        if changes.count > 1 {
            // Otherwise, each record would read its unique entries in a round of its own.
            let unique = try await schema(of: table).indexes.filter(\.isUnique)
            var entries: [Bytes] = []
            for place in changes.indices where !unique.isEmpty {
                let old = stored[place + 1]?.bytes
                for case let value? in [old, try? changes[place].value(old)] {
                    let record = IndexedRecord(value, at: keys[place], in: table)
                    entries += unique.compactMap { try? record.entry(in: $0) }
                }
                try await pace.breathe()
                if entries.count > Self.entriesAheadMax { break }
            }
            _ = try await getMany(entries)
        }
        for (change, key) in zip(changes, keys) {
            let writes = try await atomically { view in
                let writes = try table.writes(for: change, at: key, firstSchema: first, view)
                for write in writes { view.write(write.operation) }
                return writes
            }
            guard changes.count > 1 else { return }
            try pace.count(writes)
            try await pace.breathe()
        }
    }

    /// The number of unique entries after which a batch reads no further ones ahead.
    private static let entriesAheadMax = 1_024
}

extension TableRules {
    /// Returns all writes for the change of a record whose value and schema were read.
    ///
    /// - Parameter firstSchema: the schema to store if the table has none.
    /// - Throws: ``TransactionView/Unread``, or a refusal.
    fileprivate func writes(
        for change: RecordChange, at key: Bytes, firstSchema: TableSchema, _ view: TransactionView
    ) throws -> [TransactionStep] {
        let storedSchema = try view.value(of: schemaKey).map { try TableSchema($0, of: self) }
        var schema = storedSchema ?? firstSchema
        try schema.check(against: self)
        let stored = view.value(of: key)?.bytes
        guard change.mayExist || stored == nil else {
            throw error(.notUnique, "this ID exists already", in: key)
        }
        let value = try change.value(stored)
        var writes: [TransactionStep] = [value.map { .put(key, $0) } ?? .delete(key)]
        if !schema.indexes.isEmpty || !indexes.isEmpty {
            // Only the old record tells which entries to remove.
            let old = stored.map { IndexedRecord($0, at: key, in: self) }
            let new = value.map { IndexedRecord($0, at: key, in: self) }
            schema.learnFields(of: self, from: new?.json)
            try new?.checkDates(against: schema.indexes)
            try new?.check(against: schema.indexes)
            if let new { try schema.checkUniqueRules(of: self, from: old, to: new) }
            writes = try entryWrites(from: old, to: new, in: schema.indexes, view) + writes
        }
        if schema != storedSchema { writes.append(.put(schemaKey, try schema.value(for: self))) }
        return writes
    }

    /// Returns the changes of indexes for the change of a record.
    ///
    /// - Throws: ``TransactionView/Unread``, or `notUnique`.
    func entryWrites(
        from old: IndexedRecord?, to new: IndexedRecord?, in indexes: [TableSchema.Index],
        _ view: TransactionView
    ) throws -> [TransactionStep] {
        guard let reference = (new ?? old).map({ reference(to: $0.key) }) else { return [] }
        let changes = try indexes.map { ($0, try old?.entry(in: $0), try new?.entry(in: $0)) }
            .filter { $1 != $2 }
        _ = try view.values(
            of: changes.filter(\.0.isUnique).flatMap { [$1, $2].compactMap(\.self) })
        var writes: [TransactionStep] = []
        var owners: [Bytes: IndexedRecord] = [:]
        for (index, before, after) in changes {
            // Until an index is built, two records can have the value of one unique entry.
            func isForeign(_ key: Bytes) -> Bool {
                index.isUnique && view.value(of: key).map { $0.bytes != reference } == true
            }
            if let before, !isForeign(before) { writes.append(.delete(before)) }
            guard let after else { continue }
            guard try !isForeign(after) || isOutdated(after, in: index, view, &owners) else {
                throw error(.notUnique, "another record has this \"\(index.name)\"").naming(after)
            }
            writes.append(.put(after, reference))
        }
        return writes
    }

    /// Whether the record of an entry was changed or deleted outside of the table.
    ///
    /// - Parameter owners: the records that are parsed already, by their keys.
    private func isOutdated(
        _ entry: Bytes, in index: TableSchema.Index, _ view: TransactionView,
        _ owners: inout [Bytes: IndexedRecord]
    ) throws -> Bool {
        guard let key = view.value(of: entry).map({ key(referencedBy: $0.bytes) }),
            let stored = try view.values(of: [key])[0]
        else { return true }
        let owner = owners[key] ?? IndexedRecord(stored.bytes, at: key, in: self)
        owners[key] = owner
        return try owner.hasLeft(entry, in: index)
    }
}
