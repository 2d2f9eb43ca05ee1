internal import TenonCore

/// Changes of a table's indexes, while other programs use the table.
extension Keyspace {
    /// Enters all records into all indexes of `table`, also into those that it has just declared.
    ///
    /// Call it for a new index, and after an import of records. Each call reads the whole table, and
    /// writes only the missing entries. If it fails or is cancelled, call again.
    ///
    /// For an index of a computed property without fields, first deploy its declaration to all
    /// programs that write the table. From the start of this call on, other programs are refused.
    ///
    /// - Throws: ``TenonError/Kind/notUnique`` if two records have the same value for a unique
    ///   index. Change one of them, and call again. ``TenonError/Kind/malformedValue`` if a value is
    ///   no record with the ID of its key.
    public func buildIndexes<ID, Record>(of table: TenonTable<ID, Record>) async throws {
        try await IndexBuild(of: table.rules, in: self).run()
    }

    /// Removes an index and its entries. Programs that still declare a plain index can write, but
    /// not search it.
    ///
    /// After an error, call again.
    public func dropIndex<ID, Record>(_ name: String, of table: TenonTable<ID, Record>) async throws
    {
        try await dropIndex(name, of: table.rules)
    }

    package func dropIndex(_ name: String, of table: TableRules) async throws {
        let schema = try await changeSchema(of: table) { $0.indexes.removeAll { $0.name == name } }
        for number in 0..<schema.nextNumber
        where !schema.indexes.contains(where: { $0.number == number }) {
            try await deleteRange(prefix: table.entries(of: number))
        }
    }

    /// Returns the changed schema.
    @discardableResult
    func changeSchema(of table: TableRules, _ change: (inout TableSchema) throws -> Void)
        async throws -> TableSchema
    {
        try await transaction { tx in
            tx.requireLastingValues()
            var schema = try await tx.schema(of: table)
            try change(&schema)
            if try await tx.storedSchema(of: table) != schema {
                tx.put(table.schemaKey, try schema.value(for: table))
            }
            return schema
        }
    }
}
