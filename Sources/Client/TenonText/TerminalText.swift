package import TenonCore

/// Makes text safe for a terminal: no character can move the cursor, begin a line, reverse the
/// direction of writing, or stay invisible.
///
/// The escapes are those of JSON, such as `\n` and `\u001b`. So JSON text keeps its meaning.
/// A backslash stays as it is, so a second pass changes nothing.
package enum TerminalText {
    /// Escapes one field, such as a key or a name. A byte that is not UTF-8 becomes `\xff`.
    package static func field(_ bytes: Bytes) -> String {
        escape(bytes.array, keepsLayout: false)
    }

    /// Escapes one field, or a line that must stay one line.
    package static func field(_ text: String) -> String {
        escape(Array(text.utf8), keepsLayout: false)
    }

    /// Escapes finished output, whose tabs and ends of lines stay. So a field that can contain
    /// these has to pass `field(_:)` first.
    package static func lines(_ text: some Sequence<UInt8>) -> String {
        escape(Array(text), keepsLayout: true)
    }

    /// Escapes a message. On a terminal, its further lines are indented, so that no text within the
    /// message looks like a message of its own.
    package static func message(_ text: String, isOnTerminal: Bool) -> String {
        let parts = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false)
        return lines(parts.joined(separator: (isOnTerminal ? "\n    " : "\n").utf8))
    }

    private static func escape(_ bytes: [UInt8], keepsLayout: Bool) -> String {
        var (output, place) = ([UInt8](), 0)
        output.reserveCapacity(bytes.count)
        while place < bytes.count {
            guard let scalar = scalar(in: bytes, at: place) else {
                output += "\\x\(hexadecimal(UInt64(bytes[place]), digits: 2))".utf8
                place += 1
                continue
            }
            let end = place + UTF8.width(scalar)
            let isLayout =
                scalar == "\t" || scalar == "\n" || scalar == "\r" && bytes[end...].first == 0x0A
            if isVisible(scalar) || keepsLayout && isLayout {
                output += bytes[place..<end]
            } else {
                output += escape(of: scalar).utf8
            }
            place = end
        }
        return String(decoding: output, as: UTF8.self)
    }

    /// Returns the character that begins at `place`; nil if the bytes there are not UTF-8.
    private static func scalar(in bytes: [UInt8], at place: Int) -> Unicode.Scalar? {
        if bytes[place] < 0x80 { return Unicode.Scalar(bytes[place]) }
        var (decoder, rest) = (UTF8(), bytes[place...].makeIterator())
        guard case .scalarValue(let scalar) = decoder.decode(&rest) else { return nil }
        return scalar
    }

    private static func isVisible(_ scalar: Unicode.Scalar) -> Bool {
        if scalar.isASCII { return (0x20..<0x7F).contains(scalar.value) }
        return switch scalar.properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: false
        default: true
        }
    }

    private static func escape(of scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "\t": "\\t"
        case "\n": "\\n"
        case "\r": "\\r"
        default: scalar.utf16.map { "\\u" + hexadecimal(UInt64($0), digits: 4) }.joined()
        }
    }
}
