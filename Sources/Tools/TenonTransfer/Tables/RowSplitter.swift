internal import TenonText

/// A row of a table.
struct Row {
    var cells: [[UInt8]] = []
    /// The line in which the row begins.
    var line = 1
    var hasQuotedCell = false
    /// Whether a cell in quotes contains the end of a line.
    var spansLines = false
    /// Whether an unquoted cell begins or ends with a space.
    var hasPaddedCell = false
    /// Whether text follows the closing quote of a cell.
    var hasStrayQuote = false
    /// Whether a cell in quotes contains further quotes that are not doubled.
    var hasInnerQuotes = false
    /// Whether a mark of ``CellGuards`` was removed.
    var hadGuard = false
    /// Whether the file ends within the row's line.
    var lacksLineEnd = false
    /// The columns in which a dump has NULL. Their cells are empty.
    var nulls: Set<Int> = []
    /// Whether a dump has an escape that its database does not write.
    var hasStrayEscape = false

    /// The number of cells, without the blank cells at the end.
    var width: Int { cells.lastIndex { !$0.isBlank }.map { $0 + 1 } ?? 0 }
    /// The cells as names of columns.
    var names: [String] { cells.prefix(width).map { ($0.textOfFormula ?? $0.trimmed).lossyText } }

    /// Returns a cell, which is empty behind the end of the row.
    subscript(column: Int) -> [UInt8] { column < cells.count ? cells[column] : [] }

    /// Returns the index of the cell with this name. The letter case counts only if it decides.
    func column(named name: String) -> Int? {
        let names = names
        return names.firstIndex(of: name)
            ?? names.firstIndex { $0.lowercased() == name.lowercased() }
    }
}

/// Cuts a stream into rows and cells. Source: RFC 4180, with any delimiter and any line end.
/// In most dumps, a backslash takes the meaning of the next character away.
struct RowSplitter {
    /// The largest number of cells in a row, as in a spreadsheet.
    private static let cellsMax = 16_384

    private enum Place {
        /// The cell has only spaces and tabs so far.
        case cellStart
        case unquoted
        case quoted
        /// The last quote either closes the cell, or is the first of a pair.
        case afterQuote
        /// The cell continues behind a quote. ``tail`` has this part.
        case closed
    }

    private let delimiter: UInt8
    private let options: ReadOptions
    private let dump: DumpSyntax?
    private var isEscaped = false
    private var counter = LineCounter()
    private var place = Place.cellStart
    private var cell: [UInt8] = []
    private var tail: [UInt8] = []
    private var row = Row()
    private var rowBytes = 0

    init(delimiter: UInt8, _ options: ReadOptions) {
        self.delimiter = delimiter
        self.options = options
        dump = options.dump
    }

    /// Returns the rows that end in this piece, without empty lines. Stops after `rowsMax` rows.
    mutating func split(_ piece: [UInt8], isLast: Bool, rowsMax: Int = .max) throws(InputError)
        -> [Row]
    {
        var rows: [Row] = []
        for byte in piece {
            let line = counter.count(byte)
            if rowBytes == 0 {
                if byte.isLineEnd || line <= options.skippedLines { continue }
                guard rows.count < rowsMax else { break }
                row.line = line
            }
            rowBytes += 1
            if dump?.hasEscapes == true, takeAsDump(byte) { continue }
            if place == .quoted {
                if byte == .quote { place = .afterQuote } else { cell.append(byte) }
                if byte.isLineEnd { row.spansLines = true }
            } else if byte == delimiter {
                try endCell()
            } else if byte.isLineEnd {
                rows.append(try endRow())
            } else {
                takeOutsideQuotes(byte)
            }
        }
        try InputError.checkLength(rowBytes, line: row.line)
        guard isLast, rowBytes > 0 else { return rows }
        row.lacksLineEnd = true
        return rows + [try endRow()]
    }

    /// Adds the byte to the cell if only a dump has it as data there. Returns whether it has.
    private mutating func takeAsDump(_ byte: UInt8) -> Bool {
        guard place != .afterQuote, place != .closed else { return false }
        let isData =
            isEscaped || byte == .backslash
            || byte == .carriageReturn && dump?.keepsCarriageReturns == true
        guard isData else { return false }
        isEscaped = !isEscaped && byte == .backslash
        cell.append(byte)
        if place == .cellStart { place = .unquoted }
        return true
    }

    private mutating func takeOutsideQuotes(_ byte: UInt8) {
        switch place {
        case .cellStart where byte == .quote && dump?.hasQuotes ?? (options.dialect != .plain):
            (cell, place, row.hasQuotedCell) = ([], .quoted, true)
        case .afterQuote where byte == .quote:
            cell.append(byte)
            place = .quoted
        case .afterQuote, .closed:
            tail.append(byte)
            place = .closed
        default:
            cell.append(byte)
            if !byte.isBlank { place = .unquoted }
        }
    }

    private mutating func endCell() throws(InputError) {
        guard row.cells.count < Self.cellsMax else {
            throw InputError(
                line: row.line,
                "the row has over \(Self.cellsMax) cells: remove columns, or name the --format")
        }
        if place == .closed { endTail() }
        let isUnquoted = place == .cellStart || place == .unquoted
        if let dump {
            decodeCell(of: dump, isUnquoted: isUnquoted)
        } else if isUnquoted {
            trimCell()
        }
        row.cells.append(exchange(&cell, with: []))
        place = .cellStart
    }

    private mutating func decodeCell(of dump: DumpSyntax, isUnquoted: Bool) {
        if isUnquoted, cell == dump.null {
            row.nulls.insert(row.cells.count)
            cell = []
        } else if let bytes = dump.unescape(cell) {
            cell = options.trims == true ? Array(bytes.trimmed) : bytes
        } else {
            row.hasStrayEscape = true
        }
    }

    private mutating func trimCell() {
        if cell.hasTabAtEdge, options.trims != false {
            (cell, row.hadGuard) = (Array(cell.trimmed), true)
        } else if cell.first == .space || cell.last == .space {
            row.hasPaddedCell = true
            if options.trims == true { cell = Array(cell.trimmed) }
        }
    }

    /// Some banks put quotes around a text without doubling its own quotes.
    private mutating func endTail() {
        let rest = exchange(&tail, with: [])
        guard let end = rest.lastIndex(where: { !$0.isBlank }) else { return }
        guard rest[end] == .quote else { return row.hasStrayQuote = true }
        cell += [.quote] + rest[..<end]
        row.hasInnerQuotes = true
    }

    private mutating func endRow() throws(InputError) -> Row {
        guard place != .quoted else {
            throw InputError(
                line: row.line, "a quote is never closed (--dialect plain reads quotes as text)")
        }
        try endCell()
        rowBytes = 0
        return exchange(&row, with: Row())
    }
}
