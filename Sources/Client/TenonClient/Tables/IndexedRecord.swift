internal import TenonCore
internal import TenonText

/// A record as the indexes see it.
///
/// A program's own properties count first, because its decoder can read older forms. The fields of
/// the schema serve all other programs, and records that the program cannot decode.
struct IndexedRecord {
    let key: Bytes
    /// Nil if the value is not JSON.
    let json: JSON?
    /// Nil unless the program's Swift type can hold the record.
    private let properties: TableRules.Properties?
    private let table: TableRules

    init(_ value: Bytes, at key: Bytes, in table: TableRules) {
        self.key = key
        self.table = table
        json = try? JSONParser.parse(value.array[...])
        properties = if case .swift(let decode, _) = table.type { try? decode(value) } else { nil }
    }

    /// Whether the record has the ID of its key.
    var isInPlace: Bool {
        let id = properties?.id ?? json.flatMap { try? table.id(in: $0) }
        return id.map { table.key(of: $0).tenonBytes } == key
    }

    /// Returns the value for an index; nil if the program cannot compute it. A field with a value of
    /// another type counts as missing.
    func value(for name: String, fields: [IndexField]?) -> TupleKey.Part? {
        properties?.values[name] ?? fields.map { fields in json.flatMap(fields.part(in:)) ?? .null }
    }

    /// Returns the key of the record's entry in an index; nil if the record has none.
    func entry(in index: TableSchema.Index) throws(TenonError) -> Bytes? {
        guard let value = value(for: index.name, fields: index.fields) else {
            throw table.error(
                .malformedValue,
                "the stored JSON does not fit the program's type, so its \"\(index.name)\" is "
                    + "unknown: declare the fields of this index", in: key)
        }
        return table.entry(for: value, of: key, in: index)
    }

    /// Whether the record was changed outside of the table, so that it no longer has this entry.
    func hasLeft(_ entry: Bytes, in index: TableSchema.Index) throws(TenonError) -> Bool {
        // A Swift program may have found the value under a former name of its field.
        let isUncertain =
            properties?.values[index.name] == nil
            && index.fields?.contains { json.flatMap($0.value(in:)) == nil } == true
        guard !isUncertain else { return false }
        return try self.entry(in: index) != entry
    }

    /// Throws if a new record has a number in a date field. Older records have Swift's seconds since
    /// 2001 there, but another program is likely to mean Unix time.
    func checkDates(against indexes: [TableSchema.Index]) throws(TenonError) {
        for field in indexes.flatMap({ $0.fields ?? [] }) where field.type == .date {
            guard table.idField != nil, case .number = json.flatMap(field.value(in:)) else {
                continue
            }
            throw table.error(.invalid, "a number does not fit the field \([field].text)", in: key)
        }
    }

    /// Throws unless all programs would give this new record the same entries.
    func check(against indexes: [TableSchema.Index]) throws(TenonError) {
        guard let json else { return }
        for index in indexes {
            guard let fields = index.fields else { continue }
            let value = fields.part(in: json)
            guard value?.isSame(as: properties?.values[index.name] ?? value) == true else {
                throw table.error(
                    .invalid,
                    "the value does not fit the index \"\(index.name)\", which has the fields "
                        + fields.text, in: key)
            }
        }
    }
}
