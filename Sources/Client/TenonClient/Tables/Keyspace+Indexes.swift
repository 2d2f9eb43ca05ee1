internal import TenonCore

/// Changes of a table's indexes, while other programs use the table.
extension Keyspace {
    /// The number of records in a transaction of a build. Beside the schema, each record, its entry
    /// and the entry's former record may lie in a tablet of their own.
    private static let recordsPerStep = (Limits.transactionTabletsMax - 1) / 3
    private static let stepsAtOnce = 24

    /// Enters all records into all indexes that `table` declares.
    ///
    /// Call it for a new index, and after an import of records. Each call reads the whole table, and
    /// writes only the missing entries. If it fails or is cancelled, call again.
    ///
    /// First deploy a new declaration to all programs that write the table. From the start of this
    /// call on, the writes of other programs are refused.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if two records have the same value for a unique
    ///   index. Change one of them, and call again. ``TenonError/Kind/malformedValue`` if a value is
    ///   no record with the ID of its key.
    public func buildIndexes<ID, Record>(of table: TenonTable<ID, Record>) async throws {
        let indexes = try await changeSchema(of: table) { schema in
            try schema.check(against: table)
            schema.add(missingFrom: table, isReady: false)
        }.indexes
        guard !indexes.isEmpty else { return }
        var cursor: PageCursor?
        repeat {
            let page = try await page(
                table.records, limit: Self.recordsPerStep * Self.stepsAtOnce, after: cursor)
            let records = try page.items.map(table.record)
            for index in indexes { try await complete(index, with: records, of: table) }
            cursor = page.next
        } while cursor != nil
        try await changeSchema(of: table) { schema in
            for place in schema.indexes.indices
            where indexes.contains(where: { $0.number == schema.indexes[place].number }) {
                schema.indexes[place].isReady = true
            }
        }
    }

    /// Removes an index and its entries. Programs that still declare a plain index can write, but
    /// not search it.
    ///
    /// After an error, call again.
    public func dropIndex<ID, Record>(_ name: String, of table: TenonTable<ID, Record>) async throws
    {
        let schema = try await changeSchema(of: table) { $0.indexes.removeAll { $0.name == name } }
        for number in 0..<schema.nextNumber
        where !schema.indexes.contains(where: { $0.number == number }) {
            try await deleteRange(prefix: table.entries(of: number))
        }
    }

    /// Returns the changed schema.
    @discardableResult
    private func changeSchema<ID, Record>(
        of table: TenonTable<ID, Record>, _ change: (inout TableSchema) throws -> Void
    ) async throws -> TableSchema {
        try await transaction { tx in
            tx.requireLastingValues()
            var schema = try await tx.schema(of: table)
            try change(&schema)
            let changed = try Bytes(json: schema)
            if try await tx.get(table.schemaKey)?.bytes != changed {
                tx.put(table.schemaKey, changed)
            }
            return schema
        }
    }

    /// Enters the records that an index lacks. The index is in the schema, so each later change of
    /// a record maintains its entry.
    private func complete<ID, Record>(
        _ index: TableSchema.Index, with records: [Record], of table: TenonTable<ID, Record>
    ) async throws {
        let entries = records.compactMap { record in
            table.entry(of: record, in: index).map { (key: $0, value: table.reference(to: record)) }
        }
        let missing = zip(entries, try await getMany(entries.map(\.key)))
            .filter { entry, stored in stored?.bytes != entry.value }
            .map { entry, _ in table.key(referencedBy: entry.value) }
        _ = try await stride(from: 0, to: missing.count, by: Self.recordsPerStep)
            .map { Array(missing[$0...].prefix(Self.recordsPerStep)) }
            .map(width: Self.stepsAtOnce) { try await enter($0, of: table, into: index) }
    }

    /// Gives records their entries. Busy records are entered one by one.
    private func enter<ID, Record>(
        _ keys: [Bytes], of table: TenonTable<ID, Record>, into index: TableSchema.Index
    ) async throws {
        var runs = 0
        let isDone = try await transaction { tx in
            runs += 1
            guard runs <= 2 || keys.count == 1 else { return false }
            try await tx.enter(keys, of: table, into: index)
            return true
        }
        for key in keys where !isDone { try await enter([key], of: table, into: index) }
    }
}

extension TenonTable {
    /// Returns the record of an item, which a program may have stored outside of the table.
    fileprivate func record(in item: Item) throws -> Record {
        let record: Record
        do {
            record = try item.value.decoded(as: Record.self)
        } catch let failure as TenonError {
            throw failure.naming(item.key)
        }
        guard key(of: id(record)).tenonBytes == item.key else {
            throw error(
                .malformedValue, "a record has another ID than its key: store it under key(of:)"
            ).naming(item.key)
        }
        return record
    }
}

extension TransactionScope {
    fileprivate func enter<ID, Record>(
        _ keys: [Bytes], of table: TenonTable<ID, Record>, into index: TableSchema.Index
    ) async throws {
        requireLastingValues()
        let stored = try await getMany([table.schemaKey] + keys)
        let indexes = try stored[0]?.decoded(as: TableSchema.self).indexes ?? []
        guard indexes.contains(where: { $0.number == index.number }) else {
            throw table.error(.invalid, "the index \"\(index.name)\" was dropped during its build")
        }
        let records = try stored.dropFirst().compactMap { try $0?.decoded(as: Record.self) }
        if index.isUnique {
            _ = try await getMany(records.compactMap { table.entry(of: $0, in: index) })
        }
        for record in records {
            try await atomically { view in
                for write in try table.entryWrites(from: nil, to: record, in: [index], view) {
                    view.write(write.operation)
                }
            }
        }
    }
}
