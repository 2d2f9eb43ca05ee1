package import TenonChecker
internal import TenonCore
internal import TenonText

/// Histories as files, with one operation on each line (NDJSON). `HistoryOperation+Encoding.swift`
/// lists the fields of a line.
package enum HistoryFile {
    /// The longest accepted line, in bytes. A page of a scan in base64 fits into a line.
    package static let lineBytesMax = 16 << 20

    /// Returns the lines of `operations`, each with a line feed.
    package static func encode(_ operations: [HistoryOperation]) -> [UInt8] {
        var bytes: [UInt8] = []
        for operation in operations {
            operation.json.write(to: &bytes)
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
        let json: JSON
        do throws(JSONError) {
            json = try JSONParser.parse(line)
        } catch {
            throw .notJSON(error.description)
        }
        return try HistoryOperation(json: json)
    }
}
