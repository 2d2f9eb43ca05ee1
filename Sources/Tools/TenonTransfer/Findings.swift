internal import TenonCore
internal import TenonText

/// A result of reading a file. Lines count from 1.
package enum Finding: Hashable, Sendable {
    case record(TransferRecord, line: Int)
    /// A record that cannot be read. The records after it are not affected.
    case invalid(String, line: Int)
    /// A row that is no record, such as a total.
    case skipped(String, line: Int)
    /// A place with two meanings. The text names the chosen meaning, and the option for the other.
    case warning(String, line: Int)
}

/// The findings that the caller has not taken yet.
struct Findings {
    /// The cause of a warning.
    enum Doubt: CaseIterable {
        case dialect, backslash, quotes, carriageReturn, invisible, emptyKey, spaces
        case title, header, repeatedHeader, repeatedKey, roundedKey, unusedColumn
        case guards, shortRow, unnamedColumn, repeatedName, innerQuotes, encoding
        case shift, cellCount, surplus, pastHeader, note
    }

    /// The size of the values at which a parser pauses, in bytes.
    private static let bytesMax = 4 << 20
    /// The number of rows that get a warning of their own for one cause.
    private static let namedRowsMax = 20
    /// The number of further rows whose lines the last warning lists.
    private static let listedRowsMax = 10

    private var list: [Finding] = []
    private var bytes = 0
    /// The first line for each cause.
    private var reported: [Doubt: Int] = [:]
    /// The number of doubtful rows for each cause, and the last lines that have no warning.
    private var rows: [Doubt: (count: Int, lines: [Int])] = [:]

    /// Whether the caller should take the findings before more are added.
    var isFull: Bool { bytes >= Self.bytesMax }

    /// Adds the record that `read` returns, or its error. Nil adds nothing.
    mutating func add(line: Int, _ read: (inout Findings) throws -> TransferRecord?) {
        do {
            guard let record = try read(&self) else { return }
            list.append(.record(record, line: line))
            bytes += record.value.count
        } catch {
            list.append(.invalid("\(error)", line: line))
        }
    }

    mutating func skip(line: Int, _ reason: String) { list.append(.skipped(reason, line: line)) }

    /// Adds a warning, unless its cause is already reported.
    mutating func warn(_ doubt: Doubt, line: Int, _ text: @autoclosure () -> String) {
        guard reported[doubt] == nil else { return }
        reported[doubt] = line
        list.append(.warning(text(), line: line))
    }

    /// Whether the one warning for this cause names this line.
    func hasWarned(of doubt: Doubt, line: Int) -> Bool { reported[doubt] == line }

    /// Adds a warning that concerns only this row. ``finish()`` counts the rows beyond a limit.
    mutating func warnOfRow(_ doubt: Doubt, line: Int, _ text: @autoclosure () -> String) {
        var (count, lines) = rows[doubt] ?? (0, [])
        count += 1
        if count <= Self.namedRowsMax {
            list.append(.warning(text(), line: line))
        } else {
            lines = lines.suffix(Self.listedRowsMax - 1) + [line]
        }
        rows[doubt] = (count, lines)
    }

    /// Reports the doubtful rows that have no warning yet, at the end of the file.
    mutating func finish() {
        for doubt in Doubt.allCases {
            guard let (count, lines) = rows.removeValue(forKey: doubt), let last = lines.last
            else { continue }
            let cause = doubt == .note ? "can be notes or totals" : "can have shifted cells"
            let text =
                "further stored rows that \(cause): \(count - Self.namedRowsMax), the last in the "
                + "lines \(lines.map(String.init).joined(separator: ", "))"
            list.append(.warning(text, line: last))
        }
    }

    /// Warns of a column or a member beside `key` and `value`.
    mutating func warnOfUnused(_ name: String, line: Int) {
        warn(
            .unusedColumn, line: line,
            "\(name.cited) is not stored; confirm with --key key --value value, "
                + "or store whole rows with --key key")
    }

    /// Returns the findings, and forgets them.
    mutating func take() -> [Finding] {
        bytes = 0
        return exchange(&list, with: [])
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
        "not UTF-8, or not in the named encoding: use --encoding, such as gb18030 or windows-1252")

    /// Creates an error that names its line.
    init(line: Int, _ problem: String) { self.init("line \(line): \(problem)") }

    /// Throws an error if the text of an unfinished record is too long.
    static func checkLength(_ byteCount: Int, line: Int) throws(InputError) {
        guard byteCount > RecordReader.recordBytesMax else { return }
        throw InputError(
            line: line,
            "the record has over \(RecordReader.recordBytesMax) bytes: look for an open quote, "
                + "or name the --format")
    }
}
