internal import TenonText

/// The first rows of a table, which show its delimiter and its header.
struct TableSample {
    /// The largest number of rows in a sample.
    static let rowsMax = 100
    /// The number of rows among which a title can end.
    private static let headRowsMax = 20
    private static let delimiters = Array("\t,;|".utf8)

    /// The rows that are not empty.
    let rows: [Row]
    let delimiter: UInt8

    init(rows: [Row], delimiter: UInt8 = .tab) {
        self.rows = rows.filter { $0.width > 0 }
        self.delimiter = delimiter
    }

    /// Splits `text` at the delimiter that reveals the header, or else gives the most even rows.
    init(_ text: [UInt8], _ options: ReadOptions) throws(InputError) {
        let named =
            options.delimiter ?? options.dump?.delimiter ?? (options.format == .tsv ? .tab : nil)
        var all: [TableSample] = []
        var failure: InputError?
        for delimiter in named.map({ [$0] }) ?? Self.delimiters {
            var (splitter, rows) = (RowSplitter(delimiter: delimiter, options), [Row]())
            do {
                rows = try splitter.split(text + [.lineFeed], isLast: false, rowsMax: Self.rowsMax)
            } catch {
                failure = error
            }
            all.append(TableSample(rows: rows, delimiter: delimiter))
        }
        // The only delimiter that splits the rows gives too many cells.
        if let failure, all.allSatisfy({ $0.evenRows == 0 }) { throw failure }
        if options.likelyFormat != .tsv,
            all.dropFirst().contains(where: { $0.explains(tabs: all[0]) })
        {
            all.removeFirst()
        }
        let headed = all.filter { $0.namedHeader(options)?.width ?? 0 > 1 }
        let candidates = headed.isEmpty ? all : headed
        let most = candidates.map(\.evenRows).max() ?? 0
        var best = candidates.filter { $0.evenRows == most }
        // Decimal commas can be more even than the real delimiter, if rows omit their empty cells.
        if best[0].delimiter == UInt8(ascii: ",") {
            best += candidates.filter { $0.evenRows < most && $0.splitRows.count >= most }
        }
        // Cells rarely contain tabs, so tabs need no majority in a file that is called TSV.
        if options.likelyFormat == .tsv, candidates[0].delimiter == .tab, candidates[0].evenRows > 0
        {
            self = candidates[0]
            return
        }
        guard best.count == 1 || best[0].delimiter == .tab || most == 0 else {
            let choices = best.map { "'\([$0.delimiter].lossyText)'" }.joined(separator: " or ")
            throw InputError(
                line: best[0].rows[0].line, "the delimiter can be \(choices): use --delimiter")
        }
        self = best[0]
    }

    /// Whether all tabs only pad the cells of this sample.
    private func explains(tabs: TableSample) -> Bool {
        tabs.evenRows > 0 && evenRows >= tabs.evenRows
            && !rows.contains {
                $0.hasStrayQuote || $0.cells.contains { $0.trimmed.contains(.tab) }
            }
    }

    private var splitRows: [Row] {
        rows.filter { !$0.hasStrayQuote && !$0.hasInnerQuotes && $0.cells.count > 1 }
    }

    /// The largest number of rows that have the same number of cells, which is at least two.
    private var evenRows: Int {
        let counts = splitRows.map(\.cells.count)
        return Dictionary(grouping: counts) { $0 }.values.map(\.count).max() ?? 0
    }

    /// Returns the row that names the chosen columns. A title can name them too, but is narrower.
    func namedHeader(_ options: ReadOptions) -> Row? {
        guard options.hasHeader != false else { return nil }
        let names = ([options.key ?? "key", options.value].compactMap { $0 } + options.furtherKeys)
            .filter { Int($0) == nil }
        guard !names.isEmpty else { return nil }
        let naming = rows.prefix(options.key == nil ? Self.headRowsMax : Self.rowsMax).filter {
            row in
            // In a list of pairs, "key" alone can be data.
            names.allSatisfy { row.column(named: $0) != nil }
                && (options.key != nil || options.value != nil || row.width > 2
                    || row.column(named: "value") != nil)
        }
        return naming.max { $0.width < $1.width }
    }

    /// Returns the header; nil if the table has none.
    func header(_ options: ReadOptions) throws(InputError) -> Row? {
        if let named = namedHeader(options) { return named }
        guard options.hasHeader != false,
            let first = rows.first(where: { $0.width > 1 }) ?? rows.first
        else { return nil }
        let needsNames = [options.key, options.value].contains {
            $0.map { Int($0) == nil } ?? false
        }
        let needsKey = options.key == nil && first.width > 2
        if options.hasHeader == true { return first }
        // The error then lists the columns, and not the cells of a title.
        if needsNames || needsKey { return rows.first { $0.width > 2 * first.width } ?? first }
        if first.cells.contains(where: \.isNumeric) || delimiter == .tab && options.key == nil {
            return nil
        }
        throw InputError(
            line: first.line,
            "the row with \(first.names[0].cited) can be a header or a record: use --header or "
                + "--no-header")
    }

    /// Whether the first row has a word in a column in which all other rows have numbers.
    var beginsWithLabels: Bool {
        guard rows.count > 1 else { return false }
        return rows[0].cells.enumerated().contains { column, cell in
            !cell.isBlank && !cell.isNumeric
                && rows.dropFirst().allSatisfy {
                    $0.cells.dropFirst(column).first?.isNumeric == true
                }
        }
    }

    /// Whether the first of several rows has only words and years, as a header has. A word such as
    /// `sha256` counts, unless the next row has the same word with other digits.
    private var hasOnlyLabels: Bool {
        let stems = Set(rows[1].names.map { $0.filter { !$0.isNumber } })
        return rows[0].names.allSatisfy { name in
            let stem = name.filter { !$0.isNumber }
            return stem == name || (1900...2100).contains(Int(name) ?? 0)
                || name.first?.isLetter == true && name.count - stem.count <= 4
                    && !stems.contains(stem)
        }
    }

    /// Adds a doubt if the first rows, which are read as records, look like a header or a title.
    func reviewWithoutHeader(_ findings: inout Findings) {
        guard let first = rows.first, rows.count > 1 else { return }
        if beginsWithLabels || hasOnlyLabels {
            findings.doubt(
                .header, line: first.line,
                "the row with \(first.names[0].cited) can be a header or a record; "
                    + "use --header or --no-header")
        }
        let pairs = zip(rows.prefix(Self.headRowsMax), rows.dropFirst())
        let gap = pairs.first { !$0.hasQuotedCell && $1.line > $0.line + 1 }?.0
        if let last = gap ?? (first.width == 1 ? first : nil) {
            findings.doubt(
                .title, line: last.line,
                "the rows up to here can be a title or records; "
                    + "use --skip-lines \(last.line) or --no-header")
        }
    }
}
