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
    /// The cause of a warning. Each cause is reported only for its first line.
    enum Doubt {
        case dialect, backslash, quotes, carriageReturn, invisible, emptyKey, spaces
        case title, header, repeatedHeader, total, repeatedKey, unusedColumn
        case guards, shortRow, unnamedColumn, repeatedName, innerQuotes
    }

    private var list: [Finding] = []
    private var reported: Set<Doubt> = []

    /// Adds the record that `read` returns, or its error. Nil adds nothing.
    mutating func add(line: Int, _ read: (inout Findings) throws -> TransferRecord?) {
        do {
            if let record = try read(&self) { list.append(.record(record, line: line)) }
        } catch {
            list.append(.invalid("\(error)", line: line))
        }
    }

    mutating func skip(line: Int, _ reason: String) { list.append(.skipped(reason, line: line)) }

    /// Adds a warning, unless its cause is already reported.
    mutating func warn(_ doubt: Doubt, line: Int, _ text: @autoclosure () -> String) {
        if reported.insert(doubt).inserted { list.append(.warning(text(), line: line)) }
    }

    /// Warns of a column or a member beside `key` and `value`.
    mutating func warnOfUnused(_ name: String, line: Int) {
        warn(
            .unusedColumn, line: line,
            "\(name.cited) is not stored; confirm with --key key --value value, "
                + "or store whole rows with --key key")
    }

    /// Returns the findings, and forgets them.
    mutating func take() -> [Finding] { exchange(&list, with: []) }
}

/// A reader of one format.
protocol RecordParser {
    /// Reads the next piece of UTF-8. Throws an error if the rest of the file cannot be read.
    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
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
