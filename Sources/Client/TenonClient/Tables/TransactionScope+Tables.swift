internal import TenonCore

/// The writes of tables.
extension TransactionScope {
    /// Stores a record, or replaces the record with its ID.
    ///
    /// Stored fields that the type `Record` lacks are kept. To remove them, delete the record first.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if another record has the same value in a unique
    ///   index. ``TenonError/Kind/invalid`` if the table has an index that the program lacks, if the
    ///   value is new to a unique index that is not built, or if unknown fields cannot be kept.
    public func put<ID, Record>(_ record: Record, into table: TenonTable<ID, Record>) async throws {
        try await replace(table.id(record), with: record, in: table, mayExist: true)
    }

    /// Stores a new record.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if its ID exists, and the errors of ``put(_:into:)``.
    public func insert<ID, Record>(_ record: Record, into table: TenonTable<ID, Record>)
        async throws
    {
        try await replace(table.id(record), with: record, in: table, mayExist: false)
    }

    /// Deletes a record, if it exists.
    public func delete<ID, Record>(_ id: ID, from table: TenonTable<ID, Record>) async throws {
        try await replace(id, with: nil, in: table, mayExist: true)
    }

    private func replace<ID, Record>(
        _ id: ID, with new: Record?, in table: TenonTable<ID, Record>, mayExist: Bool
    ) async throws {
        requireLastingValues()
        let key = table.key(of: id).tenonBytes
        _ = try await getMany([table.schemaKey, key])
        let schema = try await schema(of: table)
        try schema.check(against: table)
        try await atomically { view in
            let stored = view.value(of: key)?.bytes
            guard mayExist || stored == nil else {
                throw table.error(.notUnique, "a record has this ID already").naming(key)
            }
            // Only the old record tells which entries to remove.
            let old =
                schema.indexes.isEmpty
                ? try? stored?.decoded(as: Record.self) : try stored?.decoded(as: Record.self)
            if let new { try schema.checkUniqueRules(of: table, from: old, to: new) }
            let value = try new.map { try table.value(of: $0, replacing: stored, readAs: old) }
            var writes = try table.entryWrites(from: old, to: new, in: schema.indexes, view)
            writes.append(value.map { .put(key, $0) } ?? .delete(key))
            if view.value(of: table.schemaKey) == nil {
                writes.append(try .put(table.schemaKey, json: schema))
            }
            for write in writes { view.write(write.operation) }
        }
    }
}

extension TenonTable {
    /// Returns the JSON of a record, with the unknown fields of the value that it replaces.
    fileprivate func value(of record: Record, replacing stored: Bytes?, readAs old: Record?) throws
        -> Bytes
    {
        func refusal(_ problem: String) -> TenonError {
            error(.invalid, problem).naming(key(of: id(record)).tenonBytes)
        }
        var value = try Bytes(portableJSON: record)
        if let stored {
            guard let merged = try UnknownFields.adding(of: stored, readAs: old, to: value) else {
                throw refusal(
                    "this change cannot keep the stored fields that \(Record.self) lacks: use a "
                        + "program that knows them, or delete the record first to remove them")
            }
            value = merged
        }
        guard !indexes.isEmpty else { return value }
        let written = try value.decoded(as: Record.self)
        guard indexedValues(of: written) == indexedValues(of: record) else {
            throw refusal("an indexed value changes when the record is decoded: store it as JSON")
        }
        return value
    }

    private func indexedValues(of record: Record) -> TupleKey {
        TupleKey(parts: [id(record).keyPart] + indexes.map { $0.value(record) })
    }

    /// Returns the changes of indexes for the change of a record.
    ///
    /// - Throws: ``TransactionView/Unread``, or `notUnique`.
    func entryWrites(
        from old: Record?, to new: Record?, in indexes: [TableSchema.Index], _ view: TransactionView
    ) throws -> [TransactionStep] {
        guard let reference = (new ?? old).map(reference) else { return [] }
        let changes = indexes.map { index in
            (
                index, old.flatMap { entry(of: $0, in: index) },
                new.flatMap { entry(of: $0, in: index) }
            )
        }.filter { $1 != $2 }
        _ = try view.values(
            of: changes.filter(\.0.isUnique).flatMap { [$1, $2].compactMap(\.self) })
        var writes: [TransactionStep] = []
        for (index, before, after) in changes {
            // Until an index is built, two records can have the value of one unique entry.
            func isForeign(_ key: Bytes) -> Bool {
                index.isUnique && view.value(of: key).map { $0.bytes != reference } == true
            }
            if let before, !isForeign(before) { writes.append(.delete(before)) }
            guard let after else { continue }
            guard try !isForeign(after) || isOutdated(after, in: index, view) else {
                throw error(.notUnique, "another record has this \"\(index.name)\"").naming(after)
            }
            writes.append(.put(after, reference))
        }
        return writes
    }

    /// Whether the record of an entry was changed or deleted outside of the table.
    private func isOutdated(_ key: Bytes, in index: TableSchema.Index, _ view: TransactionView)
        throws -> Bool
    {
        guard let reference = view.value(of: key)?.bytes,
            let stored = try view.values(of: [self.key(referencedBy: reference)])[0]
        else { return true }
        return entry(of: try stored.decoded(as: Record.self), in: index) != key
    }
}
