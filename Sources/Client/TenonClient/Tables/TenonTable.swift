public import TenonCore

/// Records of one type, with their indexes.
///
/// ```swift
/// let accounts = TenonTable("account", id: \Account.id)
///     .unique("iban", \.iban).index("customer", \.customer)
/// try await bank.transaction { tx in try await tx.insert(account, into: accounts) }
/// ```
/// A table needs no set-up. See <doc:KeysAndTables>.
public struct TenonTable<ID: KeyPart, Record: Codable & Sendable>: BytesConvertible, Sendable {
    /// An index as the program declares it.
    struct Index: Sendable {
        let name: String
        let isUnique: Bool
        let path: any PartialKeyPath<Record> & Sendable
        let value: @Sendable (Record) -> TupleKey.Part
    }

    /// The first part of all keys of the table.
    public let name: String
    let id: @Sendable (Record) -> ID
    private(set) var indexes: [Index] = []

    /// Describes a table whose records have their primary key in the property `id`.
    public init(_ name: String, id: any KeyPath<Record, ID> & Sendable) {
        self.name = name
        self.id = { $0[keyPath: id] }
    }

    /// Returns the table with an index, which finds records by a property. Nil is not indexed.
    public func index<Value: KeyPart>(_ name: String, _ path: any KeyPath<Record, Value> & Sendable)
        -> TenonTable
    {
        adding(name, path, isUnique: false)
    }

    /// Returns the table with an index in which no two records may have the same value, except nil.
    public func unique<Value: KeyPart>(
        _ name: String, _ path: any KeyPath<Record, Value> & Sendable
    ) -> TenonTable {
        adding(name, path, isUnique: true)
    }

    private func adding<Value: KeyPart>(
        _ name: String, _ path: any KeyPath<Record, Value> & Sendable, isUnique: Bool
    ) -> TenonTable {
        precondition(
            !indexes.contains { $0.name == name }, "table \(self.name) has two indexes \(name)")
        var table = self
        table.indexes.append(
            Index(name: name, isUnique: isUnique, path: path) { $0[keyPath: path].keyPart })
        return table
    }

    /// The prefix of all keys of the table.
    public var tenonBytes: Bytes { TupleKey(name).tenonBytes }
    /// All keys of the table, with its indexes.
    public var prefixRange: ScanRange { TupleKey(name).prefixRange }

    /// The keys of all records, in the order of their IDs. Use it for scans, pages and watches.
    public var records: ScanRange { TupleKey(name, Section.records).prefixRange }

    /// Returns the key of a record.
    public func key(of id: ID) -> TupleKey { TupleKey(name, Section.records, id) }

    // MARK: Layout

    private enum Section: Int, KeyPart { case records, entries, schema }

    /// Returns the key of the record whose entries have this value.
    func key(referencedBy reference: Bytes) -> Bytes {
        Bytes(TupleKey(name, Section.records).tenonBytes.array + reference.array)
    }

    /// The key of the ``TableSchema``.
    var schemaKey: Bytes { TupleKey(name, Section.schema).tenonBytes }

    /// The prefix of an index's entries.
    func entries(of number: Int) -> TupleKey { TupleKey(name, Section.entries, number) }

    /// Returns the key of a record's entry in an index; nil if the record has none.
    func entry(of record: Record, in index: TableSchema.Index) -> Bytes? {
        guard let value = indexes.first(where: { $0.name == index.name })?.value(record),
            value != .null
        else { return nil }
        let key = entries(of: index.number).appending(value)
        return (index.isUnique ? key : key.appending(id(record))).tenonBytes
    }

    /// Returns the value of a record's entries.
    func reference(to record: Record) -> Bytes { TupleKey(id(record)).tenonBytes }

    func error(_ kind: TenonError.Kind, _ problem: String) -> TenonError {
        TenonError(kind, .notApplied, "table \"\(name)\": \(problem)")
    }
}
