internal import TenonCore

/// Warns of keys that the user has probably not meant.
struct KeyReview {
    /// The number of first keys that are remembered, to warn early of a column that is not unique.
    private static let keysMax = 4_096
    /// The longest key that is remembered, in bytes.
    private static let keyBytesMax = 256
    private static let invisible: [Unicode.Scalar] = ["\0", "\t", "\u{A0}", "\u{200B}", "\u{FEFF}"]

    private var lines: [Bytes: Int] = [:]

    /// Examines the key of the next record.
    mutating func review(_ key: Bytes, line: Int, _ findings: inout Findings) {
        let text = key.array.lossyText
        if let earlier = lines[key] {
            findings.warn(
                .repeatedKey, line: line,
                "the key \(text.cited) is also in line \(earlier), and the later record wins; "
                    + "to keep both, choose another --key, or use --append-line in a table")
        } else if lines.count < Self.keysMax, key.count <= Self.keyBytesMax {
            lines[key] = line
        }
        if Self.isRounded(key.array) {
            findings.warn(
                .roundedKey, line: line,
                "the key \(text.cited) looks like a long number that a spreadsheet has rounded; "
                    + "export the column as text, or choose another --key")
        }
        if let scalar = text.unicodeScalars.first(where: Self.invisible.contains) {
            findings.warn(
                .invisible, line: line,
                "the key is stored with the invisible character \(scalar.escaped(asASCII: true)); "
                    + "remove it, or check the --encoding")
        }
    }

    /// Whether the key has the form `6.22202E+18`, with any decimal mark.
    private static func isRounded(_ key: [UInt8]) -> Bool {
        guard let plus = key.lastIndex(of: UInt8(ascii: "+")), plus >= 2,
            key[plus - 1].lowercased == UInt8(ascii: "e")
        else { return false }
        let exponent = key[(plus + 1)...].prefix { $0 != UInt8(ascii: "/") }.trimmed
        return key[..<(plus - 1)].isNumeric && exponent.count >= 2 && exponent.allSatisfy(\.isDigit)
    }
}
