import TenonTerminal
import TenonText
import TenonTransfer

/// The records of a file that an import writes. Warnings go to standard error.
struct ImportSource {
    private let input: InputLines
    private let skipsBad: Bool
    /// Whether overdue records are written, because the keyspace is under a legal hold.
    var keepsOverdue = false
    private var reader: RecordReader
    private var findings: ArraySlice<Finding> = []
    private var isAtEnd = false
    private var hasMetExpired = false
    /// Nil after a temporary file has failed.
    private var keys: RepeatedKeys? = RepeatedKeys()
    private var rejected = 0
    /// The number of records so far, including the skipped ones.
    private(set) var read = 0
    /// The number of rows that are invalid, have expired, or are notes.
    private(set) var skipped = 0

    init(_ options: ReadOptions, skipsBad: Bool) throws(InputError) {
        input = try InputLines(path: options.path)
        reader = RecordReader(options)
        self.skipsBad = skipsBad
    }

    /// Returns the next record; nil at the end of the file.
    mutating func next() async throws(InputError) -> ImportBatch.Record? {
        while true {
            while let finding = findings.popFirst() {
                if let record = try take(finding) { return record }
            }
            if reader.isPaused {
                findings = try reader.resume()[...]
                continue
            }
            guard !isAtEnd else { break }
            let piece = try await input.nextPiece()
            isAtEnd = piece.isEmpty
            findings = try reader.read(piece)[...]
        }
        if read == 0 { Console.note("warning: the file has no records") }
        reportRepeats()
        return nil
    }

    /// Throws an error if records were bad, and none was good.
    func requireRecords(good: Int, refused: Int = 0) throws(InputError) {
        guard good == 0, rejected + refused > 0 else { return }
        throw InputError("no record is valid: see the reason of the first line above")
    }

    private mutating func reportRepeats() {
        Console.progressEnded()
        guard let repeats = try? keys?.finish() else {
            return Console.note(
                "warning: repeated keys were not counted: set TMPDIR to a folder with free space")
        }
        guard repeats.count > 0 else { return }
        warn(
            line: repeats.line,
            "the key of line \(repeats.earlierLine) occurs again; records that replace an earlier "
                + "one: \(repeats.count) of \(read)")
    }

    /// Skips an invalid record if the user allows it, and otherwise throws an error.
    mutating func reject(line: Int, _ problem: String) throws(InputError) {
        guard skipsBad else {
            // If an option can read the line, skipping it would drop a good record.
            let advice = problem.contains("--") ? "" : "; correct it, or --skip-bad omits its data"
            throw InputError("line \(line): \(problem)\(advice)")
        }
        Console.note("line \(line) skipped: \(problem)")
        skipped += 1
        rejected += 1
    }

    private mutating func take(_ finding: Finding) throws(InputError) -> ImportBatch.Record? {
        switch finding {
        case .warning(let text, let line): warn(line: line, text)
        case .skipped(let reason, let line):
            (read, skipped) = (read + 1, skipped + 1)
            Console.note("line \(line) skipped: \(reason)")
        case .invalid(let problem, let line):
            read += 1
            try reject(line: line, problem)
        case .record(let record, let line):
            read += 1
            guard let end = record.expiresAt, end <= .now, !keepsOverdue else {
                do { try keys?.add(record.key, line: line) } catch { keys = nil }
                return ImportBatch.Record(
                    key: record.key, value: record.value, line: line, expiresAt: record.expiresAt)
            }
            skipped += 1
            if !exchange(&hasMetExpired, with: true) {
                warn(line: line, "expired records are skipped; --no-lifetimes stores them")
            }
        }
        return nil
    }

    private func warn(line: Int, _ text: String) {
        Console.progressEnded()
        Console.note("warning: line \(line): \(text)")
    }
}
