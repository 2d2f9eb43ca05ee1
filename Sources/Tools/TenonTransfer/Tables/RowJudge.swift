/// Decides whether a row is a record, by its shape beside the other rows of the file.
///
/// Several signs together skip or refuse a row. One clear sign causes a doubt. A faint sign
/// counts only in the first and the last records, where balances and totals stand.
///
///     switch judge.verdict(on: row) { case .record(let signs): judge.accept(row, signs, &findings)
struct RowJudge {
    enum Verdict {
        case record(RowSigns)
        case repeatedHeader
        case skipped(String)
        /// The row looks like no record, but has a number that would be lost.
        case doubted(String)
        case refused(String)
    }

    /// The most last records that are reported for a faint sign.
    private static let tailMax = 5

    private let options: ReadOptions
    private let columns: Columns
    private let delimiter: UInt8
    private let echo: HeaderEcho
    private var shape: TableShape
    private var notes: NoteRows
    private var isFirst = true
    /// The latest records, if each has a faint sign. They are not yet part of the shape.
    private var tail: [(line: Int, reason: String, signs: RowSigns)] = []

    init(header: Row?, body: [Row], _ columns: Columns, delimiter: UInt8, _ options: ReadOptions) {
        let echo = HeaderEcho(header: header, key: columns.key)
        let records = body.filter { !$0.hasTotalLabel && echo.match($0) == .none }
        (self.options, self.columns, self.delimiter, self.echo) = (
            options, columns, delimiter, echo
        )
        shape = TableShape(body: records, columns, delimiter: delimiter)
        notes = NoteRows(body: body, columns, options)
    }

    /// The first of the records that are doubtful if the file ends behind them.
    var undecidedLine: Int? { tail.first?.line }

    /// Judges the next row.
    mutating func verdict(on row: Row) -> Verdict {
        let signs = shape.compare(row)
        switch options.skipsNotes == false ? .none : echo.match(row) {
        case .sameOrder: return .repeatedHeader
        case .otherOrder where signs.labels > 0:
            return .refused(
                "the row is a second header, with other columns: split the file, or read the "
                    + "second table with --skip-lines \(row.line - 1); --no-skip-notes reads the "
                    + "row as a record")
        default: break
        }
        if let kind = notes.kindToSkip(row, signs) {
            shape.endSection()
            let label = row.label.lossyText.cited
            guard options.skipsNotes == nil else { return .skipped("\(label) is \(kind)") }
            return signs.hasOwnFigure
                ? .doubted(
                    "\(label) looks like \(kind), but its number is not the sum of the rows above; "
                        + "use --skip-notes or --no-skip-notes")
                : .skipped("\(label) is \(kind); --no-skip-notes reads it as a record")
        }
        // `Columns` refuses text behind the last column.
        if options.isRagged != true, row.width <= max(columns.names.count, columns.headerCells),
            let shift = shift(in: row, signs)
        {
            return .refused("\(shift); --ragged reads the row as it is")
        }
        return .record(signs)
    }

    /// Doubts the signs in a row that has become a record.
    mutating func accept(_ row: Row, _ signs: RowSigns, _ findings: inout Findings) {
        defer { isFirst = false }
        if row.spansLines, options.dialect == nil { reviewQuotes(in: row, &findings) }
        // The user has accepted the shift, but other rows must not be measured by it.
        guard signs.shift == nil else { return }
        if options.skipsNotes != false, let reason = clearSign(in: row, signs) {
            let remedy = notes.skipsOnRequest(row, signs) ? "use --skip-notes" : "remove it"
            doubtNote(line: row.line, reason, remedy: remedy, &findings)
            guard signs.lacking == 0, signs.sum == nil, !signs.hasTotalLabel else {
                return shape.endSection()
            }
            // A column with several words among its numbers is a mixed one.
            shape.learn(signs)
            return shape.addToSums(signs)
        }
        if options.isRagged != true { reviewCount(of: row, signs, &findings) }
        shape.addToSums(signs)
        let reason = options.skipsNotes == false ? nil : faintSign(in: row, signs)
        if let reason, isFirst { return doubtNote(line: row.line, reason, &findings) }
        while tail.count > (reason == nil ? 0 : Self.tailMax - 1) {
            shape.learn(tail.removeFirst().signs)
        }
        if let reason { tail.append((row.line, reason, signs)) } else { shape.learn(signs) }
    }

    /// Doubts the last records, at the end of the file.
    mutating func finish(_ findings: inout Findings) {
        for row in exchange(&tail, with: []) { doubtNote(line: row.line, row.reason, &findings) }
    }

