internal import TenonText

/// Notices that a file is UTF-8, although the user has named another encoding.
///
/// Most encodings accept the bytes of UTF-8, and garble them. The reverse is rare: text in another
/// encoding is valid UTF-8 for a few characters at most.
struct UTF8Evidence {
    /// The number of different characters beyond ASCII that rule chance out.
    private static let charactersMin = 8

    private let encoding: String
    /// Whether the user has confirmed the encoding for a file that can be UTF-8.
    private let isConfirmed: Bool
    private var counter = LineCounter()
    private var isValid = true
    /// The line of the first byte beyond ASCII.
    private var firstLine: Int?
    /// The first bytes of a character.
    private var pending: [UInt8] = []
    private var characters: Set<[UInt8]> = []

    /// Returns nil for the encodings of Unicode.
    init?(against encoding: String, isConfirmed: Bool) {
        guard !["UTF", "UCS"].contains(encoding.prefix(3).uppercased()) else { return nil }
        self.encoding = encoding
        self.isConfirmed = isConfirmed
    }

    /// Reads the next piece of the file. Throws an error if the file is certainly UTF-8.
    ///
    /// The first record beyond ASCII must not pass, so the sample or else that line decides.
    mutating func read(
        _ piece: [UInt8], isSample: Bool, isLast: Bool, into findings: inout Findings
    )
        throws(InputError)
    {
        for byte in piece {
            guard isValid else { return }
            let line = counter.count(byte)
            if byte.isLineEnd, !isSample, pending.isEmpty { doubt(&findings) }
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
        if isSample || isLast { doubt(&findings) }
    }

    private func doubt(_ findings: inout Findings) {
        guard isValid, !isConfirmed, !characters.isEmpty, let firstLine else { return }
        findings.doubt(
            .encoding, line: firstLine,
            "the line is also valid UTF-8, which \(encoding.cited) would garble; omit --encoding, "
                + "or confirm with --accept encoding")
    }
}
