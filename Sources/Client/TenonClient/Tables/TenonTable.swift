public import TenonCore
internal import TenonText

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
        let rule: TableRules.Index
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
        adding(.init(name: name, isUnique: false, fields: nil), path)
    }

    /// Returns the table with an index in which no two records may have the same value, except nil.
    public func unique<Value: KeyPart>(
        _ name: String, _ path: any KeyPath<Record, Value> & Sendable
    ) -> TenonTable {
        adding(.init(name: name, isUnique: true, fields: nil), path)
    }

    /// Returns the table with an index of a computed property, which other languages can maintain.
    ///
    /// The property must be the value of the only field, or a ``TupleKey`` of the values of all.
    public func index<Value: KeyPart>(
        _ name: String, _ path: any KeyPath<Record, Value> & Sendable, fields: [IndexField]
    ) -> TenonTable {
        adding(.init(name: name, isUnique: false, fields: fields), path)
    }

    /// Returns the table with a unique index, like ``index(_:_:fields:)``.
    public func unique<Value: KeyPart>(
        _ name: String, _ path: any KeyPath<Record, Value> & Sendable, fields: [IndexField]
    ) -> TenonTable {
        adding(.init(name: name, isUnique: true, fields: fields), path)
    }

    private func adding<Value: KeyPart>(
        _ rule: TableRules.Index, _ path: any KeyPath<Record, Value> & Sendable
    ) -> TenonTable {
        precondition(
            !indexes.contains { $0.rule.name == rule.name },
            "table \(name) has two indexes \(rule.name)")
        var table = self
        table.indexes.append(Index(rule: rule, path: path) { $0[keyPath: path].keyPart })
        return table
    }

    /// The prefix of all keys of the table.
    public var tenonBytes: Bytes { TupleKey(name).tenonBytes }
    /// All keys of the table, with its indexes.
    public var prefixRange: ScanRange { TupleKey(name).prefixRange }

    /// The keys of all records, in the order of their IDs. Use it for scans, pages and watches.
    public var records: ScanRange { TableRules.records(ofTable: name).prefixRange }

    /// Returns the key of a record.
    public func key(of id: ID) -> TupleKey { TableRules.key(of: id.keyPart, inTable: name) }

    // MARK: Records as JSON

    var rules: TableRules {
        TableRules(
            name: name, indexes: indexes.map(\.rule),
            type: .swift(
                decode: { properties(of: try $0.decoded(as: Record.self)) },
                field: { field(ofIndex: $0, in: $1) }))
    }

    private func properties(of record: Record) -> TableRules.Properties {
        let values = indexes.map { ($0.rule.name, $0.value(record)) }
        return (id(record).keyPart, Dictionary(uniqueKeysWithValues: values))
    }

    private func field(ofIndex name: String, in record: JSON) -> IndexField? {
        // No trial could show that a computed property always has the value of a field.
        guard let index = indexes.first(where: { $0.rule.name == name }),
            MemoryLayout<Record>.offset(of: index.path) != nil
        else { return nil }
        let property = "\(index.path)".split(separator: ".").suffix(1).map(String.init)
        return FieldSearch(record: record, names: property + [name]) {
            (try? Bytes($0.bytes).decoded(as: Record.self)).map(index.value)
        }.field()
    }

    /// Returns the JSON of a record, with the unknown fields of the value that it replaces.
    func value(of record: Record, replacing stored: Bytes?) throws -> Bytes {
        let key = key(of: id(record)).tenonBytes
        var value = try Bytes(portableJSON: record)
        if let stored {
            guard let merged = try UnknownFields.adding(of: stored, to: value, as: Record.self)
            else { throw rules.lossOfFields(in: key) }
            value = merged
        }
        guard !indexes.isEmpty else { return value }
        let written = try value.decoded(as: Record.self)
        guard indexedValues(of: written) == indexedValues(of: record) else {
            throw rules.error(
                .invalid, "an indexed value changes when the record is decoded: store it as JSON",
                in: key)
        }
        return value
    }

    private func indexedValues(of record: Record) -> TupleKey {
        TupleKey(parts: [id(record).keyPart] + indexes.map { $0.value(record) })
    }
}
