internal import TenonCore

/// The reads of tables.
extension ReadScope {
    /// Reads a record; nil if the table has none with this ID.
    public func get<ID, Record>(_ id: ID, from table: TenonTable<ID, Record>) async throws
        -> Record?
    {
        try await get(table.key(of: id), as: Record.self)
    }

    /// Reads the records that have a value in an indexed property, in the order of their IDs.
    ///
    /// ```swift
    /// let owned = try await tx.find(in: accounts, where: \.customer, is: "alice")
    /// ```
    /// - Parameters:
    ///   - table: The table.
    ///   - path: The property of an index.
    ///   - value: The value. No record is found for nil.
    ///   - after: The ID of the last record of the previous page; nil for the first page.
    ///   - limit: The largest number of records; nil for all.
    /// - Throws: ``TenonError/Kind/invalid`` if the property has no index, or if the index is not
    ///   built yet.
    public func find<ID, Record, Value: KeyPart>(
        in table: TenonTable<ID, Record>, where path: KeyPath<Record, Value>, is value: Value,
        after: ID? = nil, limit: Int? = nil
    ) async throws -> [Record] {
        guard let declared = table.indexes.first(where: { $0.path as AnyKeyPath == path }) else {
            throw table.error(.invalid, "the property has no index")
        }
        guard let schema = try await get(table.schemaKey, as: TableSchema.self) else { return [] }
        guard let index = schema.indexes.first(where: { $0.name == declared.name }), index.isReady
        else {
            throw table.error(
                .invalid, "the index \"\(declared.name)\" is not built: call buildIndexes")
        }
        let prefix = table.entries(of: index.number).appending(value)
        var range = prefix.prefixRange
        if let after { range.from = prefix.appending(after).tenonBytes.successor }
        let references =
            index.isUnique && after == nil && limit != 0
            ? [try await get(prefix)].compactMap(\.self)
            : try await scan(range, limit: limit).map(\.value)
        let keys = try references.flatMap { try TupleKey(bytes: $0.bytes).parts }.map(table.key)
        return try await getMany(keys).compactMap { try $0?.decoded(as: Record.self) }
    }
}

/// The writes of tables.
extension TransactionScope {
    /// Stores a record, or replaces the record with its ID.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if another record has the same value in a unique
    ///   index, and ``TenonError/Kind/invalid`` if the table has an index that the program lacks.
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
        let (key, value) = (
            table.key(of: id).tenonBytes, try new.map { try Bytes(portableJSON: $0) }
        )
        try await atomically { view in
            let stored = try view.values(of: [table.schemaKey, key])
            var (schema, writes) = (TableSchema(), [TransactionStep]())
            if let found = stored[0] {
                schema = try found.decoded(as: TableSchema.self)
                try schema.check(against: table)
            } else {
                schema.add(missingFrom: table, isReady: true)
                writes.append(try .put(table.schemaKey, json: schema))
            }
            guard mayExist || stored[1] == nil else {
                throw table.error(.notUnique, "a record has this ID already").naming(key)
            }
            let old = schema.indexes.isEmpty ? nil : try stored[1]?.decoded(as: Record.self)
            writes += try table.entryWrites(from: old, to: new, in: schema.indexes, view)
            writes.append(value.map { .put(key, $0) } ?? .delete(key))
            for write in writes { view.write(write.operation) }
        }
    }
}

extension TenonTable {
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
            guard !isForeign(after) else {
                throw error(.notUnique, "another record has this \"\(index.name)\"").naming(after)
            }
            writes.append(.put(after, reference))
        }
        return writes
    }
}

extension Keyspace {
    /// Reads a record of a table; nil if the table has none with this ID.
    public func get<ID, Record>(
        _ id: ID, from table: TenonTable<ID, Record>, timeout: Duration? = nil
    ) async throws -> Record? {
        try await get(table.key(of: id), as: Record.self, timeout: timeout)
    }
}
