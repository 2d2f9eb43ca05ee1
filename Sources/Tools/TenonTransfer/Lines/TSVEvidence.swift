internal import TenonCore
internal import TenonText

/// Decides whether a sample is the TSV of `tenon export`.
///
/// An export has no header, and stores quotes and carriage returns as they are. So some files are
/// valid both as an export and as a spreadsheet's table. With `--format tsv` the export wins,
/// and its parser doubts each record that a spreadsheet would mean differently.
struct TSVEvidence {
    private let options: ReadOptions
    /// The lines; empty if the options rule an export out.
    private var lines: [Passage] = []
    /// The keys of the lines that are valid in an export.
    private var keys: [Bytes] = []
    /// Whether `tenon export` could have written the sample.
    private var isPossibleExport = false

    init(_ sample: [UInt8], _ options: ReadOptions) {
        self.options = options
        guard options.dialect ?? .export == .export, options.likelyFormat ?? .tsv == .tsv,
            !options.describesTable, !options.describesJSON,
            options.key == nil, options.value == nil
        else { return }
        var splitter = LineSplitter(skipping: options.skippedLines, endsAtCarriageReturn: false)
        lines = (try? splitter.split(sample, isLast: true)) ?? []
        keys = lines.compactMap { try? TabSeparated.record(of: $0.text, keepsLifetime: false).key }
        isPossibleExport =
            !keys.isEmpty && keys.count == lines.count && sample.last == .lineFeed
            && zip(keys, keys.dropFirst()).allSatisfy { $0 < $1 }
    }

    /// Whether the sample can be an export, and the user has named its format or its dialect.
    var isDeclaredExport: Bool {
        isPossibleExport && (options.format == .tsv || options.dialect == .export)
    }

    /// Returns whether to read the file as an export, and adds a doubt if the other reading is possible.
    ///
    /// - Parameter isConverted: whether the file has another encoding than UTF-8.
    func choosesExport(isConverted: Bool, _ findings: inout Findings) throws(InputError) -> Bool {
        if options.dialect == .export { return true }
        guard !keys.isEmpty, !isConverted else { return false }
        if !isDeclaredExport {
            guard isPossibleExport || isWrittenLikeExport else { return false }
            if let sign = signOfSpreadsheet {
                findings.doubt(
                    .dialect, line: lines[0].line,
                    "the file has \(sign), like a spreadsheet's table; confirm with "
                        + "--dialect quoted, or store every byte with --dialect export")
                return false
            }
            if options.format == nil { try refuseWindowsPaths() }
        }
        if options.hasHeader == nil { TableSample(rows: rows).reviewWithoutHeader(&findings) }
        return true
    }

    private var rows: [Row] {
        lines.prefix(TableSample.rowsMax).map {
            Row(cells: TabSeparated.cells(of: $0.text).map { Array($0) }, line: $0.line)
        }
    }

    /// Whether a script or an editor has kept the syntax of an export, apart from single lines.
    private var isWrittenLikeExport: Bool {
        let hasLabels = keys.count == lines.count && rows.contains { $0.cells.count > 2 }
        return (options.format == .tsv || hasLabels)
            && 2 * keys.count >= lines.count { !$0.text.isBlank }
            && lines.allSatisfy { TabSeparated.unescape($0.text) != nil }
    }

    private var signOfSpreadsheet: String? {
        if lines[0].text.starts(with: TextDecoder.mark) { return "a byte order mark" }
        let returns = lines.count { $0.text.last == .carriageReturn }
        if returns >= (isPossibleExport ? lines.count : 1) { return "Windows line ends" }
        let full = rows.filter { $0.width > 1 }
        guard let first = full.first else { return nil }
        if full.allSatisfy({ $0.cells[0].isInQuotes }) { return "quotes around its keys" }
        return first.column(named: "key") != nil && first.column(named: "value") != nil
            ? "a header" : nil
    }

    /// Throws an error for a cell such as `C:\new`.
    private func refuseWindowsPaths() throws(InputError) {
        for passage in lines {
            for cell in TabSeparated.cells(of: passage.text)
            where [#":\n"#, #":\t"#].contains(cell.dropFirst().prefix(3).lossyText) {
                throw InputError(
                    line: passage.line,
                    "a backslash can be part of a path, or an escape: use --dialect plain for "
                        + "paths, or --dialect export for escapes")
            }
        }
    }
}
