internal import TenonCore
internal import TenonText

/// Reads the TSV of `tenon export`. Unless the user has named the dialect, the parser warns where a
/// spreadsheet would mean something else.
struct ExportedTSVParser: RecordParser {
    private let options: ReadOptions
    private var lines: LineSplitter

    init(_ options: ReadOptions) {
        self.options = options
        lines = LineSplitter(skipping: options.skippedLines, endsAtCarriageReturn: false)
    }

    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
    {
        for passage in try lines.split(text, isLast: isLast) where !isEmptyRow(passage) {
            findings.add(line: passage.line) { findings in
                let record = try TabSeparated.record(
                    of: passage.text, keepsLifetime: options.keepsLifetimes)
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
        func warn(_ doubt: Findings.Doubt, _ reading: String, _ other: String) {
            findings.warn(
                doubt, line: passage.line,
                "\(reading), as in an export; confirm with --dialect export, or use \(other)")
        }
        let (text, cells) = (passage.text, [record.key.array, record.value.array])
        if text.contains(.backslash) {
            warn(.backslash, #"\n, \t and \\ are read as escapes"#, "--dialect plain")
        }
        if text.last == .carriageReturn {
            warn(.carriageReturn, "the value keeps its carriage return", "--dialect quoted")
        }
        if cells.contains(where: { $0.first == .quote }) {
            warn(.quotes, "the quotes are stored", "--dialect quoted")
        }
        if cells.contains(where: { $0.first == .space || $0.last == .space }) {
            warn(.spaces, "spaces around a cell are stored", "--trim")
        }
        if record.key.isEmpty { warn(.emptyKey, "the empty key is stored", "--dialect quoted") }
        if text.starts(with: TextDecoder.mark) {
            warn(.invisible, "the key keeps its byte order mark", "--dialect quoted")
        }
        if text.last == 0 { warn(.invisible, "zero bytes are stored", "--encoding utf-16be") }
    }
}
