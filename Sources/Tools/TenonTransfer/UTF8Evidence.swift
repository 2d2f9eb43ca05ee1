internal import TenonText

/// Notices that a file is UTF-8, although the user has named another encoding.
///
/// Most encodings accept the bytes of UTF-8, and garble them. The reverse is rare: text in another
/// encoding is valid UTF-8 for a few characters at most.
struct UTF8Evidence {
    /// The number of different characters beyond ASCII that rule chance out.
    private static let charactersMin = 8

    private let encoding: String
    private var counter = LineCounter()
    private var isValid = true
    /// The line of the first byte beyond ASCII.
    private var firstLine: Int?
    /// The first bytes of a character.
    private var pending: [UInt8] = []
    private var characters: Set<[UInt8]> = []

    /// Returns nil for the encodings of Unicode.
    init?(against encoding: String) {
        guard !["UTF", "UCS"].contains(encoding.prefix(3).uppercased()) else { return nil }
        self.encoding = encoding
    }

    /// Reads the next piece of the file. Throws an error if the file is certainly UTF-8.
    mutating func read(_ piece: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
    {
        for byte in piece {
            guard isValid else { return }
            let line = counter.count(byte)
            guard byte >= 0x80 || !pending.isEmpty else { continue }
            firstLine = firstLine ?? line
            pending.append(byte)
            guard pending.count >= (~pending[0]).leadingZeroBitCount else { continue }
            isValid = pending.isUTF8
            characters.insert(exchange(&pending, with: []))
            if isValid, characters.count >= Self.charactersMin {
                throw InputError(
                    line: firstLine ?? line,
                    "the file is UTF-8, and \(encoding.cited) would garble it: omit --encoding")
            }
        }
        guard isLast, isValid, pending.isEmpty, let firstLine else { return }
        findings.warn(
            .encoding, line: firstLine,
            "the file is read as \(encoding.cited), but is also valid UTF-8; if this line is "
                + "garbled, omit --encoding")
    }
}
