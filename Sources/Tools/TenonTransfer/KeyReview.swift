internal import TenonCore

/// Doubts keys that the user has probably not meant.
struct KeyReview {
    private static let invisible: [Unicode.Scalar] = ["\0", "\t", "\u{A0}", "\u{200B}", "\u{FEFF}"]

    private let accepted: Set<ReadOptions.Acceptance>

    init(_ options: ReadOptions) { accepted = options.accepted }

    /// Examines the key of a record.
    func review(_ key: Bytes, line: Int, _ findings: inout Findings) {
        let text = key.array.lossyText
        if !accepted.contains(.roundedKeys),
            key.array.split(separator: .keySeparator).contains(where: Self.isRounded)
        {
            findings.doubt(
                .roundedKey, line: line,
                "the key \(text.cited) looks like a long number that a spreadsheet has rounded; "
                    + "export the column as text, or confirm with --accept rounded-keys")
        }
        if !accepted.contains(.invisibleCharacters),
            let scalar = text.unicodeScalars.first(where: Self.invisible.contains)
        {
            findings.doubt(
                .invisible, line: line,
                "the key has the invisible character \(scalar.escaped(asASCII: true)); remove it, "
                    + "check the --encoding, or confirm with --accept invisible-characters")
        }
    }

    /// Whether the part of a key has the form `6.22202E+18`, with any decimal mark.
    private static func isRounded(_ part: ArraySlice<UInt8>) -> Bool {
        guard let plus = part.lastIndex(of: UInt8(ascii: "+")), plus >= part.startIndex + 2,
            part[plus - 1].lowercased == UInt8(ascii: "e")
        else { return false }
        let exponent = part[(plus + 1)...].trimmed
        return part[..<(plus - 1)].isNumeric && exponent.count >= 2
            && exponent.allSatisfy(\.isDigit)
    }
}
