internal import TenonCore
internal import TenonText

/// The columns of a table, and their part in a record.
struct Columns {
    /// The longest name of a column in a JSON object, in bytes. Each record repeats the names.
    private static let nameBytesMax = 512

    /// The names from the header. A column without a name has its number.
    private(set) var names: [String]
    /// The number of cells in the header, with the unnamed cells at its end; 0 without a header.
    let headerCells: Int
    private let options: ReadOptions
    /// A name that several columns have.
    private(set) var repeated: String?
    private(set) var key = 0
    private var furtherKeys: [Int] = []
    /// Nil if the whole row becomes the value.
    private(set) var value: Int?
    private var object = RowObject(names: [])
    private var expiry: Int?
    /// Whether the table is a CSV export.
    let isExport: Bool
    /// A column that is not stored although the user has not chosen columns.
    private(set) var unused: String?

    /// - Parameter first: the header, or else a row with all columns.
    init(first: Row, isHeader: Bool, _ options: ReadOptions) throws(InputError) {
        self.options = options
        headerCells = isHeader ? first.cells.count : 0
        let isPair = options.key == nil && options.value == nil
        let given =
            isHeader ? first.names : Array(repeating: "", count: isPair ? 2 : first.cells.count)
        names = given.enumerated().map { $1.isEmpty ? "\($0 + 1)" : $1 }
        isExport = options.usesOwnColumns && names == ExportedCSV.columns
        let header = isHeader ? first : Row(line: first.line)
        if isPair, names.count == 2, header.column(named: "key") == nil {
            value = 1
            return
        }
        key = try find(options.key ?? "key", for: "--key", in: header)
        for name in options.furtherKeys {
            furtherKeys.append(try find(name, for: "--key", in: header))
        }
        if options.value != nil || isPair && header.column(named: "value") != nil {
            value = try find(options.value ?? "value", for: "--value", in: header)
        } else {
            try makeNamesUnique(line: first.line)
            return
        }
        let time = options.usesOwnColumns ? header.column(named: "expiresAt") : nil
        if options.keepsLifetimes { expiry = time }
        if isPair, !isExport {
            unused = names.indices.first { ![key, value, time].contains($0) }.map { names[$0] }
        }
    }

    private func find(_ name: String, for option: String, in header: Row) throws(InputError) -> Int
    {
        if let column = header.column(named: name) {
            guard names.count(where: { $0 == names[column] }) == 1 else {
                throw InputError(
                    line: header.line,
                    "two columns are called \(name.cited): use --header, and \(option) with a number"
                )
            }
            return column
        }
        if let number = Int(name), number >= 1, number <= max(names.count, headerCells) {
            return number - 1
        }
        let choices = names.prefix(20).map(\.cited).joined(separator: ", ")
        throw InputError(
            line: header.line,
            "there is no column \(name.cited): use \(option) with one of \(choices)")
    }

    private mutating func makeNamesUnique(line: Int) throws(InputError) {
        if let long = names.first(where: { $0.utf8.count > Self.nameBytesMax }) {
            throw InputError(
                line: line,
                "the name \(long.cited) has over \(Self.nameBytesMax) bytes: "
                    + "rename the column, or use --value")
        }
        let unique = Self.numberingRepeats(names)
        repeated = zip(names, unique).first { $0 != $1 }?.0
        names = unique
        object = RowObject(names: unique)
    }

    /// Returns the names with `Sum (2)` in the place of a second `Sum`.
    private static func numberingRepeats(_ names: [String]) -> [String] {
        let given = Set(names)
        var counts: [String: Int] = [:]
        return names.map { name in
            guard var count = counts.updateValue(1, forKey: name) else { return name }
            repeat { count += 1 } while given.contains("\(name) (\(count))")
            counts[name] = count
            return "\(name) (\(count))"
        }
    }

    /// Checks the number of cells. A wrong number can also come from a delimiter within a cell.
    private func checkWidth(of row: Row, _ findings: inout Findings) throws(InputError) {
        let isShort = row.cells.count < names.count
        // Without chosen columns, further cells would be lost.
        let mayDiffer = options.isRagged == true && !isExport && (isShort || options.key != nil)
        guard isShort || row.width > names.count, !mayDiffer else { return }
        let isPlausible = row.width > 1 && row.cells.count <= headerCells && !row.hasInnerQuotes
        // A cut row must not replace a stored value with an empty one, nor `1,200` with `1`.
        let hasValue = value.map { isShort ? $0 < row.cells.count : $0 >= names.count } ?? true
        guard isPlausible, hasValue, options.isRagged == nil, !options.usesOwnColumns,
            options.dump == nil
        else {
            let other =
                row.width == 1 && headerCells > 0
                ? "use --skip-notes if it is a note"
                : "check its quotes, --delimiter, --key and --skip-lines"
            throw InputError(
                namingOption: "the table has \(names.count) columns, but the row with "
                    + "\(row.cells[0].lossyText.cited) has \(row.cells.count): \(other); "
                    + "--key with --ragged reads it as it is")
        }
        // `RowJudge` decides whether the cells of such a row can be shifted.
        findings.note(
            isShort ? .shortRow : .unnamedColumn, line: row.line,
            (isShort
                ? "missing cells at the end are read as empty" : "column \(row.width) has no name")
                + "; --no-ragged refuses such rows")
    }

    /// Returns the record in a row.
    func record(of row: Row, _ findings: inout Findings) throws(InputError) -> TransferRecord {
        guard row.cells.allSatisfy({ $0.isUTF8 }) else { throw .notText }
        guard !row.hasStrayQuote, !row.hasInnerQuotes || !isExport else {
            throw InputError(
                namingOption: "text follows a closing quote (--dialect plain reads quotes as text)")
        }
        if options.dump != nil { try checkDumped(row) }
        try checkWidth(of: row, &findings)
        var record = try isExport ? ExportedCSV.record(of: row) : plainRecord(of: row)
        if let expiry, !row[expiry].isBlank {
            try record.setExpiry(row[expiry].trimmed.lossyText)
        }
        return record
    }

    private func checkDumped(_ row: Row) throws(InputError) {
        guard !row.lacksLineEnd else { throw .cutLine }
        guard !row.hasStrayEscape else {
            throw InputError(
                namingOption: "this database writes no such escape: check the --dialect")
        }
        guard let value, row.nulls.contains(value) else { return }
        throw InputError(
            namingOption:
                "the value is NULL: store whole rows with --key alone, or omit the row with --skip-bad"
        )
    }

    private func plainRecord(of row: Row) throws(InputError) -> TransferRecord {
        let parts = [key] + furtherKeys
        if !options.appendsLine, let column = parts.first(where: { row[$0].isBlank }) {
            throw InputError(
                namingOption:
                    "the key in column \(column + 1) is empty: choose another --key, or use "
                    + "--append-line")
        }
        var cell = row[key]
        for column in furtherKeys { cell += [.keySeparator] + row[column] }
        if options.appendsLine {
            let digits = String(row.line)
            cell += "/\(String(repeating: "0", count: max(0, 9 - digits.count)))\(digits)".utf8
        }
        return TransferRecord(
            key: Bytes(cell), value: Bytes(value.map { row[$0] } ?? object(of: row)))
    }

    private func object(of row: Row) -> [UInt8] {
        guard row.width > names.count else { return object.bytes(of: row) }
        let further = (names.count..<row.width).map { "\($0 + 1)" }
        return RowObject(names: Self.numberingRepeats(names + further)).bytes(of: row)
    }
}
