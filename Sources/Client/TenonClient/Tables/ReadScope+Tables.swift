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
        let schema = try await schema(of: table)
        guard let index = schema.indexes.first(where: { $0.name == declared.name }), index.isReady
        else {
            throw table.error(
                .invalid, "the index \"\(declared.name)\" is not built: call buildIndexes")
        }
        let prefix = table.entries(of: index.number).appending(value)
        if index.isUnique, after == nil, limit != 0 {
            let entry = try await get(prefix).map { Item(key: prefix.tenonBytes, value: $0) }
            return try await records(of: entry.map { [$0] } ?? [], in: index, of: table)
        }
        var range = prefix.prefixRange
        if let after { range.from = prefix.appending(after).tenonBytes.successor }
        var found: [Record] = []
        repeat {
            let wanted = limit.map { $0 - found.count }
            let entries = try await scan(range, limit: wanted)
            found += try await records(of: entries, in: index, of: table)
            guard entries.count == wanted, let last = entries.last else { break }
            range.from = last.key.successor
        } while found.count != limit
        return found
    }

    /// Returns the schema of a table. Without a stored one, returns the schema of its first write.
    func schema<ID, Record>(of table: TenonTable<ID, Record>) async throws -> TableSchema {
        if let stored = try await get(table.schemaKey, as: TableSchema.self) { return stored }
        if !table.indexes.isEmpty, try await hasKey(in: table.records) {
            // The records are imported, unless another task of the closure has just written them.
            return try await get(table.schemaKey, as: TableSchema.self) ?? TableSchema()
        }
        var schema = TableSchema()
        schema.add(missingFrom: table, isReady: true)
        return schema
    }

    /// Whether a range has a key. A transaction peeks, because its scans need the right `export`.
    private func hasKey(in range: ScanRange) async throws -> Bool {
        guard let tx = self as? TransactionScope else {
            return try await !scan(range, limit: 1).isEmpty
        }
        guard let key = try await tx.peek(at: range) else { return false }
        // With this second read, the closure runs again if the key came together with a schema.
        _ = try await get(key)
        return true
    }

    /// Reads the records of entries. Skips an entry whose record was changed outside of the table.
    private func records<ID, Record>(
        of entries: [Item], in index: TableSchema.Index, of table: TenonTable<ID, Record>
    ) async throws -> [Record] {
        let stored = try await getMany(entries.map { table.key(referencedBy: $0.value.bytes) })
        return try zip(entries, stored).compactMap { entry, stored in
            let record = try stored?.decoded(as: Record.self)
            return record.flatMap { table.entry(of: $0, in: index) == entry.key ? $0 : nil }
        }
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
