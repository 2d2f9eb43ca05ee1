internal import TenonCore
internal import TenonText

/// Reads the CSV and the TSV of people, spreadsheets and databases.
struct TableParser: RecordParser {
    private let options: ReadOptions
    private var splitter: RowSplitter
    private let header: Row?
    /// Nil if the sample has no complete row.
    private let columns: Columns?
    /// Whether quotes and backslashes can have another meaning, because TSV has no standard.
    private let doubtsDialect: Bool
    private let guards: CellGuards
    /// Nil for an export, whose rows are all records.
    private var judge: RowJudge?
    /// The rows that are split, and wait for room in the findings.
    private var waiting: ArraySlice<Row> = []
    private var keys = KeyReview()
    /// The line of a first row that can contain units.
    private var unitsLine: Int?

    init(sample text: [UInt8], _ given: ReadOptions, _ findings: inout Findings) throws(InputError)
    {
        var options = given
        // Excel reads the delimiter from such a first line.
        if text.starts(with: "sep=".utf8), text.count > 5, text[5].isLineEnd {
            options.delimiter = given.delimiter ?? text[4]
            options.skippedLines = max(1, given.skippedLines)
        }
        // The values of an export can contain whole tables with other delimiters.
        if text.starts(with: ExportedCSV.opening.dropFirst(TextDecoder.mark.count)) {
            options.delimiter = given.delimiter ?? .comma
        }
        let sample = try TableSample(text, options)
        let top = sample.namedHeader(options) ?? sample.rows.first { $0.width > 1 }
        if let top, !top.cells.allSatisfy(\.isUTF8) {
            throw InputError(line: top.line, InputError.notText.description)
        }
        let header = try sample.header(options)
        if let header, header.width > 1, header.cells.dropFirst().allSatisfy({ $0.first == .space })
        {
            options.trims = given.trims ?? true
        }
        if let first = header ?? top ?? sample.rows.first {
            columns = try Columns(first: first, isHeader: header != nil, options)
        } else {
            columns = nil
        }
        self.options = options
        self.header = header
        splitter = RowSplitter(delimiter: sample.delimiter, options)
        doubtsDialect = sample.delimiter == .tab && options.dialect == nil
        let body = sample.rows.filter { $0.line > header?.line ?? 0 }
        guards = CellGuards(body: body, options)
        if let columns, !columns.isExport {
            judge = RowJudge(
                header: header, body: body, columns, delimiter: sample.delimiter, options)
        }
        review(sample, &findings)
        let rest = TableSample(rows: body)
        if header != nil, judge != nil, options.hasHeader == nil, body.count > 2,
            rest.beginsWithLabels
        {
            unitsLine = body[0].line
        }
    }

    var isPaused: Bool { !waiting.isEmpty }

    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
    {
        let rows = try splitter.split(text, isLast: isLast)
        if waiting.isEmpty { waiting = rows[...] } else { waiting += rows }
        while !findings.isFull, let row = waiting.popFirst() {
            if let header, row.line <= header.line {
                if row.line == header.line { try checkWhole(header, row) }
            } else if row.width > 0 || row.hasStrayQuote {
                try take(row, &findings)
            }
        }
        if isLast, waiting.isEmpty { judge?.finish(&findings) }
    }

    /// Throws an error if the sample has ended within the header.
    private func checkWhole(_ header: Row, _ row: Row) throws(InputError) {
        guard row.names != header.names else { return }
        throw InputError(
            line: row.line, "the header is too long: shorten it, or omit a title with --skip-lines")
    }

    private mutating func take(_ given: Row, _ findings: inout Findings) throws(InputError) {
        guard let columns else {
            throw InputError(
                line: given.line,
                "no row ends within the first \(RecordReader.sampleBytes) bytes: "
                    + "begin the file with a header")
        }
        var row = given
        let isHeader = row.cells == header?.cells
        if !isHeader, !columns.isExport { guards.remove(from: &row, &findings) }
        let verdict = isHeader ? .repeatedHeader : judge?.verdict(on: row)
        if row.line == unitsLine { warnOfUnits(in: row, verdict, &findings) }
        switch verdict {
        case .repeatedHeader?:
            findings.warn(.repeatedHeader, line: row.line, "the repeated header is skipped")
        case .skipped(let reason)?: findings.skip(line: row.line, reason)
        case .refused(let problem)?: findings.add(line: row.line) { _ in throw InputError(problem) }
        case nil: findings.add(line: row.line) { try columns.record(of: row, &$0) }
        case .record(let signs)?:
            findings.add(line: row.line) { findings in
                let record = try columns.record(of: row, &findings)
                judge?.accept(row, signs, &findings)
                review(row, &findings)
                keys.review(record.key, line: row.line, &findings)
                return record
            }
        }
    }

    private func review(_ sample: TableSample, _ findings: inout Findings) {
        guard let header else {
            if options.hasHeader == nil { sample.reviewWithoutHeader(&findings) }
            return
        }
        if sample.rows[0].line < header.line {
            findings.warn(
                .title, line: header.line,
                "this row is the header, and the title above it is skipped; "
                    + "confirm with --skip-lines \(header.line - 1), or use --no-header")
        }
        if let name = columns?.unused { findings.warnOfUnused(name, line: header.line) }
        if let name = columns?.repeated {
            findings.warn(
                .repeatedName, line: header.line,
                "the name \(name.cited) occurs twice, so later columns get a number behind it")
        }
    }

    private func warnOfUnits(in row: Row, _ verdict: RowJudge.Verdict?, _ findings: inout Findings)
    {
        if case .skipped? = verdict { return }
        findings.warn(
            .header, line: row.line,
            "the row is read as a record, but has a word where the next rows have numbers; "
                + "confirm with --header, or remove a row of units")
    }

    private func review(_ row: Row, _ findings: inout Findings) {
        if row.hasPaddedCell, options.trims == nil {
            findings.warn(
                .spaces, line: row.line, "spaces around a cell are kept; use --trim or --no-trim")
        }
        if row.hasInnerQuotes, options.dialect == nil {
            findings.warn(
                .innerQuotes, line: row.line,
                "quotes within a cell are read as text; confirm with --dialect quoted")
        }
        guard doubtsDialect else { return }
        if row.hasQuotedCell {
            findings.warn(
                .quotes, line: row.line,
                "quotes around cells are removed; confirm with --dialect quoted, "
                    + "or use --dialect plain")
        }
        let mayEscape = { (cell: [UInt8]) in
            cell.contains(.backslash) && TabSeparated.unescape(cell[...]) != nil
        }
        if header == nil, row.cells.contains(where: mayEscape) {
            findings.warn(
                .backslash, line: row.line,
                "backslashes are stored as text; confirm with --dialect quoted, "
                    + "or read escapes with --dialect export")
        }
    }
}
