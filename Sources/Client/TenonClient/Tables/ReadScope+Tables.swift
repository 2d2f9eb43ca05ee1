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
        var search = try await search(path, in: table)
        search.keep(value.keyPart)
        search.order(
            isReversed: false,
            after: after.flatMap { search.entry(for: value.keyPart, of: $0.keyPart) })
        return try await search.run(limit: limit, in: self).map {
            try $0.record.value.decoded(as: Record.self)
        }
    }

    /// Reads the records whose indexed property lies in a range, in the order of values and IDs.
    ///
    /// ```swift
    /// let due = try await tx.find(in: bills, where: \.due, from: nil, to: noon, limit: 100)
    /// ```
    /// - Parameters:
    ///   - table: The table.
    ///   - path: The property of an index.
    ///   - from: The lowest value; nil for no bound.
    ///   - to: The first value beyond the range; nil for no bound.
    ///   - isReversed: Whether the highest value comes first.
    ///   - last: The last record of the previous page, unchanged; nil for the first page.
    ///   - limit: The largest number of records; nil for all.
    /// - Throws: The errors of ``find(in:where:is:after:limit:)``.
    public func find<ID, Record, Value: KeyPart>(
        in table: TenonTable<ID, Record>, where path: KeyPath<Record, Value>, from: Value?,
        to: Value?, isReversed: Bool = false, after last: Record? = nil, limit: Int? = nil
    ) async throws -> [Record] {
        var search = try await search(path, in: table)
        search.keep(from: from?.keyPart, to: to?.keyPart)
        let entry = last.flatMap {
            search.entry(for: $0[keyPath: path].keyPart, of: table.id($0).keyPart)
        }
        search.order(isReversed: isReversed, after: entry)
        return try await search.run(limit: limit, in: self).map {
            try $0.record.value.decoded(as: Record.self)
        }
    }

    private func search<ID, Record>(_ path: AnyKeyPath, in table: TenonTable<ID, Record>)
        async throws -> IndexSearch
    {
        guard let declared = table.indexes.first(where: { $0.path as AnyKeyPath == path }) else {
            throw table.rules.error(.invalid, "the property has no index")
        }
        return try await IndexSearch(index: declared.rule.name, of: table.rules, in: self)
    }

    /// Returns the schema of a table. Without a stored one, returns the schema of its first write.
    func schema(of table: TableRules) async throws -> TableSchema {
        if let stored = try await storedSchema(of: table) { return stored }
        if !table.indexes.isEmpty, try await hasKey(in: table.records.prefixRange) {
            // The records are imported, unless another task of the closure has just written them.
            return try await storedSchema(of: table) ?? TableSchema()
        }
        var schema = TableSchema()
        schema.add(missingFrom: table, isReady: true)
        return schema
    }

    func storedSchema(of table: TableRules) async throws -> TableSchema? {
        try await get(table.schemaKey).map { try TableSchema($0, of: table) }
    }

    /// Whether a range has a key. A transaction peeks, so that other new records cause no new run.
    private func hasKey(in range: ScanRange) async throws -> Bool {
        guard let tx = self as? TransactionScope else {
            return try await !scan(range, limit: 1).isEmpty
        }
        guard let key = try await tx.peek(at: range) else { return false }
        // With this second read, the closure runs again if the key came together with a schema.
        _ = try await get(key)
        return true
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
