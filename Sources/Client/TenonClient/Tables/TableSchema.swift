internal import TenonCore

/// The indexes that a table has in the cluster.
///
/// Each write of a record reads the schema in its transaction, and maintains exactly these indexes.
/// So after the commit that adds an index, no writer can miss it.
///
/// - Invariant: A table without a schema has no records.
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
    func check<ID, Record>(against table: TenonTable<ID, Record>) throws(TenonError) {
        for index in indexes
        where !table.indexes.contains(where: {
            ($0.name, $0.isUnique) == (index.name, index.isUnique)
        }) {
            throw table.error(
                .invalid,
                "this program lacks the \(index.isUnique ? "unique " : "")index \"\(index.name)\": "
                    + "declare it, or remove it with dropIndex")
        }
    }
}