    private func doubtNote(
        line: Int, _ reason: String, remedy: String = "remove it", _ findings: inout Findings
    ) {
        guard !findings.hasReported(.header, line: line) else { return }
        findings.doubtRow(
            .note, line: line,
            "the row \(reason); confirm with --no-skip-notes, or \(remedy)")
    }

    private func shift(in row: Row, _ signs: RowSigns) -> String? {
        switch signs.shift {
        case nil: nil
        case .cut(let column)?:
            "\(row.cited(column)) and \(row.cited(column + 1)) look like one cell, which the "
                + "delimiter has cut: put quotes around that cell"
        case .gap(let column)?:
            "a cell seems to be missing before \(row.cited(column)): add its delimiter"
        }
    }

    /// Doubts two stray quotes in one column, which make one cell of all rows between them.
    private func reviewQuotes(in row: Row, _ findings: inout Findings) {
        let perRow = row.cells.count - 1
        let column = row.cells.firstIndex { cell in
            guard cell.contains(where: \.isLineEnd) else { return false }
            let breaks = cell.split(whereSeparator: \.isLineEnd).count - 1
            // A row may omit its empty last cell.
            let least = max(1, perRow, breaks * max(1, perRow - 1))
            return cell.count { $0 == delimiter } >= least
        }
        guard let column else { return }
        findings.doubtRow(
            .swallowedRows, line: row.line,
            "the cell \(row.cited(column)) has lines that look like further "
                + "rows; confirm with --dialect quoted, or use --dialect plain")
    }

    private func reviewCount(of row: Row, _ signs: RowSigns, _ findings: inout Findings) {
        guard !signs.isCutOff else {
            return findings.doubtRow(
                .cellCount, line: row.line,
                "the file ends within this row, so it is probably cut; confirm with --ragged")
        }
        let isShort =
            !signs.omitsOnlyEnd
            && (signs.cellCount < columns.names.count
                || signs.hasRareCount && signs.cellCount < signs.usualCount)
        let differs = isShort || signs.hasSurplus
        // If each amount has a comma for its thousands, only the header shows the shift.
        guard differs || columns.headerCells > 0 && signs.cellCount > columns.headerCells
        else { return }
        var text: String {
            "the row has \(isShort ? "fewer" : "more") cells than "
                + "\(differs ? "other rows" : "the header"), so they can be shifted; confirm with "
                + "--ragged, or check its delimiters"
        }
        if differs, signs.hasRareCount {
            findings.doubtRow(.cellCount, line: row.line, text)
        } else {
            findings.doubt(differs ? .surplus : .pastHeader, line: row.line, text)
        }
    }

    private func clearSign(in row: Row, _ signs: RowSigns) -> String? {
        if signs.hasTotalLabel { return "looks like a total" }
        let isLabelled = signs.opening != .none
        if let sum = signs.sum, isLabelled || signs.lacking > 0 { return total(in: row, sum) }
        if signs.isSparse && !signs.omitsOnlyEnd
            || signs.lacking > 0 && (isLabelled || row.isPhrase)
        {
            return "looks like a note: it lacks \(signs.lacking) of the \(signs.usual) usual cells"
        }
        let labels = signs.certainLabels
        if signs.hasOnlyWords,
            signs.labels > 1 || !labels.isEmpty || echo.match(row) == .otherOrder
        {
            return "has only words, like a header or a note"
        }
        let chosen = labels.first { $0 == signs.first || $0 == columns.key || $0 == columns.value }
        return chosen.map { label(in: row, $0) }
    }

    private func faintSign(in row: Row, _ signs: RowSigns) -> String? {
        if let sum = signs.sum { return total(in: row, sum) }
        if let column = signs.onlyBlank {
            return "can be a balance or a total: the other rows fill \(columns.cited(column))"
        }
        return signs.certainLabels.first.map { label(in: row, $0) }
    }

    private func total(in row: Row, _ column: Int) -> String {
        "looks like a total: \(row.cited(column)) is the sum of the rows above"
    }

    private func label(in row: Row, _ column: Int) -> String {
        "has \(row.cited(column)), which is unlike the other cells of \(columns.cited(column))"
    }
}

extension Row {
    fileprivate func cited(_ column: Int) -> String { cells[column].lossyText.cited }

    /// Whether the row has only a first cell, with several words.
    fileprivate var isPhrase: Bool { width == 1 && cells[0].trimmed.contains(.space) }
}

extension Columns {
    fileprivate func cited(_ column: Int) -> String {
        "the column " + (column < names.count ? names[column] : "\(column + 1)").cited
    }
}
