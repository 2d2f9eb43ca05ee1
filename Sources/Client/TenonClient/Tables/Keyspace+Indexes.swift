internal import TenonCore

/// Changes of a table's indexes, while other programs use the table.
extension Keyspace {
    /// The number of records in a transaction of a build. Each record and each entry may lie in a
    /// tablet of its own, beside the schema.
    private static let recordsPerStep = (Limits.transactionTabletsMax - 1) / 2
    private static let stepsAtOnce = 16

    /// Builds the indexes that `table` declares, and that the cluster lacks.
    ///
    /// First deploy the declaration to all programs that write the table. From the start of this
    /// call on, the writes of other programs are refused. If the call fails or is cancelled, a
    /// further call continues its work.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if two records have the same value for a unique
    ///   index. Change one of them, and call again.
    public func buildIndexes<ID, Record>(of table: TenonTable<ID, Record>) async throws {
        let unbuilt = try await changeSchema(of: table) { schema in
            try schema.check(against: table)
            schema.add(missingFrom: table, isReady: false)
        }?.indexes.filter { !$0.isReady }
        for index in unbuilt ?? [] {
            let progress = table.progressKey(of: index.number)
            var cursor = try await get(progress, as: PageCursor.self)
            repeat {
                let page = try await page(
                    table.records, limit: Self.recordsPerStep * Self.stepsAtOnce, after: cursor)
                let keys = page.items.map(\.key)
                _ = try await stride(from: 0, to: keys.count, by: Self.recordsPerStep)
                    .map { Array(keys[$0...].prefix(Self.recordsPerStep)) }
                    .map(width: Self.stepsAtOnce) { try await enter($0, of: table, into: index) }
                cursor = page.next
                if let cursor { try await put(progress, json: cursor) }
            } while cursor != nil
            try await changeSchema(of: table) { schema in
                for place in schema.indexes.indices
                where schema.indexes[place].number == index.number {
                    schema.indexes[place].isReady = true
                }
            }
            try await delete(progress)
        }
    }

    /// Removes an index and its entries. Programs that still declare it can write, but not search it.
    ///
    /// After an error, call again.
    public func dropIndex<ID, Record>(_ name: String, of table: TenonTable<ID, Record>) async throws
    {
        let changed = try await changeSchema(of: table) { $0.indexes.removeAll { $0.name == name } }
        guard let schema = changed else { return }
        for number in 0..<schema.nextNumber
        where !schema.indexes.contains(where: { $0.number == number }) {
            try await deleteRange(prefix: table.entries(of: number))
            try await delete(table.progressKey(of: number))
        }
    }

    /// Returns the changed schema; nil for a table that was never written.
    @discardableResult
    private func changeSchema<ID, Record>(
        of table: TenonTable<ID, Record>, _ change: (inout TableSchema) throws -> Void
    ) async throws -> TableSchema? {
        try await transaction { tx in
            guard let stored = try await tx.get(table.schemaKey) else { return nil }
            var schema = try stored.decoded(as: TableSchema.self)
            try change(&schema)
            let changed = try Bytes(json: schema)
            if changed != stored.bytes { tx.put(table.schemaKey, changed) }
            return schema
        }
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

extension TransactionScope {
    fileprivate func enter<ID, Record>(
        _ keys: [Bytes], of table: TenonTable<ID, Record>, into index: TableSchema.Index
    ) async throws {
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
