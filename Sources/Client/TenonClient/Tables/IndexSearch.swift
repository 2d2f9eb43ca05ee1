package import TenonCore

/// The entries of an index that a search reads, in the order of values and IDs.
package struct IndexSearch: Sendable {
    /// A record with the key of its entry.
    package typealias Match = (entry: Bytes, record: Item)

    private let table: TableRules
    private let index: TableSchema.Index
    private var range: ScanRange
    /// Whether the range has at most one entry, whose key is its start.
    private var isSingle = false

    /// Begins with all entries of an index.
    ///
    /// - Throws: `invalid` if the index is not built, or if the program cannot compute it.
    package init(index name: String, of table: TableRules, in scope: some ReadScope) async throws {
        let schema = try await scope.schema(of: table)
        guard let index = schema.indexes.first(where: { $0.name == name }), index.isReady else {
            throw table.error(
                .invalid, "the index \"\(name)\" is not built: declare it, and call buildIndexes")
        }
        try index.check(against: table)
        self.table = table
        self.index = index
        range = table.entries(of: index.number).prefixRange
    }

    /// The stored fields of the index; nil if it has none.
    package var fields: [IndexField]? { index.fields }

    /// Keeps the entries with this value.
    package mutating func keep(_ value: TupleKey.Part) {
        range = table.entries(of: index.number).appending(value).prefixRange
        isSingle = index.isUnique
    }

    /// Keeps the entries from a value up to another, which is not included. Nil leaves an end open.
    package mutating func keep(from: TupleKey.Part?, to: TupleKey.Part?) {
        let entries = table.entries(of: index.number)
        if let from, from != .null { range.from = entries.appending(from).tenonBytes }
        if let to, to != .null { range.to = entries.appending(to).tenonBytes }
    }

    /// Sets the direction, and keeps the entries that follow one in this direction.
    package mutating func order(isReversed: Bool, after entry: Bytes?) {
        range.isReversed = isReversed
        guard let entry else { return }
        isSingle = false
        if isReversed {
            range.to = min(range.to ?? entry, entry)
        } else {
            range.from = max(range.from, entry.successor)
        }
    }

    /// Returns the key that the entry for a value of a record would have.
    func entry(for value: TupleKey.Part, of id: TupleKey.Part) -> Bytes? {
        table.entry(for: value, of: table.key(of: id).tenonBytes, in: index)
    }

    /// Reads the first `limit` records; all for nil.
    package func run(limit: Int?, in scope: some ReadScope) async throws -> [Match] {
        var pace = (scope as? TransactionScope).map(TablePace.init)
        if isSingle, limit != 0 {
            let entry = try await scope.get(range.from).map { Item(key: range.from, value: $0) }
            return try await matches(of: entry.map { [$0] } ?? [], in: scope, &pace)
        }
        var rest = self
        var found: [Match] = []
        while found.count != limit, rest.range.to.map({ rest.range.from < $0 }) ?? true {
            let wanted = limit.map { $0 - found.count }
            let entries = try await scope.scan(rest.range, limit: wanted)
            found += try await matches(of: entries, in: scope, &pace)
            guard entries.count == wanted, let last = entries.last else { break }
            rest.order(isReversed: range.isReversed, after: last.key)
        }
        return found
    }

    /// Reads the records of entries. Skips an entry whose record was changed outside of the table.
    private func matches(of entries: [Item], in scope: some ReadScope, _ pace: inout TablePace?)
        async throws -> [Match]
    {
        try await pace?.breathe()
        let keys = entries.map { table.key(referencedBy: $0.value.bytes) }
        var matches: [Match] = []
        for (place, stored) in try await scope.getMany(keys).enumerated() {
            guard let stored else { continue }
            try await pace?.breathe()
            let (entry, key) = (entries[place].key, keys[place])
            if try IndexedRecord(stored.bytes, at: key, in: table).entry(in: index) == entry {
                matches.append((entry, Item(key: key, value: stored)))
            }
        }
        return matches
    }
}
