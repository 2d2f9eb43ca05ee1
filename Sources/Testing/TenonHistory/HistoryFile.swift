import FoundationEssentials
package import TenonChecker
import TenonCore

/// Histories as files, with one operation on each line (NDJSON). ``HistoryLine`` lists the fields
/// of a line.
package enum HistoryFile {
    /// The longest accepted line, in bytes. A page of a scan in base64 fits into a line.
    package static let lineBytesMax = 16 << 20

    /// Returns the lines of `operations`, each with a line feed.
    package static func encode(_ operations: [HistoryOperation]) -> [UInt8] {
        // Sorted fields give equal histories equal digests.
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var bytes: [UInt8] = []
        for operation in operations {
            do {
                bytes += try encoder.encode(HistoryLine(operation))
            } catch {
                preconditionFailure("texts and whole numbers always have a JSON form: \(error)")
            }
            bytes.append(lineFeed)
        }
        return bytes
    }

    /// Reads the operations of a whole file, and skips empty lines.
    package static func decode(_ bytes: [UInt8]) throws(HistoryError) -> [HistoryOperation] {
        var operations: [HistoryOperation] = []
        var lineNumber = 0
        for line in bytes.split(separator: lineFeed, omittingEmptySubsequences: false) {
            lineNumber += 1
            guard !line.allSatisfy({ $0 == 0x20 || $0 == 0x0D || $0 == 0x09 }) else { continue }
            do throws(HistoryError) {
                operations.append(try operation(of: line))
            } catch {
                throw .line(lineNumber, error)
            }
        }
        return operations
    }

    private static let lineFeed = UInt8(ascii: "\n")

    private static func operation(
        of line: ArraySlice<UInt8>
    ) throws(HistoryError) -> HistoryOperation {
        guard line.count <= lineBytesMax else { throw .tooLong(bytes: line.count) }
        // Of two fields with one name, the decoder would silently take the first.
        let paths = Locked<Set<[String]>>([])
        let repeated = Locked<String?>(nil)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .custom { path in
            let key = path[path.count - 1]
            if !paths.withLock({ $0.insert(path.map(\.stringValue)).inserted }) {
                repeated.withLock { $0 = key.stringValue }
            }
            return key
        }
        let operation: HistoryOperation
        do {
            operation = try decoder.decode(HistoryLine.self, from: Data(line)).operation()
        } catch {
            throw error as? HistoryError ?? HistoryError(decoding: error, of: line)
        }
        if let name = repeated.withLock({ $0 }) { throw .repeated(name) }
        return operation
    }
}
