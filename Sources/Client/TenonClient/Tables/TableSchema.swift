internal import TenonCore

/// The indexes that a table has in the cluster.
///
/// Each write of a record reads the schema in its transaction, and maintains exactly these indexes.
/// So after the commit that adds an index, no writer can miss it.
///
/// A table gets its schema with its first write or build. An import can store records before that.
struct TableSchema: Codable {
    struct Index: Codable {
        let name: String
        /// The part that follows the section in the keys of the entries. It is never used again.
        let number: Int
        let isUnique: Bool
        /// Whether each record has its entry.
        var isReady: Bool
    }

    var indexes: [Index] = []
    private(set) var nextNumber = 0

    /// Adds the indexes that only the program has.
    mutating func add<ID, Record>(missingFrom table: TenonTable<ID, Record>, isReady: Bool) {
        for index in table.indexes where !indexes.contains(where: { $0.name == index.name }) {
            indexes.append(
                Index(
                    name: index.name, number: nextNumber, isUnique: index.isUnique, isReady: isReady
                )
            )
            nextNumber += 1
        }
    }

    /// Throws unless the program can maintain all indexes.
    ///
    /// The schema decides whether an index is unique. So a program can declare a plain index, and
    /// keep writing while another one builds the index as unique.
    func check<ID, Record>(against table: TenonTable<ID, Record>) throws(TenonError) {
        for index in indexes {
            guard let declared = table.indexes.first(where: { $0.name == index.name }) else {
                throw table.error(
                    .invalid,
                    "this program lacks the index \"\(index.name)\": declare it, or remove it with "
                        + "dropIndex")
            }
            guard index.isUnique || !declared.isUnique else {
                throw table.error(
                    .invalid,
                    "the index \"\(index.name)\" is not unique: give the unique index another name")
            }
        }
    }

    /// Throws if a record gets a new value under a unique rule that no index enforces.
    func checkUniqueRules<ID, Record>(
        of table: TenonTable<ID, Record>, from old: Record?, to new: Record
    ) throws(TenonError) {
        for rule in table.indexes
        where rule.isUnique && !indexes.contains(where: { $0.name == rule.name }) {
            let value = rule.value(new)
            guard value != .null, TupleKey(value) != TupleKey(old.map(rule.value)) else { continue }
            throw table.error(
                .invalid, "the unique index \"\(rule.name)\" is not built: call buildIndexes")
        }
    }
}
