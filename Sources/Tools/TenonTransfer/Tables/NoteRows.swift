/// Tells totals, rules and footers from the records of a table.
///
/// A payee can be called Total, and a cut record has one cell. So without the user's statement, a
/// row is skipped only on several signs. A word for a total is one sign, beside those of its shape.
struct NoteRows {
    private let skipsNotes: Bool?
    private let columnCount: Int
    /// The column that the user has chosen for the keys; nil in a list of keys and values.
    private let key: Int?
    /// The columns that all records of the sample fill.
    private let filled: [Int]
    /// Whether the last row was a total, a rule or a note.
    private var isInFooter = false

    init(body: [Row], _ columns: Columns, _ options: ReadOptions) {
        let columnCount = columns.names.count
        key = options.usesOwnColumns ? nil : columns.key
        skipsNotes = options.skipsNotes
        self.columnCount = columnCount
        let records = body.filter {
            !$0.hasTotalLabel && $0.width * 3 > columnCount && $0.width > 1
        }
        filled =
            records.isEmpty
            ? [] : (0..<columnCount).filter { column in records.allSatisfy { $0.fills(column) } }
    }

    /// Returns the kind of a row that is no record, such as "a total"; nil if it can be one.
    mutating func kindToSkip(_ row: Row, _ signs: RowSigns) -> String? {
        guard skipsNotes != false else { return nil }
        let isTotal = signs.hasTotalLabel
        let lacksCell = !filled.allSatisfy(row.fills) && !(isTotal && mayBeRecord(row))
        isInFooter =
            lacksCell && (isTotal || isNote(row)) || hasShapeOfNote(row, signs)
            || skipsNotes == true && skipsOnRequest(row, signs)
        guard isInFooter else { return nil }
        return isTotal || signs.sum != nil ? "a total" : "a note"
    }

    /// Whether `--skip-notes` skips the row.
    func skipsOnRequest(_ row: Row, _ signs: RowSigns) -> Bool {
        if signs.hasTotalLabel { return key == nil || !mayBeRecord(row) }
        if row.width == 1 { return !filled.allSatisfy(row.fills) }
        guard !hasOwnKey(row, signs) else { return false }
        let isLabelled = signs.opening != .none
        return signs.sum != nil && (isLabelled || signs.lacking > 0)
            || signs.isSparse && (isLabelled || key.map(row.fills) == false)
    }

    /// Whether words stand in the place of a figure, cells are missing, and a third sign agrees.
    private func hasShapeOfNote(_ row: Row, _ signs: RowSigns) -> Bool {
        guard key != nil, signs.opening == .certain, signs.lacking > 0, !hasOwnKey(row, signs),
            let first = signs.first, signs.cells[first].kind == .words
        else { return false }
        return signs.sum != nil
            || signs.isSparse && (signs.opensAmongDates || row.label.contains(.space))
    }

    /// Whether the row has a key besides its first cell.
    private func hasOwnKey(_ row: Row, _ signs: RowSigns) -> Bool {
        key.map { $0 != signs.first && CellShape(row[$0]).kind != .blank } ?? false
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
}

extension Row {
    private static let totals: Set<String> = [
        "total", "totals", "subtotal", "grand total", "total amount", "sum", "summe", "gesamt",
    ]
    private static let totalWords = ["合计", "总计", "小计", "合計", "總計", "小計"]
    private static let labelBytesMax = 36

    /// Whether the row begins with a common word for a total.
    var hasTotalLabel: Bool {
        let label = label
        guard label.count <= Self.labelBytesMax, !label.contains(where: \.isDigit) else {
            return false
        }
        let text = label.lossyText.lowercased().filter { $0 != ":" && $0 != "：" }
        return Self.totals.contains(text)
            || Self.totalWords.contains { text.hasPrefix($0) || text.hasSuffix($0) }
    }

    /// The first cell that is not blank.
    var label: ArraySlice<UInt8> { cells.first { !$0.isBlank }?.trimmed ?? [] }

    fileprivate func fills(_ column: Int) -> Bool { column < cells.count && !cells[column].isBlank }
}
