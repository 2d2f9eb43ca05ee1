package import TenonCore

/// A table as its stored schema describes it, for tools that write its keys directly.
package struct StoredTable: Sendable {
    /// A key of a unique index, with the value by which it belongs to a record.
    package typealias Entry = (key: Bytes, reference: Bytes)

    private let rules: TableRules
    private let uniqueIndexes: [TableSchema.Index]

    /// Returns the key of the schema of the table to which `key` would belong; nil if the key has
    /// another layout.
    package static func schemaKey(for key: Bytes) -> Bytes? {
        TableRules(withKey: key)?.schemaKey
    }

    /// Returns nil unless `key` and `value` are the schema of a table.
    package init?(schema value: Bytes, at key: Bytes) {
        guard let rules = TableRules(withKey: key), rules.schemaKey == key,
            let schema = try? TableSchema(StoredValue(bytes: value, version: .zero), of: rules)
        else { return nil }
        self.rules = rules
        uniqueIndexes = schema.indexes.filter { $0.isUnique && $0.isReady }
    }

    /// The keys of the entries of all indexes.
    package var entries: KeyInterval {
        KeyInterval(lower: rules.entries(of: 0).tenonBytes, upper: rules.schemaKey)
    }

    /// Whether a record with this key can have a unique entry that only a Swift program can compute.
    package func hasUnknownEntry(_ key: Bytes) -> Bool {
        uniqueIndexes.contains { $0.fields == nil } && key.starts(with: rules.records.tenonBytes)
    }

    /// Returns the known unique entries of a record; empty if `key` is not the key of a record.
    package func uniqueEntries(of value: Bytes, at key: Bytes) -> [Entry] {
        guard !uniqueIndexes.isEmpty, key.starts(with: rules.records.tenonBytes) else { return [] }
        let record = IndexedRecord(value, at: key, in: rules)
        return uniqueIndexes.compactMap { try? record.entry(in: $0) }
            .map { ($0, rules.reference(to: key)) }
    }
}
