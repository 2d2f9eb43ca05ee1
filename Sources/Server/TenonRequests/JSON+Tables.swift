package import TenonClient
import TenonCore
package import TenonText

/// Reads tables, their records, and open transactions.
extension JSON {
    /// The largest number of indexes of a table, of fields of an index, and of names in a path.
    private static let declarationsMax = 64
    private static let nameBytesMax = 1_024

    /// Reads the field `table`.
    package func table() throws(InputError) -> TableRules {
        guard let table = self["table"], case .object = table else {
            throw InputError("\"table\" is missing, or is no object with \"name\" and \"id\"")
        }
        try table.accept(["name", "id", "indexes"], in: "a table")
        guard let id = table["id"] else {
            throw InputError("a table needs the field of its \"id\"")
        }
        var (names, fieldCount) = (Set<String>(), 0)
        let indexes = try table.declarations("indexes").map { index throws(InputError) in
            try index.accept(["name", "fields", "unique"], in: "an index")
            let name = try index.textNeeded("name")
            guard names.insert(name).inserted else {
                throw InputError("two indexes are \"\(name)\"")
            }
            let fields = try index.declarations("fields").map { item throws(InputError) in
                try item.field()
            }
            guard !fields.isEmpty else {
                throw InputError("the index \"\(name)\" needs \"fields\"")
            }
            fieldCount += fields.count
            return TableRules.Index(name: name, isUnique: try index.flag("unique"), fields: fields)
        }
        let name = try table.textNeeded("name")
        guard name.utf8.count <= JSON.nameBytesMax, fieldCount <= TableSchema.fieldsMax else {
            throw InputError(
                "a table has a name of at most \(JSON.nameBytesMax) bytes, and its indexes have at most "
                    + "\(TableSchema.fieldsMax) fields")
        }
        return TableRules(name: name, id: try id.field(), indexes: indexes)
    }

    private func declarations(_ name: String) throws(InputError) -> [JSON] {
        let items = try list(name)
        guard items.count <= JSON.declarationsMax else {
            throw InputError("\"\(name)\" has more than \(JSON.declarationsMax) items")
        }
        return items
    }

    private func field() throws(InputError) -> IndexField {
        if case .string(let name) = self { return IndexField(name) }
        try accept(["path", "type"], in: "a field")
        let path = try declarations("path").map { item throws(InputError) in
            guard case .string(let name) = item else {
                throw InputError("a path is a list of names")
            }
            return name
        }
        guard !path.isEmpty else { throw InputError("a field is a name, or has a \"path\"") }
        let type = try text("type").map { name throws(InputError) in
            guard let type = IndexField.ValueType(rawValue: name) else {
                throw InputError("the type of a field is double, uuid or date, or is omitted")
            }
            return type
        }
        return IndexField(path: path, as: type)
    }

    /// Reads the field `id` of a request or a change as the ID of a record.
    func recordID(in table: TableRules, named name: String) throws(InputError) -> TupleKey.Part {
        try Self.asInput { () throws(TenonError) in try table.id(self[name] ?? .null) }
    }

    /// Reads an item of `changes`.
    func change(in table: TableRules) throws(InputError) -> RecordChange {
        let verb = try text("op")
        guard verb == "put" || verb == "insert" else {
            guard verb == "delete" else { throw InputError("a change is put, insert or delete") }
            try accept(["op", "id"], in: "the deletion of a record")
            return RecordChange(of: try recordID(in: table, named: "id")) { _ in nil }
        }
        try accept(["op", "value", "known"], in: "the change of a record")
        let (value, record) = try document("value")
        let id = try Self.asInput { () throws(TenonError) in try table.id(in: record) }
        let keepsFields = self["known"] ?? self["known64"] != nil
        let known = !keepsFields || self["known"] == .null ? nil : try document("known").bytes
        return RecordChange(of: id, mayExist: verb == "put") { stored in
            guard keepsFields, let stored else { return value }
            guard let merged = UnknownFields.adding(of: stored, known: known, to: value) else {
                throw table.lossOfFields(in: table.key(of: id).tenonBytes)
            }
            return merged
        }
    }

    private static func asInput<Value>(_ read: () throws(TenonError) -> Value) throws(InputError)
        -> Value
    {
        do { return try read() } catch { throw InputError(error.message) }
    }

    /// Reads the field `within`; nil if it is absent.
    func openTransaction() throws(InputError) -> OpenTransaction? {
        guard let open = self["within"] else { return nil }
        guard case .object = open else { throw InputError("\"within\" is not an object") }
        try open.accept(["reads", "scanned", "then"], in: "\"within\"")
        var reads: [Bytes: StoredValue?] = [:]
        for read in try open.list("reads") {
            try read.accept(["key", "value", "version"], in: "a read")
            let (value, version) = (try read.bytes("value"), try read.version("version"))
            guard (value == nil) == (version == nil) else {
                throw InputError("a read has both \"value\" and \"version\", or neither")
            }
            let stored = value.map { StoredValue(bytes: $0, version: version ?? .zero) }
            reads.updateValue(stored, forKey: try read.bytesNeeded("key"))
        }
        let writes = try open.list("then").map { item throws(InputError) in
            let operation = try item.step().operation
            switch operation {
            case .put(_, _, .none), .putExpiring, .delete(_, .none): return operation
            default: throw InputError("\"within\" takes only puts and deletes without conditions")
            }
        }
        return OpenTransaction(reads: reads, scanned: try open.ranges("scanned"), writes: writes)
    }
}
