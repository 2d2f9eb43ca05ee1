internal import TenonCore
internal import TenonText

/// The indexes that a table has in the cluster.
///
/// Each write of a record reads the schema in its transaction, and maintains exactly these indexes.
/// So after the commit that adds an index, no writer can miss it.
///
/// A table gets its schema with its first write or build. An import can store records before that.
package struct TableSchema: Codable, Equatable {
    package struct Index: Codable, Equatable, Sendable {
        let name: String
        /// The part that follows the section in the keys of the entries. It is never used again.
        let number: Int
        let isUnique: Bool
        /// Whether each record has its entry.
        var isReady: Bool
        /// Nil while only the Swift programs that declare the index can compute it.
        package var fields: [IndexField]?
    }

    /// The largest number of indexes, and of the fields of all indexes together.
    package static let fieldsMax = 256
    /// The largest size of the stored JSON, which each write reads.
    private static let bytesMax = 64 << 10

    var indexes: [Index] = []
    private(set) var nextNumber = 0

    init() {}

    /// Reads the schema of a table, which any writer of its keys may have replaced.
    init(_ stored: StoredValue, of table: TableRules) throws {
        guard stored.bytes.count <= Self.bytesMax, let schema = try? stored.decoded(as: Self.self),
            schema.isInBounds
        else { throw table.error(.malformedValue, "the list of its indexes is damaged") }
        self = schema
    }

    /// Returns the JSON to store.
    func value(for table: TableRules) throws -> Bytes {
        let json = try Bytes(json: self)
        guard json.count <= Self.bytesMax, isInBounds else {
            throw table.error(.tooLarge, "the indexes can have \(Self.fieldsMax) fields together")
        }
        return json
    }

    private var isInBounds: Bool {
        (0...Int(Int32.max)).contains(nextNumber)
            && indexes.allSatisfy { (0..<nextNumber).contains($0.number) }
            && indexes.reduce(0) { $0 + max(1, $1.fields?.count ?? 1) } <= Self.fieldsMax
    }

    /// Adds the indexes that only the program has.
    mutating func add(missingFrom table: TableRules, isReady: Bool) {
        for index in table.indexes where !indexes.contains(where: { $0.name == index.name }) {
            indexes.append(
                Index(
                    name: index.name, number: nextNumber, isUnique: index.isUnique,
                    isReady: isReady, fields: index.fields))
            nextNumber += 1
        }
    }

    /// Adds the fields that a Swift program declares, or that it finds in a record of its type.
    mutating func learnFields(of table: TableRules, from record: JSON?) {
        guard case .swift(_, let findField) = table.type else { return }
        for (place, index) in indexes.enumerated() where index.fields == nil {
            guard let declared = table.index(named: index.name) else { continue }
            indexes[place].fields =
                declared.fields ?? record.flatMap { findField(index.name, $0) }.map { [$0] }
        }
    }

    /// Throws unless the program can maintain all indexes.
    ///
    /// The schema decides whether an index is unique. So a program can declare a plain index, and
    /// keep writing while another one builds the index as unique.
    func check(against table: TableRules) throws(TenonError) {
        for index in indexes {
            try index.check(against: table)
            guard index.isUnique || table.index(named: index.name)?.isUnique != true else {
                throw table.error(
                    .invalid,
                    "the index \"\(index.name)\" is not unique: give the unique index another name")
            }
        }
    }

    /// Throws if a record gets a new value under a unique rule that no index enforces.
    func checkUniqueRules(of table: TableRules, from old: IndexedRecord?, to new: IndexedRecord)
        throws(TenonError)
    {
        for rule in table.indexes
        where rule.isUnique && !indexes.contains(where: { $0.name == rule.name }) {
            guard let value = new.value(for: rule.name, fields: rule.fields), value != .null,
                !value.isSame(as: old?.value(for: rule.name, fields: rule.fields))
            else { continue }
            throw table.error(
                .invalid, "the unique index \"\(rule.name)\" is not built: call buildIndexes")
        }
    }
}

extension TableSchema.Index {
    /// Throws unless the program can compute the values of this index, and means the same ones.
    func check(against table: TableRules) throws(TenonError) {
        guard let fields else {
            if table.computes(name) { return }
            throw table.error(
                .invalid,
                "only Swift programs that declare the index \"\(name)\" can compute it: declare "
                    + "its fields there and write a record, or remove it with dropIndex")
        }
        guard table.index(named: name)?.fields ?? fields == fields else {
            throw table.error(
                .invalid,
                "the index \"\(name)\" has the fields \(fields.text): give an index of other "
                    + "fields another name")
        }
    }
}
