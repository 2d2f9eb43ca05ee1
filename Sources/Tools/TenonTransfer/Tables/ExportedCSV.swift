internal import TenonCore
internal import TenonText

/// The rows of a CSV export, which is made for spreadsheets.
///
/// An apostrophe precedes each cell that a spreadsheet could run as a formula. An import removes
/// the apostrophe only under the header of an export.
enum ExportedCSV {
    /// The header.
    static let columns = ["key", "value", "expiresAt", "encoding"]
    /// The start of the file. Excel needs the byte order mark to read UTF-8.
    static let opening = TextDecoder.mark + Array((columns.joined(separator: ",") + "\r\n").utf8)

    /// Appends the row of a record to `output`.
    static func write(_ record: TransferRecord, to output: inout [UInt8]) {
        // Spreadsheets drop zero bytes, and a blank key could make the row look empty.
        let isText =
            record.isText && !record.key.array.isBlank && !record.key.array.contains(0)
            && !record.value.array.contains(0)
            && !hidesFormula(record.key.array) && !hidesFormula(record.value.array)
        let shown = isText ? record : record.inBase64
        for cell in [shown.key.array, shown.value.array] {
            output.append(.quote)
            if needsApostrophe(cell[...]) { output.append(.apostrophe) }
            for byte in cell {
                if byte == .quote { output.append(.quote) }
                output.append(byte)
            }
            output += [.quote, .comma]
        }
        output += "\(record.expiryText ?? ""),\(isText ? "" : "base64")\r\n".utf8
    }

    /// Returns the key and the value of a row that has all ``columns``.
    static func record(of row: Row) throws(InputError) -> TransferRecord {
        var record = TransferRecord(key: bytes(of: row.cells[0]), value: bytes(of: row.cells[1]))
        switch row.cells[3].lossyText {
        case "base64": try record.decodeBase64()
        case "": if row.cells[0].isBlank { throw InputError("the key is empty") }
        case let other: throw InputError("the encoding is \(other.cited): write base64, or nothing")
        }
        return record
    }

    private static func bytes(of cell: [UInt8]) -> Bytes {
        let isGuarded = cell.first == .apostrophe && needsApostrophe(cell.dropFirst())
        return Bytes(isGuarded ? Array(cell.dropFirst()) : cell)
    }

    /// Whether a formula begins within the cell, for a spreadsheet that splits at semicolons or
    /// tabs. The quotes then protect nothing, and an apostrophe could not be told from the data.
    private static func hidesFormula(_ cell: [UInt8]) -> Bool {
        var isAtStart = false
        for byte in cell where byte != .space && byte != .quote {
            if isAtStart, "=+-@".utf8.contains(byte) { return true }
            isAtStart = byte == UInt8(ascii: ";") || byte.isBlank
        }
        return false
    }

    private static func needsApostrophe(_ cell: ArraySlice<UInt8>) -> Bool {
        cell.first.map { $0.isBlank || "=+-@'".utf8.contains($0) } ?? false
    }
}
