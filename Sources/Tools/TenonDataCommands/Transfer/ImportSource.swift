import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer

/// The records of a file that an import writes. Messages go to standard error.
struct ImportSource {
    /// The purpose for which the file is read.
    enum Pass {
        /// Nothing is written. All doubts are listed, and the error follows at the end.
        case check
        /// The records of a checked file are written. The check has printed all messages.
        case afterCheck
        /// The records are written as they arrive, so the first doubt is an error.
        case stream
    }

    /// The most repeated keys that a check lists.
    private static let listedRepeatsMax = 20
    /// The time by which the snapshot of an export may precede the import that reads its pipe.
    private static let pipeDelayMax = TimeSpan.seconds(60)

    private let input: InputLines
    private let pass: Pass
    private let skipsBad: Bool
    private let table: ImportTable?
    private let skipsExpired: Bool
    /// The time by which a record counts as expired; nil under a legal hold, which keeps them all.
    private let now: WallTime?
    private var reader: RecordReader
    private var findings: ArraySlice<Finding> = []
    private var isAtEnd = false
    private var hasMetExpired = false
    /// Nil if no key needs a search.
    private var keys: SeenKeys?
    private var repeats = 0
    /// The latest doubt of a check. It is not printed yet, because the last one becomes the error.
    private var lastDoubt: String?
    private var rejected = 0
    /// The number of records so far, including the skipped ones.
    private(set) var read = 0
    /// The number of rows that are invalid, have expired, or are notes.
    private(set) var skipped = 0

    init(
        _ options: ReadOptions, into table: ImportTable?, pass: Pass, skipsBad: Bool, now: WallTime?
    ) throws(InputError) {
        input = try InputLines(path: options.path)
        reader = RecordReader(options)
        skipsExpired = options.accepted.contains(.expired)
        keys = pass == .afterCheck || options.accepted.contains(.repeatedKeys) ? nil : SeenKeys()
        self.table = table
        self.pass = pass
        self.skipsBad = skipsBad
        self.now = now
    }

    /// Returns the next record; nil at the end of the file.
    mutating func next() async throws(InputError) -> ImportBatch.Record? {
        do {
            if let record = try await nextRecord() { return record }
        } catch {
            printLastDoubt()
            throw error
        }
        if repeats > 1 { note("note: \(repeats) of \(read) records repeat a key") }
        if let lastDoubt { throw InputError("\(lastDoubt); nothing is written") }
        if read == 0 { note("note: the file has no records") }
        return nil
    }

    private mutating func nextRecord() async throws(InputError) -> ImportBatch.Record? {
        while true {
            while let finding = findings.popFirst() {
                if let record = try take(finding) { return record }
            }
            if reader.isPaused {
                findings = try reader.resume()[...]
                continue
            }
            guard !isAtEnd else { return nil }
            let piece = try await input.nextPiece()
            isAtEnd = piece.isEmpty
            findings = try reader.read(piece)[...]
        }
    }

    /// Throws an error if records were bad, and none was good.
    func requireRecords(good: Int, refused: Int = 0) throws(InputError) {
        guard good == 0, rejected + refused > 0 else { return }
        throw InputError("no record is valid: see the reason of the first line above")
    }

    private mutating func take(_ finding: Finding) throws(InputError) -> ImportBatch.Record? {
        switch finding {
        case .note(let text, let line): note("note: line \(line): \(text)")
        case .doubt(let text, let line): try doubt(line: line, text)
        case .skipped(let reason, let line):
            read += 1
            skipped += 1
            note("line \(line) skipped: \(reason)")
        case .invalid(let problem, let line, let namesOption):
            read += 1
            try reject(line: line, problem, namesOption: namesOption)
        case .record(var record, let line):
            read += 1
            do throws(InputError) {
                record.key = try table?.key(of: record.value) ?? record.key
            } catch {
                try reject(line: line, error.description)
                return nil
            }
            guard try admits(record, line: line) else { return nil }
            return ImportBatch.Record(
                key: record.key, value: record.value, line: line, expiresAt: record.expiresAt)
        }
        return nil
    }

    private mutating func admits(_ record: TransferRecord, line: Int) throws(InputError) -> Bool {
        guard record.key.count <= Limits.keyBytesMax, record.value.count <= Limits.valueBytesMax
        else {
            try reject(
                line: line,
                "the key has over \(Limits.keyBytesMax) bytes, "
                    + "or the value over \(Limits.valueBytesMax)")
            return false
        }
        guard let end = record.expiresAt, hasExpired(at: end) else {
            try searchEarlier(record.key, line: line)
            return true
        }
        skipped += 1
        guard !skipsExpired, !exchange(&hasMetExpired, with: true) else { return false }
        try doubt(
            line: line,
            "the record has expired; --accept expired skips such records, and --no-ttl stores all "
                + "records without a TTL")
        return false
    }

    /// A stream must not stop at a value that its export still saw. Such a record is written, like
    /// one that expires during the import.
    private func hasExpired(at end: WallTime) -> Bool {
        guard let now, end <= now else { return false }
        return pass != .stream || skipsExpired || end.later(by: Self.pipeDelayMax) <= now
    }

    private mutating func searchEarlier(_ key: Bytes, line: Int) throws(InputError) {
        let earlier: Int?
        do {
            earlier = try keys?.add(key, line: line)
        } catch {
            throw InputError(
                "line \(line): the search for repeated keys has failed (\(error)): set TMPDIR to a "
                    + "folder with free space")
        }
        guard let earlier else { return }
        repeats += 1
        guard repeats <= Self.listedRepeatsMax else { return }
        try doubt(
            line: line,
            "the key \(table == nil ? "\(key)" : "of this record") is also in line \(earlier); keep both with a further --key, or with "
                + "--append-line in a table, or keep the later one with --accept repeated-keys "
                + "--replace")
    }

    /// Skips an invalid record if the user allows it, and otherwise throws an error.
    private mutating func reject(line: Int, _ problem: String, namesOption: Bool = false)
        throws(InputError)
    {
        guard skipsBad else {
            // If an option can read the line, skipping it would drop a good record.
            let advice = namesOption ? "" : "; correct it, or --skip-bad omits its data"
            throw InputError("line \(line): \(problem)\(advice)")
        }
        note("line \(line) skipped: \(problem)")
        skipped += 1
        rejected += 1
    }

    private mutating func doubt(line: Int, _ text: String) throws(InputError) {
        guard pass == .check else { throw InputError("line \(line): \(text)") }
        printLastDoubt()
        lastDoubt = "line \(line): \(text)"
    }

    private func printLastDoubt() {
        if let lastDoubt { note("error: \(lastDoubt)") }
    }

    private func note(_ text: String) {
        guard pass != .afterCheck else { return }
        Console.progressEnded()
        Console.note(text)
    }
}
