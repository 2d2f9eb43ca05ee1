import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer

struct Export: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Write the records of a keyspace to standard output.",
        discussion: """
            The export is a snapshot at one version: the newest at the start, or --at. Records are \
            in the order of their keys. An export may take up to the nodes' --scan-retention, \
            whose default grows with the cluster.

            Each format holds all bytes, and the end of each TTL as expiresAt. A cell that a \
            spreadsheet could run as a formula gets an apostrophe in CSV, and is in base64 in TSV. \
            `tenon import` reverses both; for TSV, give it --dialect export.

            EXAMPLES
              tenon export > accounts.ndjson
              tenon export --format csv --prefix account/ > accounts.csv
              tenon export --table account > accounts.ndjson
              tenon export --pseudonymize name,owner.iban --pseudonym-secret secret.txt
            """)

    @OptionGroup var options: KeyspaceOptions
    @Option(help: "The format. ndjson is JSON Lines, and json is an array.")
    var format = TransferFormat.ndjson
    @Flag(name: [.customLong("no-ttl"), .long], help: "Omit the TTLs, which need the verb export.")
    var noLifetimes = false
    @Option(help: "Export only keys with this prefix.")
    var prefix: String?
    @Option(help: "Export the records of this table as JSON, without keys and index entries.")
    var table: String?
    @OptionGroup var form: KeyForm
    @Option(help: .moment("Export the values that were current"))
    var at: MomentOption?
    @OptionGroup var pseudonyms: PseudonymOptions

    func validate() throws {
        try require(
            table == nil || prefix == nil && [.ndjson, .json].contains(format),
            "Use --table without --prefix, and with the format ndjson or json.")
    }

    func run() async throws {
        let range =
            try table.map { TableRules.records(ofTable: $0).prefixRange }
            ?? prefix.map { try form.key($0, "prefix").prefixRange } ?? ScanRange()
        try await options.withKeyspace(defaultTimeout: .seconds(30)) { keyspace in
            let watch = Stopwatch()
            let version: Version
            if let at {
                version = at.version
            } else {
                version = try await keyspace.holdNewestVersion(of: range)
            }
            // The export reads the last tablets late, so all tablets must keep their history until
            // then.
            let hold = ExportHold(of: range)
            let keeper = Task { [isHeld = at == nil] in
                if isHeld { try? await Task.sleep(for: Keyspace.historyRenewalInterval) }
                await hold.keep(version, in: keyspace)
            }
            var pages = PacedPages(of: range, at: version, in: keyspace)
            var failure: (any Error)?
            do {
                try await write(&pages, under: hold, at: version, of: keyspace, since: watch)
            } catch let error as TenonError
                where error.kind == .historyGone && (at == nil || hold.rest != range)
            {
                failure = Export.incomplete(after: error)
            } catch {
                failure = error
            }
            await pages.close()
            keeper.cancel()
            await keeper.value
            // A hold can prevent merges. If the release fails, the hold ends with its time.
            try? await keyspace.releaseHistory(of: range, at: version, timeout: .seconds(5))
            if let failure { throw failure }
        }
    }

    /// Returns the record of a table as JSON on one line.
    private static func line(of record: Bytes, at key: Bytes) throws -> Bytes {
        guard let json = try? JSONParser.parse(record.array[...]) else {
            let name = (try? TupleKey(bytes: key).description) ?? "\(key)"
            throw TenonError(
                .malformedValue, .notApplied,
                "\(name) is not JSON: delete it, or export with --prefix")
        }
        return Bytes(json.bytes)
    }

    /// Returns the error of an export that has lost its history on the way.
    private static func incomplete(after error: TenonError) -> TenonError {
        TenonError(
            error.kind, error.outcome,
            "the export is incomplete, because \(error.message). If it was too slow, raise the "
                + "nodes' --scan-retention, or export parts with --prefix")
    }

    private func write(
        _ pages: inout PacedPages, under hold: ExportHold, at version: Version,
        of keyspace: Keyspace, since watch: Stopwatch
    ) async throws {
        let (output, range) = (OutputStream(), hold.rest)
        let disguise = try await pseudonyms.prepare(for: range, at: version, in: keyspace)
        var read = 0
        defer {
            Console.progressEnded()
            let seconds = JSON.decimal(watch.seconds, digits: 3).text
            Console.note("read \(read) written \(read) skipped 0 refused 0 seconds \(seconds)")
        }
        var writer = RecordWriter(format, omitsKeys: table != nil)
        var lifetimes =
            noLifetimes || table != nil
            ? nil : ExportLifetimes(of: range, at: version, in: keyspace)
        try await output.write(writer.opening)
        var lines: [UInt8] = []
        while let page = try await pages.next() {
            lines.removeAll(keepingCapacity: true)
            for item in page.items {
                var record = TransferRecord(key: item.key, value: item.value.bytes)
                record.expiresAt = try await lifetimes?.expiry(of: item)
                try disguise?(&record)
                if table != nil { record.value = try Export.line(of: record.value, at: item.key) }
                if format == .csv, Console.showsResults {
                    // Only CSV has no escape for a line feed.
                    record.key = Bytes(TerminalText.field(record.key))
                    record.value = Bytes(TerminalText.field(record.value))
                }
                writer.write(record, to: &lines)
            }
            try await output.write(lines)
            read += page.items.count
            Console.progress("\(read) records")
            if let last = page.items.last { try hold.advance(to: last.key) }
        }
        try await output.write(writer.closing)
        try await output.flush()
        if let table, read == 0 { Console.note("note: the table \"\(table)\" has no records") }
        if let warning = writer.warning { Console.note("warning: \(warning)") }
    }
}
