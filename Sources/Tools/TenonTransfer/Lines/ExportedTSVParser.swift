internal import TenonCore
internal import TenonText

/// Reads the TSV of `tenon export`. Unless the user has named the dialect, the parser doubts each
/// record that another writer would mean differently.
struct ExportedTSVParser: RecordParser {
    private let options: ReadOptions
    private var lines: LineSplitter
    private var endsWithLineFeed = true

    init(_ options: ReadOptions) {
        self.options = options
        lines = LineSplitter(skipping: options.skippedLines, endsAtCarriageReturn: false)
    }

    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
    {
        if let last = text.last { endsWithLineFeed = last == .lineFeed }
        let passages = try lines.split(text, isLast: isLast)
        let isCut = isLast && !endsWithLineFeed && options.dialect == .export
        for passage in passages where !isEmptyRow(passage) {
            findings.add(line: passage.line) { findings in
                let record = try TabSeparated.record(
                    of: passage.text, keepsLifetime: options.keepsLifetimes)
                if isCut, passage.line == passages.last?.line { throw InputError.cutLine }
                if options.dialect == nil { review(record, in: passage, &findings) }
                return record
            }
        }
    }

    private func isEmptyRow(_ passage: Passage) -> Bool {
        guard passage.text.isBlank else { return false }
        guard passage.text.contains(.tab) else { return true }
        // An export can have the empty key only in its first line.
        return options.dialect == nil && passage.line > 1 && passage.text.first == .tab
    }

    private func review(_ record: TransferRecord, in passage: Passage, _ findings: inout Findings) {
        func doubt(_ cause: Findings.Cause, _ sign: String, _ other: String) {
            findings.doubt(
                cause, line: passage.line,
                "\(sign); if `tenon export` wrote the file, confirm with --dialect export, "
                    + "or else \(other)")
        }
        let (text, cells) = (passage.text, [record.key.array, record.value.array])
        let quoted = "use --dialect quoted"
        if text.contains(.backslash) {
            doubt(
                .backslash, #"\n, \t and \\ can be escapes or text"#,
                "\(DumpSyntax.advice), or use --dialect plain")
        }
        if text.last == .carriageReturn {
            doubt(.carriageReturn, "the value ends with a carriage return", quoted)
        }
        if cells.contains(where: { $0.first == .quote }) {
            doubt(.quotes, "a cell begins with a quote", quoted)
        }
        if cells.contains(where: { $0.first == .space || $0.last == .space }) {
            doubt(.spaces, "a cell has spaces around it", "use --trim")
        }
        if Row(cells: cells).hasTotalLabel {
            doubt(.note, "the line looks like a total", "remove it")
        }
        if record.key.isEmpty { doubt(.emptyKey, "the line has the empty key", quoted) }
        if text.starts(with: TextDecoder.mark) {
            doubt(.invisible, "the key begins with a byte order mark", quoted)
        }
        if text.last == 0 {
            doubt(.invisible, "the line has zero bytes", "use --encoding utf-16be")
        }
    }
}
