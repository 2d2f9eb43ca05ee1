internal import TenonCore
internal import TenonText

/// Reads the CSV and the TSV of people, spreadsheets and databases.
struct TableParser: RecordParser {
    private let options: ReadOptions
    private var splitter: RowSplitter
    private let header: Row?
    /// Nil if the sample has no complete row.
    private let columns: Columns?
    private let delimiter: UInt8
    private let guards: CellGuards
    /// Nil for an export or a dump, whose rows are all records.
    private var judge: RowJudge?
    /// The rows that are split, and wait for room in the findings.
    private var waiting: ArraySlice<Row> = []
    private let keys: KeyReview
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
        if let header, header.width > 1, options.dump == nil,
            header.cells.dropFirst().allSatisfy({ $0.first == .space })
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
        delimiter = sample.delimiter
        keys = KeyReview(options)
        let body = sample.rows.filter { $0.line > header?.line ?? 0 }
        guards = CellGuards(body: body, options)
        if let columns, !columns.isExport, options.dump == nil {
            judge = RowJudge(
                header: header, body: body, columns, delimiter: sample.delimiter, options)
        }
        review(sample, &findings)
        let rest = TableSample(rows: body)
        if header != nil, judge != nil, options.hasHeader == nil, options.skipsNotes != false,
            body.count > 2, rest.beginsWithLabels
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
            } else if row.width > 0 || row.hasStrayQuote || options.dump != nil {
                try take(row, &findings)
            }
        }
        if isLast, waiting.isEmpty { judge?.finish(&findings) }
        findings.undecidedLine = judge?.undecidedLine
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
        if !isHeader, judge != nil {
            guards.remove(from: &row, &findings)
            reviewDialect(of: row, &findings)
        }
        let verdict = isHeader ? .repeatedHeader : judge?.verdict(on: row)
        if row.line == unitsLine { doubtUnits(in: row, verdict, &findings) }
        switch verdict {
        case .repeatedHeader?:
            findings.note(.repeatedHeader, line: row.line, "the repeated header is skipped")
        case .skipped(let reason)?: findings.skip(line: row.line, reason)
        case .doubted(let problem)?: findings.doubtRow(.note, line: row.line, problem)
        case .refused(let problem)?:
            findings.add(line: row.line) { _ in throw InputError(namingOption: problem) }
        case nil:
            findings.add(line: row.line) { findings in
                let record = try columns.record(of: row, &findings)
                if !columns.isExport { reviewDumped(row, record, &findings) }
                return record
            }
        case .record(let signs)?:
            findings.add(line: row.line) { findings in
                let record = try columns.record(of: row, &findings)
                judge?.accept(row, signs, &findings)
                reviewCells(of: row, &findings)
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
        let title = sample.rows.prefix { $0.line < header.line }
        if let wide = title.first(where: { $0.width > 1 && $0.width * 2 > header.width }) {
            findings.doubt(
                .title, line: wide.line,
                "the row stands above the header, and can be a title or a record; "
                    + "use --skip-lines \(header.line - 1) or --no-header")
        } else if !title.isEmpty {
            findings.note(
                .title, line: header.line, "this row is the header, and the title above is skipped")
        }
        if let name = columns?.unused { findings.doubtUnused(name, line: header.line) }
        if let name = columns?.repeated {
            findings.note(
                .repeatedName, line: header.line,
                "the name \(name.cited) occurs twice, so later columns get a number behind it")
        }
    }

    private func doubtUnits(in row: Row, _ verdict: RowJudge.Verdict?, _ findings: inout Findings) {
        guard case .record? = verdict else { return }
        findings.doubt(
            .header, line: row.line,
            "the row has a word where the next rows have numbers; remove a row of units, "
                + "or confirm with --no-skip-notes")
    }

    private func reviewCells(of row: Row, _ findings: inout Findings) {
        if row.hasPaddedCell, options.trims == nil {
            findings.doubt(
                .spaces, line: row.line,
                "spaces around a cell can be padding or data; use --trim or --no-trim")
        }
        if row.hasInnerQuotes, options.dialect == nil {
            findings.doubt(
                .innerQuotes, line: row.line,
                "quotes within a cell are not doubled; --dialect quoted reads them as text")
        }
    }

    /// Doubts the meaning of quotes and backslashes. TSV has no standard, and databases have theirs.
    private func reviewDialect(of row: Row, _ findings: inout Findings) {
        guard options.dialect == nil else { return }
        if delimiter == .tab, row.hasQuotedCell {
            findings.doubt(
                .quotes, line: row.line,
                "quotes around cells can be marks or data; --dialect quoted removes them, "
                    + "--dialect plain keeps them")
        }
        if let cell = row.cells.first(where: { DumpSyntax.hasSign($0, delimiter: delimiter) }) {
            findings.doubt(
                .backslash, line: row.line,
                "\(cell.lossyText.cited) has another meaning in the dump of a database; "
                    + "\(DumpSyntax.advice), or read it as text with --dialect quoted")
        }
    }

    private func reviewDumped(_ row: Row, _ record: TransferRecord, _ findings: inout Findings) {
        keys.review(record.key, line: row.line, &findings)
        guard options.dump?.keepsCarriageReturns == true, row.cells.last?.last == .carriageReturn,
            !options.accepted.contains(.invisibleCharacters)
        else { return }
        findings.doubt(
            .carriageReturn, line: row.line,
            "the carriage return can end the line or the last cell; --trim removes it, "
                + "--accept invisible-characters keeps it")
    }
}
