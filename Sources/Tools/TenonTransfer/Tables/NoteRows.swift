/// Tells totals, rules and footers from the records of a table.
///
/// A payee can be called Total, and a cut record has one cell. So without the user's statement, a
/// row is skipped only on two signs.
struct NoteRows {
    private static let totals: Set<String> = [
        "total", "totals", "subtotal", "grand total", "total amount", "sum", "summe", "gesamt",
    ]
    private static let totalWords = ["合计", "总计", "小计", "合計", "總計", "小計"]
    private static let labelBytesMax = 36

    private let skipsNotes: Bool?
    private let columnCount: Int
    /// The column that the user has chosen for the keys; nil in a list of keys and values.
    private let key: Int?
    /// The columns that all records of the sample fill.
    private let filled: [Int]
    /// Whether the last row was a total, a rule or a note.
    private var isInFooter = false

    init(body: [Row], _ columns: Columns?, _ options: ReadOptions) {
        let columnCount = columns?.names.count ?? 0
        key = options.usesOwnColumns ? nil : columns?.key
        skipsNotes = options.skipsNotes
        self.columnCount = columnCount
        let records = body.filter {
            !Self.hasTotalLabel($0) && $0.width * 3 > columnCount && $0.width > 1
        }
        filled =
            records.isEmpty
            ? [] : (0..<columnCount).filter { column in records.allSatisfy { $0.fills(column) } }
    }

    /// Whether the row is no record. Reports each such row.
    mutating func skips(_ row: Row, _ findings: inout Findings) -> Bool {
        guard skipsNotes != false else { return false }
        let isTotal = Self.hasTotalLabel(row)
        let lacksCell = !filled.allSatisfy(row.fills) && !(isTotal && mayBeRecord(row))
        let hasOwnKey = isTotal && key != nil && mayBeRecord(row)
        isInFooter =
            isTotal ? lacksCell || skipsNotes == true && !hasOwnKey : lacksCell && isNote(row)
        if isInFooter {
            findings.skip(
                line: row.line,
                "\(row.label.lossyText.cited) is \(isTotal ? "a total" : "a note")"
                    + (skipsNotes == nil ? "; --no-skip-notes reads it as a record" : ""))
        } else if isTotal {
            findings.warn(
                .total, line: row.line,
                "the row is stored, but looks like a total; confirm with --no-skip-notes, or "
                    + (hasOwnKey ? "remove it" : "use --skip-notes"))
        }
        return isInFooter
    }

    /// Whether a row has all columns, and a key besides its label. In a list, any word is a key.
    private func mayBeRecord(_ row: Row) -> Bool {
        guard row.cells.count >= columnCount else { return false }
        guard let key else { return true }
        return row.fills(key) && row.cells[key].trimmed != row.label
    }

    private func isNote(_ row: Row) -> Bool {
        // The text of a footer can contain a delimiter.
        guard row.width == 1 else {
            return isInFooter && row.width * 4 <= columnCount && row.width == 2
        }
        if skipsNotes == true { return true }
        guard columnCount > 2 else { return false }
        return isInFooter
            || ["---", "===", "***", "# "].contains { row.label.starts(with: $0.utf8) }
    }

    private static func hasTotalLabel(_ row: Row) -> Bool {
        let label = row.label
        guard label.count <= labelBytesMax, !label.contains(where: \.isDigit) else { return false }
        let text = label.lossyText.lowercased().filter { $0 != ":" && $0 != "：" }
        return totals.contains(text)
            || totalWords.contains { text.hasPrefix($0) || text.hasSuffix($0) }
    }
}

extension Row {
    /// The first cell that is not blank.
    fileprivate var label: ArraySlice<UInt8> { cells.first { !$0.isBlank }?.trimmed ?? [] }

    fileprivate func fills(_ column: Int) -> Bool { column < cells.count && !cells[column].isBlank }
}
