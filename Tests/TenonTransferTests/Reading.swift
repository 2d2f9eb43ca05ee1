import TenonCore
import TenonText
import TenonTransfer
import Testing

/// The result of reading a whole file.
struct Reading: Equatable {
    var records: [TransferRecord] = []
    /// The doubts, the notes and the skipped rows.
    var warnings: [String] = []
    var doubts: [String] = []
    /// The number of records before the first doubt, which a stream writes.
    var undoubted = 0
    var errors: [String] = []

    /// The records as `key=value`.
    var pairs: [String] { records.map { "\($0.key.text ?? "?")=\($0.value.text ?? "?")" } }

    init(_ text: String, _ configure: (inout ReadOptions) -> Void = { _ in }) {
        self.init(bytes: Array(text.utf8), configure)
    }

    /// Reads the last 200 bytes of the file in pieces of `pieceBytes`.
    init(
        bytes: [UInt8], pieceBytes: Int = 4_096, _ configure: (inout ReadOptions) -> Void = { _ in }
    ) {
        var options = ReadOptions()
        configure(&options)
        var reader = RecordReader(options)
        let cuts = Array(stride(from: max(1, bytes.count - 200), to: bytes.count, by: pieceBytes))
        let borders: [Int] = [0] + cuts + [bytes.count, bytes.count]
        for (start, end) in zip(borders, borders.dropFirst()) {
            do {
                for found in try reader.read(Array(bytes[start..<end])) {
                    add(found)
                }
                while reader.isPaused { for found in try reader.resume() { add(found) } }
            } catch {
                errors.append(error.description)
                return
            }
        }
    }

    private mutating func add(_ finding: Finding) {
        switch finding {
        case .record(let record, _):
            records.append(record)
            if doubts.isEmpty { undoubted += 1 }
        case .doubt(let text, let line):
            doubts.append("line \(line): \(text)")
            warnings.append("line \(line): \(text)")
        case .note(let text, let line), .skipped(let text, let line):
            warnings.append("line \(line): \(text)")
        case .invalid(let text, let line, _): errors.append("line \(line): \(text)")
        }
    }

    func expect(_ wanted: String..., at place: SourceLocation = #_sourceLocation) {
        #expect(pairs == wanted && errors.isEmpty, "\(self)", sourceLocation: place)
    }

    /// Expects these records, and nothing that stops an import.
    func expectClean(_ wanted: String..., at place: SourceLocation = #_sourceLocation) {
        #expect(pairs == wanted && errors + doubts == [], "\(self)", sourceLocation: place)
    }

    func expectDoubt(line: Int, _ words: String, at place: SourceLocation = #_sourceLocation) {
        let isFound = doubts.contains { $0.hasPrefix("line \(line): ") && $0.contains(words) }
        #expect(isFound, "\(self)", sourceLocation: place)
    }

    /// Expects a note or a skipped row, which stops no import.
    func expectNote(line: Int, _ words: String, at place: SourceLocation = #_sourceLocation) {
        let isFound = warnings.contains { $0.hasPrefix("line \(line): ") && $0.contains(words) }
        #expect(isFound && doubts.isEmpty, "\(self)", sourceLocation: place)
    }

    func expectError(line: Int?, _ words: String, at place: SourceLocation = #_sourceLocation) {
        let start = line.map { "line \($0): " } ?? ""
        let isFound = errors.contains { $0.hasPrefix(start) && $0.contains(words) }
        #expect(isFound, "\(self)", sourceLocation: place)
    }
}
