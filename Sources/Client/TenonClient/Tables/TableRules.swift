package import TenonCore
package import TenonText

/// A table as one program declares it, with the layout of its keys. Records are JSON here, so
/// Swift's types and the requests of other languages share all rules.
package struct TableRules: Sendable {
    /// A declared index.
    package struct Index: Sendable {
        let name: String
        let isUnique: Bool
        /// Nil if only the ``RecordType`` knows the indexed value.
        let fields: [IndexField]?

        package init(name: String, isUnique: Bool, fields: [IndexField]?) {
            self.name = name
            self.isUnique = isUnique
            self.fields = fields
        }
    }

    /// The source of a record's ID, and perhaps of its indexed values.
    enum RecordType: Sendable {
        case json(id: IndexField)
        /// `decode` throws for a record that the type cannot hold. `field` finds the field of the
        /// index with a name.
        case swift(
            decode: @Sendable (Bytes) throws -> Properties,
            field: @Sendable (_ index: String, _ record: JSON) -> IndexField?)
    }

    /// The ID of a record, and its values by the names of the declared indexes.
    typealias Properties = (id: TupleKey.Part, values: [String: TupleKey.Part])

    package let name: String
    package let indexes: [Index]
    let type: RecordType

    init(name: String, indexes: [Index], type: RecordType) {
        self.name = name
        self.indexes = indexes
        self.type = type
    }

    /// Describes the table of a program that knows its records only as JSON.
    package init(name: String, id: IndexField, indexes: [Index]) {
        self.init(name: name, indexes: indexes, type: .json(id: id))
    }

    /// The field with the ID; nil for a Swift type.
    package var idField: IndexField? { if case .json(let field) = type { field } else { nil } }

    func index(named name: String) -> Index? { indexes.first { $0.name == name } }

    /// Whether the program itself computes the values of the index with this name.
    func computes(_ name: String) -> Bool {
        if case .swift = type { index(named: name) != nil } else { false }
    }

    /// Returns an ID that is given as JSON.
    package func id(_ value: JSON) throws(TenonError) -> TupleKey.Part {
        guard let id = idField?.part(of: value), id != .null else {
            let field = idField.map { [$0].text } ?? ""
            throw error(.invalid, "the ID is missing, or does not fit its field \(field)")
        }
        return id
    }

    /// Returns the ID in a record.
    package func id(in record: JSON) throws(TenonError) -> TupleKey.Part {
        try id(idField?.value(in: record) ?? .null)
    }

    package func error(_ kind: TenonError.Kind, _ problem: String) -> TenonError {
        TenonError(kind, .notApplied, "table \"\(name)\": \(problem)")
    }

    /// Returns an error that names the record with this key.
    func error(_ kind: TenonError.Kind, _ problem: String, in key: Bytes) -> TenonError {
        let id = (try? TupleKey(bytes: reference(to: key)).description) ?? "with a foreign key"
        return error(kind, "record \(id): \(problem)").naming(key)
    }

    // MARK: Layout

    private enum Section: Int, KeyPart { case records, entries, schema }

    /// Describes the table to which a key would belong, without its ID and its indexes.
    init?(withKey key: Bytes) {
        guard let parts = TupleCodec.decode(key), parts.count >= 2,
            case .text(let name) = parts[0], case .integer(let number) = parts[1],
            Int(exactly: number).flatMap(Section.init(rawValue:)) != nil
        else { return nil }
        self.init(name: name, indexes: [], type: .json(id: IndexField(path: [], as: nil)))
    }

    /// The prefix of all records.
    package var records: TupleKey { Self.records(ofTable: name) }
    /// The keys of the records, the entries and the schema.
    package var keys: KeyInterval { TupleKey(name).prefixRange.keys }
    /// The key of the ``TableSchema``.
    var schemaKey: Bytes { TupleKey(name, Section.schema).tenonBytes }

    /// Returns the prefix of all records of a table.
    package static func records(ofTable name: String) -> TupleKey {
        TupleKey(name, Section.records)
    }

    /// Returns the key of a record.
    package func key(of id: TupleKey.Part) -> TupleKey { Self.key(of: id, inTable: name) }

    static func key(of id: TupleKey.Part, inTable name: String) -> TupleKey {
        TupleKey(name, Section.records, id)
    }

    /// Returns the value of the entries of the record with this key: its ID as a key.
    func reference(to key: Bytes) -> Bytes { key[records.tenonBytes.count..<key.count] }

    /// Returns the key of the record whose entries have this value.
    func key(referencedBy reference: Bytes) -> Bytes {
        Bytes(records.tenonBytes.array + reference.array)
    }

    /// Returns the prefix of an index's entries.
    func entries(of number: Int) -> TupleKey { TupleKey(name, Section.entries, number) }

    /// Returns the key of the entry for a value of the record with `key`; nil for no value.
    func entry(for value: TupleKey.Part, of key: Bytes, in index: TableSchema.Index) -> Bytes? {
        guard value != .null else { return nil }
        let start = entries(of: index.number).appending(value).tenonBytes
        return index.isUnique ? start : Bytes(start.array + reference(to: key).array)
    }
}
