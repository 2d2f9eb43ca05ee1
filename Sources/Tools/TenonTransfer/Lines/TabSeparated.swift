package import TenonCore
internal import TenonText

/// The lines of a TSV export: `key<TAB>value<LF>`, with the escapes `\t`, `\n` and `\\`.
///
/// The cells `expiresAt=TIME` and `encoding=base64` follow only if the record needs them.
package enum TabSeparated {
    /// The largest number of tabs in a line.
    static let tabsMax = 3
    private static let expiryLabel = Array("expiresAt=".utf8)
    private static let base64Label = Array("encoding=base64".utf8)

    /// Appends the line of a key to `output`, with the value unless it is nil.
    package static func write(key: Bytes, value: Bytes?, to output: inout [UInt8]) {
        escape(key, to: &output)
        if let value {
            output.append(.tab)
            escape(value, to: &output)
        }
        output.append(.lineFeed)
    }

    /// Appends the line of a record to `output`. Returns whether the line has a third cell.
    static func write(_ record: TransferRecord, to output: inout [UInt8]) -> Bool {
        let isText = record.isText && !hasFormula(record.key) && !hasFormula(record.value)
        let shown = isText ? record : record.inBase64
        write(key: shown.key, value: shown.value, to: &output)
        output.removeLast()
        if let time = record.expiryText { output += [UInt8.tab] + expiryLabel + Array(time.utf8) }
        if !isText { output += [UInt8.tab] + base64Label }
        output.append(.lineFeed)
        return !isText || record.expiresAt != nil
    }

    /// Whether a spreadsheet could find a formula in the cell, also if it splits cells at commas or
    /// semicolons. TSV has no quotes that would protect the cell. A signed number is no formula.
    private static func hasFormula(_ cell: Bytes) -> Bool {
        var isAtStart = true
        var followsSign = false
        for byte in cell.array where byte != .space && byte != .quote {
            switch Unicode.Scalar(byte) {
            case ",", ";", "\r":
                isAtStart = true
                followsSign = false
                continue
            case "0"..."9", ".", "]", "}": break
            case _ where followsSign: return true
            case "=" where isAtStart, "@" where isAtStart: return true
            case "+", "-": followsSign = isAtStart
            default: break
            }
            isAtStart = false
        }
        return false
    }

    private static func escape(_ bytes: Bytes, to output: inout [UInt8]) {
        let search = ByteSearch(for: .backslash, .lineFeed, orBelow: .tab + 1)
        unsafe bytes.withUnsafeBytes {
            unsafe search.copy($0, to: &output) { byte, output in
                switch byte {
                case .tab: output += "\\t".utf8
                case .lineFeed: output += "\\n".utf8
                case .backslash: output += "\\\\".utf8
                default: output.append(byte)
                }
            }
        }
    }

    /// Returns the cells of a line. The last cell includes all tabs beyond ``tabsMax``.
    static func cells(of line: ArraySlice<UInt8>) -> [ArraySlice<UInt8>] {
        line.split(separator: .tab, maxSplits: tabsMax, omittingEmptySubsequences: false)
    }

    /// Returns the record in a line that has no line feed at its end.
    static func record(of line: ArraySlice<UInt8>, keepsLifetime: Bool = true) throws(InputError)
        -> TransferRecord
    {
        let cells = cells(of: line)
        guard cells.count > 1 else {
            throw InputError(
                namingOption: "no tab between key and value (--skip-lines skips a title)")
        }
        guard line.isUTF8 else { throw .notText }
        guard let key = unescape(cells[0]), let value = unescape(cells[1]) else {
            throw InputError(
                namingOption: "a backslash escapes nothing (--dialect plain reads it as text)")
        }
        var record = TransferRecord(key: key, value: value)
        for cell in cells.dropFirst(2) {
            if cell.elementsEqual(base64Label) {
                try record.decodeBase64()
            } else if !cell.starts(with: expiryLabel) {
                throw InputError(
                    namingOption: "a second tab (write \\t, or choose a column with --key)")
            } else if keepsLifetime {
                try record.setExpiry(cell.dropFirst(expiryLabel.count).lossyText)
            }
        }
        return record
    }

    /// Returns the bytes of a cell; nil if a backslash escapes nothing.
    static func unescape(_ bytes: ArraySlice<UInt8>) -> Bytes? {
        guard bytes.contains(.backslash) else { return Bytes(Array(bytes)) }
        var output: [UInt8] = []
        output.reserveCapacity(bytes.count)
        var rest = bytes
        while let byte = rest.popFirst() {
            guard byte == .backslash else {
                output.append(byte)
                continue
            }
            switch rest.popFirst() {
            case UInt8(ascii: "t"): output.append(.tab)
            case UInt8(ascii: "n"): output.append(.lineFeed)
            case UInt8.backslash: output.append(.backslash)
            default: return nil
            }
        }
        return Bytes(output)
    }
}
