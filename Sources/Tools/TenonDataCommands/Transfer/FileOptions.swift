import ArgumentParser
import TenonTerminal
import TenonTransfer

extension TransferFormat: ExpressibleByArgument {
    package init?(argument: String) { self.init(name: argument) }
}

extension ReadOptions.Dialect: ExpressibleByArgument {}
extension ReadOptions.Acceptance: ExpressibleByArgument {}

/// The options that describe the file of an import.
struct FileOptions: ParsableArguments {
    @Option(help: "The format (default: by the file's name and content). ndjson is JSON Lines.")
    var format: TransferFormat?
    @Option(
        help: ArgumentHelp(
            "The column with the keys: its name, or its number. In JSON, also a path: a.b. "
                + "Several columns are joined by slashes.", valueName: "column"))
    var key: [String] = []
    @Option(
        help: ArgumentHelp(
            "The column with the values. With --key alone, each row becomes a JSON object.",
            valueName: "column"))
    var value: String?
    @Option(help: "The encoding, such as gb18030 or windows-1252 (default: UTF-8 or UTF-16).")
    var encoding: String?
    @Option(help: "The character between cells, or `tab` (default: comma, semicolon, tab or |).")
    var delimiter: String?
    @Option(
        help: """
            export: backslashes escape, as in a TSV export. quoted: quotes enclose cells. \
            plain: both are text. postgres, postgres-csv: COPY. mysql: INTO OUTFILE. \
            mysql-csv: the same with commas and quotes. mysql-batch: mysql --batch.
            """)
    var dialect: ReadOptions.Dialect?
    @Flag(inversion: .prefixedNo, help: "State whether the table has a header.")
    var header: Bool?
    @Flag(inversion: .prefixedNo, help: #"Remove or keep the spaces, tabs and ="…" around cells."#)
    var trim: Bool?
    @Flag(inversion: .prefixedNo, help: "Accept or refuse rows with missing or further cells.")
    var ragged: Bool?
    @Flag(inversion: .prefixedNo, help: "Skip or read the rows that look like totals or notes.")
    var skipNotes: Bool?
    @Flag(help: "End each key with the number of its line, for tables without a unique column.")
    var appendLine = false
    @Option(help: ArgumentHelp("The JSON array with the records, at any depth.", valueName: "name"))
    var records: String?
    @Flag(help: "Read each member of a JSON object as a record, with its name as the key.")
    var members = false
    @Option(help: ArgumentHelp("Accept doubtful data that an error has named.", valueName: "doubt"))
    var accept: [ReadOptions.Acceptance] = []
    @Option(help: ArgumentHelp("Ignore the first lines, such as a title.", valueName: "n"))
    var skipLines = 0
    @Flag(
        name: [.customLong("no-ttl"), .long],
        help: "Ignore expiresAt, so that no value expires.")
    var noLifetimes = false

    private var delimiterBytes: [UInt8]? {
        delimiter.map { Array((["tab", "\\t"].contains($0) ? "\t" : $0).utf8) }
    }

    func validate() throws {
        if let bytes = delimiterBytes, bytes.count != 1 || "\"\r\n".utf8.contains(bytes[0]) {
            throw ValidationError("--delimiter must be `tab`, or one ASCII character but a quote.")
        }
        try require(skipLines >= 0, "--skip-lines must be at least 0.")
        let hasColumns =
            !key.isEmpty || value != nil || records != nil || reading("").describesTable
        try require(
            !members || !hasColumns && dialect == nil,
            "Use --members without --key, --value, --records and the options for tables.")
        try require(
            dialect != .export || format ?? .tsv == .tsv && !hasColumns,
            "Use --dialect export only for TSV, and without options for tables, such as "
                + "--key, --header and --trim.")
    }

    /// Returns the options for the reader of the file at `path`.
    func reading(_ path: String) -> ReadOptions {
        var options = ReadOptions()
        (options.path, options.format, options.encoding) = (path, format, encoding)
        (options.dialect, options.delimiter) = (dialect, delimiterBytes?.first)
        options.key = key.first
        options.furtherKeys = Array(key.dropFirst())
        options.value = value
        options.hasHeader = header
        options.readsMembers = members
        options.accepted = Set(accept)
        (options.trims, options.skippedLines) = (trim, skipLines)
        (options.isRagged, options.skipsNotes) = (ragged, skipNotes)
        (options.appendsLine, options.records) = (appendLine, records)
        options.keepsLifetimes = !noLifetimes
        return options
    }
}
