import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer

struct Import: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Write the records of a file to a keyspace.",
        discussion: """
            The command reads CSV, TSV, JSON Lines and JSON arrays. If a file can have two \
            meanings, a warning or an error names the line and the option that decides.

            If a key occurs twice, the later line wins. The last line on standard error counts the \
            records. If a tablet loses its leader, the import waits for the next leader, at most \
            for --timeout.

            If an error ends the import, the exit code is 3 if some records may be written, and \
            otherwise 2.

            EXAMPLES
              tenon import accounts.csv --key id --dry-run
              tenon import accounts.csv --key id --value balance --encoding gb18030
              tenon export | tenon import - --endpoints other:7501
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: FileOptions
    @Flag(help: "Check the whole file, and print the first ten records. This needs no cluster.")
    var dryRun = false
    @Flag(help: "Skip lines that are invalid or too large, and continue. Fails if all lines are.")
    var skipBad = false
    @Option(help: "The largest number of records in flight.")
    var inFlight = 32_768
    @Argument(help: .file("The file; - reads standard input."))
    var file: String

    func validate() throws {
        try require((1...1_000_000).contains(inFlight), "--in-flight must be from 1 to 1000000.")
    }

    /// The number of records that a dry run prints.
    private static let shownMax = 10

    func run() async throws {
        if dryRun { return try await reportingErrors(isOrder: false) { try await check() } }
        try await options.withKeyspace(defaultTimeout: .seconds(30)) { keyspace in
            var source = try ImportSource(form.reading(file), skipsBad: skipBad)
            // This read fails if the keyspace does not exist. Without the read, --skip-bad would
            // skip every record as invalid.
            _ = try await keyspace.read(Bytes(), staleness: .any)
            source.keepsOverdue = try await keyspace.isUnderLegalHold()
            var job = ImportJob(
                source, keyspace: keyspace, skipsBad: skipBad, inFlightMax: inFlight)
            let watch = Stopwatch()
            defer { job.report(seconds: watch.seconds) }
            do {
                try await reportingErrors(isOrder: false) { try await job.run() }
            } catch {
                guard job.mayHaveWritten else { throw error }
                // Exit code 2 would mean that the import has changed nothing.
                throw Exit.unknown
            }
        }
    }

    private func check() async throws {
        var source = try ImportSource(form.reading(file), skipsBad: skipBad)
        var (writer, valid) = (RecordWriter(.ndjson), 0)
        let output = OutputStream()
        while let record = try await source.next() {
            guard record.key.count <= Limits.keyBytesMax, record.value.count <= Limits.valueBytesMax
            else {
                try source.reject(
                    line: record.line,
                    "the key has over \(Limits.keyBytesMax) bytes, "
                        + "or the value over \(Limits.valueBytesMax)")
                continue
            }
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

/// An import in progress. Several batches of records are written at the same time.
struct ImportJob {
    private typealias Record = ImportBatch.Record

    /// The result of a batch.
    private struct Ended: Sendable {
        let records: [Record]
        /// The number of records that are certainly written.
        var written = 0
        /// The lines with errors. If an error does not concern a single record, the line is the
        /// first in the batch.
        var failures: [(line: Int, error: TenonError)] = []
    }

    let keyspace: Keyspace
    let skipsBad: Bool
    private var source: ImportSource
    private var written = 0
    private var refused = 0
    /// Whether a record is written, or has an unknown result.
    private(set) var mayHaveWritten = false
    /// The records of the next batch.
    private var batch: ImportBatch
    private var keysInFlight = KeysInFlight()
    private var running = 0
    private let pace = BulkPace()

    init(_ source: ImportSource, keyspace: Keyspace, skipsBad: Bool, inFlightMax: Int) {
        self.keyspace = keyspace
        self.source = source
        self.skipsBad = skipsBad
        batch = ImportBatch(recordsMax: max(1, inFlightMax / BulkPace.widthMax))
    }

    /// Writes all records. After the first error, no further batch starts. With ``skipsBad``,
    /// errors of single records do not stop the import. Batches in flight end before the call
    /// returns, and can write records of later lines.
    mutating func run() async throws {
        let watch = Stopwatch()
        let puts = await withTaskGroup(of: Ended.self) { group -> Result<Void, any Error> in
            do {
                while let record = try await source.next() {
                    try await add(record, &group)
                    if source.read % 1_024 == 0 { show(watch) }
                }
                try await startBatch(&group)
                try await drain(&group)
                return .success(())
            } catch {
                // Counts the results of the batches in flight before the caller reports the error.
                while let ended = await group.next() { try? take(ended) }
                return .failure(error)
            }
        }
        Console.progressEnded()
        try puts.get()
        try source.requireRecords(good: written, refused: refused)
    }

    /// Adds a record to the next batch. A full batch starts first.
    private mutating func add(_ record: Record, _ group: inout TaskGroup<Ended>) async throws {
        if !batch.hasRoom(for: record) { try await startBatch(&group) }
        keysInFlight.note(record.key)
        while keysInFlight.mayContain(record.key), let ended = await group.next() {
            try take(ended)
        }
        batch.append(record)
    }

    private mutating func startBatch(_ group: inout TaskGroup<Ended>) async throws {
        guard !batch.records.isEmpty else { return }
        while running >= pace.width, let ended = await group.next() {
            try take(ended)
        }
        let (keyspace, records) = (self.keyspace, batch.take())
        keysInFlight.add(records)
        running += 1
        group.addTask { [pace] in await ImportJob.put(records, keyspace, pace) }
    }

    /// Writes a batch. If a record is invalid or too large, writes each record separately.
    private static func put(_ records: [Record], _ keyspace: Keyspace, _ pace: BulkPace) async
        -> Ended
    {
        var ended = Ended(records: records)
        do throws(TenonError) {
            try await write(records, keyspace, pace)
            ended.written = records.count
        } catch  where error.isOfARecord {
            // Separate writes show which record caused the error.
            for record in records {
                do throws(TenonError) {
                    try await write([record], keyspace, pace)
                    ended.written += 1
                } catch {
                    ended.failures.append((record.line, error))
                    guard error.isOfARecord else { return ended }
                }
            }
        } catch {
            ended.failures.append((records[0].line, error))
        }
        return ended
    }

    private static func write(_ records: [Record], _ keyspace: Keyspace, _ pace: BulkPace)
        async throws(TenonError)
    {
        let now = WallTime.now
        var lifetimes: [Int: TimeSpan] = [:]
        for (place, record) in records.enumerated() {
            if let lifetime = record.lifetime(at: now) { lifetimes[place] = lifetime }
        }
        try await keyspace.putMany(
            records.map { ($0.key, $0.value) }, lifetimes: lifetimes, pace: pace)
    }

    /// Counts the result of a batch.
    ///
    /// - Throws: the first error that the import must not skip.
    private mutating func take(_ ended: Ended) throws {
        running -= 1
        keysInFlight.remove(ended.records)
        written += ended.written
        refused += ended.failures.count
        if ended.written > 0 || ended.failures.contains(where: { $0.error.outcome == .unknown }) {
            mayHaveWritten = true
        }
        if let (line, error) = ended.failures.first(where: { !skipsBad || !$0.error.isOfARecord }) {
            throw TenonError(
                error.kind, error.outcome, "line \(line): \(error.message)",
                retryAfter: error.retryAfter)
        }
        for (line, error) in ended.failures {
            Console.note("line \(line) refused: \(error.message)")
        }
    }

    private mutating func drain(_ group: inout TaskGroup<Ended>) async throws {
        while let ended = await group.next() { try take(ended) }
    }

    private func show(_ watch: Stopwatch) {
        let rate = Int(Double(source.read) / max(watch.seconds, 0.001))
        Console.progress("\(source.read) read, \(written) written, \(rate)/s")
    }

    /// Writes the last line of an import. After an error, `read` can exceed the sum of the other
    /// numbers, because some records then were not sent or have an unknown result.
    func report(seconds: Double) {
        Console.note(
            "read \(source.read) written \(written) skipped \(source.skipped) "
                + "refused \(refused) seconds \(JSON.decimal(seconds, digits: 3).text)")
    }
}

extension TenonError {
    /// Whether the error concerns only this record, so that other records can succeed.
    fileprivate var isOfARecord: Bool { kind == .tooLarge || kind == .invalid }
}
