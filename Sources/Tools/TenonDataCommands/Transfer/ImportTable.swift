import TenonClient
import TenonCore
import TenonRequests
import TenonText

/// The table of an import. Its records pass the rules of all writers, so the indexes stay whole.
struct ImportTable: Sendable {
    /// The number of records in a transaction.
    static let recordsPerCommit = 128

    private var rules: TableRules
    /// A record that the table already has; nil if it has none, or without a cluster.
    private var sample: JSON?

    /// - Parameters:
    ///   - text: the name of the table, or its description as JSON.
    ///   - key: the field with the ID, for a table that is given by its name.
    init(_ text: String, key: String?) throws(InputError) {
        guard text.hasPrefix("{") else {
            let path = (key ?? "id").split(separator: ".").map(String.init)
            rules = TableRules(name: text, id: IndexField(path: path, as: nil), indexes: [])
            return
        }
        guard key == nil else { throw InputError("a table with an \"id\" needs no --key") }
        do {
            rules = try JSON.object([.init("table", JSONParser.parse(Array(text.utf8)[...]))])
                .table()
        } catch {
            throw InputError("--table is neither a name nor a table as in Records.md: \(error)")
        }
    }

    /// The column or the path with the ID.
    var keyColumn: String { rules.idField?.path.joined(separator: ".") ?? "" }

    /// Takes the type of the IDs from a stored record. Programs would not find IDs of another type.
    mutating func study(in keyspace: Keyspace) async throws {
        guard let item = try await keyspace.page(rules.records.prefixRange, limit: 1).items.first,
            let record = try? JSONParser.parse(item.value.bytes.array[...])
        else { return }
        let variants = [rules] + IndexField.ValueType.allCases.map(rules.withID(as:))
        guard let fitting = variants.first(where: { (try? $0.key(in: record)) == item.key }) else {
            throw InputError(
                "the records of the table \"\(rules.name)\" do not have their ID in "
                    + "\"\(keyColumn)\": name its field with --key")
        }
        (rules, sample) = (fitting, record)
    }

    /// Returns the key of a record.
    func key(of value: Bytes) throws(InputError) -> Bytes {
        guard let record = try? JSONParser.parse(value.array[...]),
            case .object(let members) = record
        else { throw InputError("the record is no JSON object") }
        for member in members {
            switch (member.value, sample?[member.name]) {
            case (.string, .number?), (.string, .bool?), (.string, .array?), (.string, .object?):
                throw InputError(
                    "\"\(member.name)\" is text, unlike in the table's records: import JSON, "
                        + "because each cell of CSV and TSV is text")
            case (.number, .string?), (.bool, .string?):
                throw InputError(
                    "\"\(member.name)\" is no text, unlike in the table's records: programs would "
                        + "not take both for the same value")
            default: continue
            }
        }
        do {
            return try rules.key(in: record)
        } catch {
            throw InputError("\(error.message): --key names it, in the spelling of the file")
        }
    }

    /// Whether two records differ at most in their spelling.
    static func isSame(_ one: Bytes, _ other: Bytes) -> Bool {
        func spelt(_ bytes: Bytes) -> [UInt8]? { try? JSONParser.parse(bytes.array[...]).bytes }
        return one == other || spelt(one) == spelt(other)
    }

    /// Writes records in one transaction, and returns the values that their keys had.
    ///
    /// - Parameter replaces: whether a record replaces a stored one.
    func write(_ records: ArraySlice<ImportBatch.Record>, to keyspace: Keyspace, replaces: Bool)
        async throws(TenonError) -> [StoredValue?]
    {
        do {
            return try await keyspace.transaction { tx in
                let stored = try await tx.getMany(records.map(\.key))
                let changes = try zip(records, stored).filter { replaces || $1 == nil }.map {
                    record, _ in
                    let id = try rules.id(in: JSONParser.parse(record.value.array[...]))
                    return RecordChange(of: id) { _ in record.value }
                }
                try await tx.apply(changes, to: rules)
                return stored
            }
        } catch {
            throw error as? TenonError ?? .cancellation
        }
    }
}

extension TableRules {
    fileprivate func key(in record: JSON) throws(TenonError) -> Bytes {
        key(of: try id(in: record)).tenonBytes
    }

    fileprivate func withID(as type: IndexField.ValueType) -> TableRules {
        TableRules(
            name: name, id: IndexField(path: idField?.path ?? [], as: type), indexes: indexes)
    }
}
