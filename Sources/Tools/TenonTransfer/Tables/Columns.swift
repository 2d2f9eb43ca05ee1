internal import TenonCore
internal import TenonText

/// The columns of a table, and their part in a record.
struct Columns {
    /// The longest name of a column in a JSON object, in bytes. Each record repeats the names.
    private static let nameBytesMax = 512

    /// The names from the header. A column without a name has its number.
    private let names: [String]
    private var key = 0
    /// Nil if the whole row becomes the value.
    private var value: Int?
    private var expiry: Int?
    /// Whether the table is a CSV export.
    let isExport: Bool
    /// A column that is not stored although the user has not chosen columns.
    private(set) var unused: String?

    /// - Parameter first: the header, or else a row with all columns.
    init(first: Row, isHeader: Bool, _ options: ReadOptions) throws(InputError) {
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
        if options.value != nil || isPair && header.column(named: "value") != nil {
            value = try find(options.value ?? "value", for: "--value", in: header)
        } else {
            try checkNames(line: first.line)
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
        if let number = Int(name), number >= 1, number <= names.count { return number - 1 }
        let choices = names.prefix(20).map(\.cited).joined(separator: ", ")
        throw InputError(
            line: header.line,
            "there is no column \(name.cited): use \(option) with one of \(choices)")
    }

    private func checkNames(line: Int) throws(InputError) {
        var seen: Set<String> = []
        for name in names where !seen.insert(name).inserted || name.utf8.count > Self.nameBytesMax {
            throw InputError(
                line: line,
                "the name \(name.cited) occurs twice, or has over \(Self.nameBytesMax) bytes: "
                    + "rename the column, or use --value")
        }
    }

    /// Returns the record in a row.
    func record(of row: Row) throws(InputError) -> TransferRecord {
        guard row.cells.allSatisfy({ $0.isUTF8 }) else { throw .notText }
        guard !row.hasStrayQuote else {
            throw InputError("text follows a closing quote (--dialect plain reads quotes as text)")
        }
        guard row.cells.count >= names.count, row.width <= names.count else {
            throw InputError(
                "the table has \(names.count) columns, but the row with "
                    + "\(row.cells[0].lossyText.cited) has \(row.cells.count): check its quotes, "
                    + "or use --delimiter, --key or --skip-lines")
        }
        var record = try isExport ? ExportedCSV.record(of: row) : plainRecord(of: row)
        if let expiry, !row.cells[expiry].isBlank {
            try record.setExpiry(row.cells[expiry].trimmed.lossyText)
        }
        return record
    }

    private func plainRecord(of row: Row) throws(InputError) -> TransferRecord {
        guard !row.cells[key].isBlank else {
            throw InputError("the key in column \(names[key].cited) is empty")
        }
        let stored =
            value.map { row.cells[$0] }
            ?? JSON.object(zip(names, row.cells).map { JSON.Member($0, .string($1.lossyText)) })
            .bytes
        return TransferRecord(key: Bytes(row.cells[key]), value: Bytes(stored))
    }
}
