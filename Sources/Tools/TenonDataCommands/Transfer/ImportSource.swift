import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer

/// The records of a file that an import writes. Warnings go to standard error.
struct ImportSource {
    private let input: InputLines
    private let skipsBad: Bool
    private var reader: RecordReader
    private var findings: ArraySlice<Finding> = []
    private var isAtEnd = false
    private var hasMetExpired = false
    /// The number of records so far, including the skipped ones.
    private(set) var read = 0
    /// The number of records that are invalid or have expired.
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
            guard !isAtEnd else { break }
            let piece = try await input.nextPiece()
            isAtEnd = piece.isEmpty
            findings = try reader.read(piece)[...]
        }
        if read == 0 { Console.note("warning: the file has no records") }
        return nil
    }

    /// Skips an invalid record if the user allows it, and otherwise throws an error.
    mutating func reject(line: Int, _ problem: String) throws(InputError) {
        guard skipsBad else {
            throw InputError("line \(line): \(problem); use --skip-bad to skip such lines")
        }
        Console.note("line \(line) skipped: \(problem)")
        skipped += 1
    }

    private mutating func take(_ finding: Finding) throws(InputError) -> ImportBatch.Record? {
        switch finding {
        case .warning(let text, let line): warn(line: line, text)
        case .invalid(let problem, let line):
            read += 1
            try reject(line: line, problem)
        case .record(let record, let line):
            read += 1
            guard let end = record.expiresAt, end <= .now else {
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
