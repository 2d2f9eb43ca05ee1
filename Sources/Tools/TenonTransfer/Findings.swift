internal import TenonCore
internal import TenonText

/// A result of reading a file. Lines count from 1.
package enum Finding: Hashable, Sendable {
    case record(TransferRecord, line: Int)
    /// A record that cannot be read. The records after it are not affected.
    /// `namesOption` tells whether the text names an option that can read the record.
    case invalid(String, line: Int, namesOption: Bool)
    /// A row that is no record, such as a total.
    case skipped(String, line: Int)
    /// A place with two meanings, or with data that is probably wrong. It precedes the affected
    /// records, and its text names the option that decides.
    case doubt(String, line: Int)
    /// A remark on the form of the file. No data is lost or changed.
    case note(String, line: Int)

    fileprivate var line: Int {
        switch self {
        case .record(_, let line), .invalid(_, let line, _), .skipped(_, let line): line
        case .doubt(_, let line), .note(_, let line): line
        }
    }
}

/// The findings that the caller has not taken yet.
struct Findings {
    /// The cause of a doubt or of a note.
    enum Cause: CaseIterable {
        case dialect, backslash, quotes, carriageReturn, invisible, emptyKey, spaces
        case title, header, repeatedHeader, roundedKey, unusedColumn
        case guards, shortRow, unnamedColumn, repeatedName, innerQuotes, encoding
        case swallowedRows, cellCount, surplus, pastHeader, note
    }

    /// The size of the values at which a parser pauses, in bytes.
    private static let bytesMax = 4 << 20
    /// The number of rows that get a doubt of their own for one cause.
    private static let namedRowsMax = 20
    /// The number of further rows whose lines the last doubt lists.
    private static let listedRowsMax = 10

    /// The first line that a later row can put in doubt. The findings from this line on wait.
    var undecidedLine: Int?
    private var list: [Finding] = []
    private var bytes = 0
    /// The first line for each cause.
    private var reported: [Cause: Int] = [:]
    /// The number of doubtful rows for each cause, and the last lines that have no doubt.
    private var rows: [Cause: (count: Int, lines: [Int])] = [:]

    /// Whether the caller should take the findings before more are added.
    var isFull: Bool { bytes >= Self.bytesMax }

    /// Adds the record that `read` returns, or its error. Nil adds nothing.
    mutating func add(line: Int, _ read: (inout Findings) throws -> TransferRecord?) {
        do {
            guard let record = try read(&self) else { return }
            list.append(.record(record, line: line))
            bytes += record.value.count
        } catch {
            let namesOption = (error as? InputError)?.namesOption ?? false
            list.append(.invalid("\(error)", line: line, namesOption: namesOption))
        }
    }

    mutating func skip(line: Int, _ reason: String) { list.append(.skipped(reason, line: line)) }

    /// Adds a note, unless its cause is already reported.
    mutating func note(_ cause: Cause, line: Int, _ text: @autoclosure () -> String) {
        guard reported[cause] == nil else { return }
        reported[cause] = line
        list.append(.note(text(), line: line))
    }

    /// Adds a doubt that concerns the whole file, unless its cause is already reported.
    mutating func doubt(_ cause: Cause, line: Int, _ text: @autoclosure () -> String) {
        guard reported[cause] == nil else { return }
        reported[cause] = line
        insertDoubt(text(), line: line)
    }

    /// Whether the one finding for this cause names this line.
    func hasReported(_ cause: Cause, line: Int) -> Bool { reported[cause] == line }

    /// Adds a doubt that concerns only this row. ``finish()`` counts the rows beyond a limit.
    mutating func doubtRow(_ cause: Cause, line: Int, _ text: @autoclosure () -> String) {
        var (count, lines) = rows[cause] ?? (0, [])
        count += 1
        if count <= Self.namedRowsMax {
            insertDoubt(text(), line: line)
        } else {
            lines = lines.suffix(Self.listedRowsMax - 1) + [line]
        }
        rows[cause] = (count, lines)
    }

    private mutating func insertDoubt(_ text: String, line: Int) {
        let record = list.firstIndex { if case .record = $0 { $0.line >= line } else { false } }
        list.insert(.doubt(text, line: line), at: record ?? list.count)
    }

    /// Reports the doubtful rows that have no finding yet, at the end of the file.
    mutating func finish() {
        for cause in Cause.allCases {
            guard let (count, lines) = rows.removeValue(forKey: cause), let last = lines.last
            else { continue }
            let sign = cause == .note ? "can be notes or totals" : "can have shifted cells"
            let text =
                "further rows that \(sign): \(count - Self.namedRowsMax), the last in the "
                + "lines \(lines.map(String.init).joined(separator: ", "))"
            list.append(.doubt(text, line: last))
        }
    }

    /// Doubts a column or a member beside `key` and `value`.
    mutating func doubtUnused(_ name: String, line: Int) {
        doubt(
            .unusedColumn, line: line,
            "\(name.cited) would not be stored; confirm with --key key --value value, "
                + "or store whole rows with --key key")
    }

    /// Returns the findings before ``undecidedLine``, and forgets them.
    mutating func take() -> [Finding] {
        bytes = 0
        guard let undecidedLine else { return exchange(&list, with: []) }
        let decided = list.prefix {
            if case .record = $0 { $0.line < undecidedLine } else { true }
        }
        list.removeFirst(decided.count)
        return Array(decided)
    }
}

/// A reader of one format.
protocol RecordParser {
    /// Reads the next piece of UTF-8. Throws an error if the rest of the file cannot be read.
    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)

    /// Whether rows wait because the findings were full. Reading an empty text continues.
    var isPaused: Bool { get }
}

extension RecordParser {
    var isPaused: Bool { false }
}

extension InputError {
    /// The error for bytes that are no text.
    static let notText = InputError(
        namingOption:
            "not UTF-8, or not in the named encoding: use --encoding, such as gb18030 or windows-1252"
    )

    /// The error for a last line without its end, in a format that ends each line.
    static let cutLine = InputError(
        "the line has no end, so the file is probably cut: copy it again, or add the line feed")

    /// Creates an error that names its line.
    init(line: Int, _ problem: String) { self.init("line \(line): \(problem)") }

    /// Throws an error if the text of an unfinished record is too long.
    static func checkLength(_ byteCount: Int, line: Int) throws(InputError) {
        guard byteCount > RecordReader.recordBytesMax else { return }
        throw InputError(
            line: line,
            "the record has over \(RecordReader.recordBytesMax) bytes: look for an open quote, "
                + "name the --format, or use --records or --members in JSON")
    }
}
