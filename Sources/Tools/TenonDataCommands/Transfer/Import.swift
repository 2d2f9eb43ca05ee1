import ArgumentParser
import Glibc
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer

struct Import: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Write the records of a file to a keyspace.",
        discussion: """
            The command reads CSV, TSV, JSON Lines, JSON arrays, and tables of PostgreSQL and \
            MySQL. If data is doubtful, or a key already has another value, an error names the line \
            and the option that decides. A file is checked before the first write. A stream stops \
            at its first doubtful record.

            The last line on standard error counts the records. If a tablet loses its leader, the \
            import waits for the next leader, at most for --timeout.

            If an error ends the import, the exit code is 3 if some records may be written, and \
            otherwise 2.

            EXAMPLES
              tenon import accounts.csv --key id --dry-run
              tenon import accounts.csv --key id --value balance --encoding gb18030
              tenon import accounts.ndjson --table account --key id
              tenon export | tenon import - --endpoints other:7501
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: FileOptions
    @Option(
        help: """
            Store each record in this table, with its index entries. --key names the field of the \
            ID (default: id). The table can also be described as JSON.
            """)
    var table: String?
    @Flag(help: "Check the whole file, and print the first ten records. This needs no cluster.")
    var dryRun = false
    @Flag(help: "Skip lines that are invalid or too large, and continue. Fails if all lines are.")
    var skipBad = false
    @Flag(help: "Overwrite the values that the keyspace already has.")
    var replace = false
    @Flag(help: "Write only the keys that have no value, and count the others as kept.")
    var ifAbsent = false
    @Option(help: "The largest number of records in flight.")
    var inFlight = 32_768
    @Argument(help: .file("The file; - reads standard input."))
    var file: String

    func validate() throws {
        try require((1...1_000_000).contains(inFlight), "--in-flight must be from 1 to 1000000.")
        try require(
            table == nil
                || form.key.count <= 1 && form.value == nil && !form.members && !form.appendLine,
            "Use --table with at most one --key, and without --value, --members and --append-line.")
        try require(!replace || !ifAbsent, "Use either --replace or --if-absent.")
        try require(
            replace || dryRun || !form.accept.contains(.repeatedKeys),
            "--accept repeated-keys needs --replace, because a later record replaces a value.")
    }

    /// The number of records that a dry run prints.
    private static let shownMax = 10
    /// The largest number of records that a check compares with the keyspace at once, and their
    /// size in bytes.
    private static let comparedMax = 4_096
    private static let comparedBytesMax = 4 << 20

    func run() async throws {
        if dryRun { return try await reportingErrors(isOrder: false) { try await preview() } }
        try await options.connection.withClient(defaultTimeout: .seconds(30), isOrder: false) {
            let keyspace = $0.keyspace(options.keyspace)
            // This read fails if the keyspace does not exist. Without the read, --skip-bad would
            // skip every record as invalid.
            _ = try await keyspace.read(Bytes(), staleness: .any)
            let isHeld = try await keyspace.isUnderLegalHold()
            var table = try namedTable()
            try await table?.study(in: keyspace)
            let target = ImportTarget(
                keyspace, table: table, rule: replace ? .replace : ifAbsent ? .keep : .refuse,
                clusterTime: try await $0.wallTime())
            try await write(to: target, expiringAt: isHeld ? nil : target.start)
        }
    }

    private func write(to target: ImportTarget, expiringAt now: WallTime?) async throws {
        let watch = Stopwatch()
        let checked = isRegularFile ? try await check(against: target, expiringAt: now) : nil
        var job = ImportJob(
            try source(checked == nil ? .stream : .afterCheck, into: target.table, now),
            target: target,
            skipsBad: skipBad, inFlightMax: inFlight)
        defer { job.report(seconds: watch.seconds) }
        do {
            try await reportingErrors(isOrder: false) { try await job.run(checked: checked) }
        } catch {
            guard job.mayHaveWritten else { throw error }
            // Exit code 2 would mean that the import has changed nothing.
            throw Exit.unknown
        }
    }

    /// Whether the input can be read twice.
    private var isRegularFile: Bool {
        var status = stat()
        return unsafe file != "-" && stat(file, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    private func namedTable() throws -> ImportTable? {
        try table.map { try ImportTable($0, key: form.key.first) }
    }

    private func source(_ pass: ImportSource.Pass, into table: ImportTable?, _ now: WallTime?)
        throws
        -> ImportSource
    {
        var reading = form.reading(file)
        reading.key = table?.keyColumn ?? reading.key
        return try ImportSource(reading, into: table, pass: pass, skipsBad: skipBad, now: now)
    }

    /// Reads the whole file without a write, and returns the number of its records.
    private func check(against target: ImportTarget, expiringAt now: WallTime?) async throws -> Int
    {
        var source = try source(.check, into: target.table, now)
        var records: [ImportBatch.Record] = []
        var bytes = 0
        defer { Console.progressEnded() }
        while let record = try await source.next() {
            records.append(record)
            bytes += record.byteCount
            guard records.count == Self.comparedMax || bytes >= Self.comparedBytesMax else {
                continue
            }
            try await target.check(exchange(&records, with: []))
            bytes = 0
            Console.progress("\(source.read) checked")
        }
        try await target.check(records)
        return source.read
    }

    /// Checks the file without a cluster, so this machine's clock tells which records have expired.
    private func preview() async throws {
        var source = try source(.check, into: try namedTable(), .now)
        var (writer, valid) = (RecordWriter(.ndjson, omitsKeys: table != nil), 0)
        let output = TenonTerminal.OutputStream()
        while let record = try await source.next() {
            valid += 1
            if valid % 16_384 == 0 { Console.progress("\(source.read) read") }
            guard valid <= Import.shownMax else { continue }
            var line: [UInt8] = []
            writer.write(
                TransferRecord(key: record.key, value: record.value, expiresAt: record.expiresAt),
                to: &line)
            try await output.write(line)
            try await output.flush()
        }
        Console.progressEnded()
        Console.note("dry run: read \(source.read) valid \(valid) skipped \(source.skipped)")
        try source.requireRecords(good: valid)
    }
}
