internal import TenonCore
internal import TenonText

/// Enters the records of a table into its indexes, one page of records in each step.
package struct IndexBuild: Sendable {
    /// The place between two steps.
    package struct Position: Sendable, LosslessStringConvertible {
        /// The build covers the indexes with lower numbers. Later ones have missed its first steps.
        fileprivate let numberEnd: Int
        fileprivate let cursor: PageCursor

        fileprivate init(numberEnd: Int, cursor: PageCursor) {
            self.numberEnd = numberEnd
            self.cursor = cursor
        }

        package init?(_ text: String) {
            let parts = text.split(separator: ".", maxSplits: 1).map(String.init)
            guard parts.count == 2, let end = Int(parts[0]), let cursor = PageCursor(parts[1])
            else {
                return nil
            }
            self.init(numberEnd: end, cursor: cursor)
        }

        package var description: String { "\(numberEnd).\(cursor)" }
    }

    /// The number of records in a transaction. Beside the schema, each record, its entry and the
    /// entry's former record may lie in a tablet of their own.
    private static let recordsPerCommit = (Limits.transactionTabletsMax - 1) / 3
    private static let commitsAtOnce = 24
    /// The number of records of each step in which a Swift program looks for unknown fields.
    private static let samplesMax = 4

    private let table: TableRules
    private let keyspace: Keyspace

    package init(of table: TableRules, in keyspace: Keyspace) {
        self.table = table
        self.keyspace = keyspace
    }

    /// Runs all steps.
    package func run() async throws {
        var position: Position?
        repeat { position = try await step(after: position) } while position != nil
    }

    /// Runs a step, and returns the next position; nil when the indexes are ready.
    package func step(after position: Position?) async throws -> Position? {
        let schema = try await checkedSchema(isStart: position == nil)
        let numberEnd = position?.numberEnd ?? schema.nextNumber
        let indexes = schema.indexes.filter { $0.number < numberEnd }
        guard !indexes.isEmpty else { return nil }
        guard let next = try await enterPage(after: position?.cursor, into: indexes) else {
            try await markReady(below: numberEnd)
            return nil
        }
        return Position(numberEnd: numberEnd, cursor: next)
    }

    /// Returns the schema. The first step adds the indexes that only the program has.
    private func checkedSchema(isStart: Bool) async throws -> TableSchema {
        try await keyspace.changeSchema(of: table) { schema in
            if isStart { schema.add(missingFrom: table, isReady: false) }
            schema.learnFields(of: table, from: nil)
            try schema.check(against: table)
        }
    }

    private func markReady(below numberEnd: Int) async throws {
        try await keyspace.changeSchema(of: table) { schema in
            for place in schema.indexes.indices where schema.indexes[place].number < numberEnd {
                schema.indexes[place].isReady = true
            }
        }
    }

    /// Enters a page of records, and returns the cursor of the next one.
    private func enterPage(after cursor: PageCursor?, into indexes: [TableSchema.Index])
        async throws
        -> PageCursor?
    {
        let page = try await keyspace.page(
            table.records.prefixRange, limit: Self.recordsPerCommit * Self.commitsAtOnce,
            after: cursor)
        let records = try page.items.map { try record(in: $0, for: indexes) }
        for index in indexes { try await complete(index, with: records) }
        if indexes.contains(where: { $0.fields == nil }) { try await learnFields(from: records) }
        return page.next
    }

    private func learnFields(from records: [IndexedRecord]) async throws {
        try await keyspace.changeSchema(of: table) { schema in
            for record in records.prefix(Self.samplesMax) {
                schema.learnFields(of: table, from: record.json)
            }
        }
    }

    /// Returns the record of an item, which a program may have stored outside of the table.
    ///
    /// Swift 6.3 crashes if it inlines this function into its async caller.
    @inline(never)
    private func record(in item: Item, for indexes: [TableSchema.Index]) throws -> IndexedRecord {
        let record = IndexedRecord(item.value.bytes, at: item.key, in: table)
        guard record.isInPlace else {
            throw table.error(
                .malformedValue,
                "the value is no record of the program's type with the ID of its key: replace or "
                    + "delete it", in: item.key)
        }
        if table.idField != nil { try record.check(against: indexes) }
        return record
    }

    /// Enters the records that an index lacks. The index is in the schema, so each later change of
    /// a record maintains its entry.
    private func complete(_ index: TableSchema.Index, with records: [IndexedRecord]) async throws {
        let entries = try records.compactMap { record in
            try record.entry(in: index).map { (key: $0, record: record.key) }
        }
        let missing = zip(entries, try await keyspace.getMany(entries.map(\.key)))
            .filter { entry, stored in stored?.bytes != table.reference(to: entry.record) }
            .map { entry, _ in entry.record }
        _ = try await stride(from: 0, to: missing.count, by: Self.recordsPerCommit)
            .map { Array(missing[$0...].prefix(Self.recordsPerCommit)) }
            .map(width: Self.commitsAtOnce) { try await enter($0, into: index) }
    }

    /// Gives records their entries. Busy records are entered one by one.
    private func enter(_ keys: [Bytes], into index: TableSchema.Index) async throws {
        var runs = 0
        let isDone = try await keyspace.transaction { tx in
            runs += 1
            guard runs <= 2 || keys.count == 1 else { return false }
            try await enter(keys, into: index, in: tx)
            return true
        }
        for key in keys where !isDone { try await enter([key], into: index) }
    }

    private func enter(_ keys: [Bytes], into index: TableSchema.Index, in tx: TransactionScope)
        async throws
    {
        tx.requireLastingValues()
        let stored = try await tx.getMany([table.schemaKey] + keys)
        let indexes = try await tx.storedSchema(of: table)?.indexes ?? []
        guard indexes.contains(where: { $0.number == index.number }) else {
            throw table.error(.invalid, "the index \"\(index.name)\" was dropped during its build")
        }
        let records = zip(keys, stored.dropFirst()).compactMap { key, value in
            value.map { IndexedRecord($0.bytes, at: key, in: table) }
        }
        if index.isUnique {
            _ = try await tx.getMany(records.compactMap { try $0.entry(in: index) })
        }
        for record in records {
            try await tx.atomically { view in
                for write in try table.entryWrites(from: nil, to: record, in: [index], view) {
                    view.write(write.operation)
                }
            }
        }
    }
}
