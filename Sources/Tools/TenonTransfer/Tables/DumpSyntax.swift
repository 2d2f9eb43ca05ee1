/// The escapes with which a database writes a table as text.
///
/// Sources: `COPY` in the manual of PostgreSQL, and `LOAD DATA` in the manual of MySQL.
struct DumpSyntax {
    /// The advice for a file that has a sign of a dump.
    static let advice =
        "name its writer with --dialect postgres, --dialect postgres-csv, --dialect mysql, "
        + "--dialect mysql-csv or --dialect mysql-batch"

    private static let postgresEscapes = escapes("b\u{8}f\u{C}n\nr\rt\tv\u{B}")
    private static let mysqlEscapes = escapes("0\0b\u{8}n\nr\rt\tZ\u{1A}")
    private static let escapedNull = Array(#"\N"#.utf8)
    private static let wordNull = Array("NULL".utf8)

    /// The delimiter, unless the user names another one.
    let delimiter: UInt8
    /// Whether quotes enclose cells.
    let hasQuotes: Bool
    /// Whether a carriage return outside of quotes is data, and ends no line.
    let keepsCarriageReturns: Bool
    /// The unquoted cell that stands for NULL.
    let null: [UInt8]
    /// The meaning of each letter behind a backslash; nil if backslashes are text.
    private let escapes: [UInt8: UInt8]?

    /// Whether a backslash takes the meaning of the next character away.
    var hasEscapes: Bool { escapes != nil }

    /// Returns nil for the dialects that no database writes.
    init?(_ dialect: ReadOptions.Dialect) {
        switch dialect {
        case .export, .quoted, .plain: return nil
        case .postgres: (null, escapes) = (Self.escapedNull, Self.postgresEscapes)
        case .postgresCSV: (null, escapes) = ([], nil)
        case .mysql, .mysqlCSV: (null, escapes) = (Self.escapedNull, Self.mysqlEscapes)
        case .mysqlBatch: (null, escapes) = (Self.wordNull, Self.mysqlEscapes)
        }
        hasQuotes = dialect == .postgresCSV || dialect == .mysqlCSV
        delimiter = hasQuotes ? .comma : .tab
        keepsCarriageReturns = dialect == .mysql || dialect == .mysqlBatch
    }

    /// Returns the bytes of a cell; nil if it has an escape that the database does not write.
    func unescape(_ cell: [UInt8]) -> [UInt8]? {
        guard let escapes, cell.contains(.backslash) else { return cell }
        var output: [UInt8] = []
        var rest = cell[...]
        while let byte = rest.popFirst() {
            guard byte == .backslash else {
                output.append(byte)
                continue
            }
            guard let next = rest.popFirst() else { return nil }
            let isLetter = (0x61...0x7A).contains(next.lowercased)
            guard let meant = escapes[next] ?? (isLetter || next.isDigit ? nil : next) else {
                return nil
            }
            output.append(meant)
        }
        return output
    }

    /// Whether a cell has another meaning in a dump. Without tabs, backslashes are too common as
    /// text, so only NULL and an escaped line feed count.
    static func hasSign(_ cell: [UInt8], delimiter: UInt8) -> Bool {
        guard cell.contains(.backslash) else { return delimiter == .tab && cell == wordNull }
        if cell == escapedNull || cell.contains([.backslash, .lineFeed]) { return true }
        guard delimiter == .tab else { return false }
        // The backslash of MySQL before a tab or a line feed stands at the end of a cell.
        let whole = cell.last == .backslash ? cell + [.tab] : cell
        return [.postgres, .mysql].contains { DumpSyntax($0)?.unescape(whole) != nil }
            || cell.suffix(2) == [.backslash, .backslash]
    }

    /// Reads pairs of a letter and its meaning.
    private static func escapes(_ pairs: String) -> [UInt8: UInt8] {
        let bytes = Array(pairs.utf8)
        return Dictionary(
            uniqueKeysWithValues: stride(from: 0, to: bytes.count, by: 2).map {
                (bytes[$0], bytes[$0 + 1])
            })
    }
}
