/// Reads JSON files, as editors and shells save them. An error names the line and the cause.
///
/// A file may be in UTF-8, UTF-16 or UTF-32, with or without a byte order mark.
package enum JSONFile {
    /// The most values in a file that a person writes.
    private static let writtenValuesMax = 100_000

    /// Parses a file that a program has written. A reader could take a comment in a signed file as
    /// proved, so comments are errors.
    package static func parse(_ file: [UInt8], valuesMax: Int = .max) throws(JSONError) -> JSON {
        try parse(text: try utf8(of: file), valuesMax: valuesMax, keepsRepeats: false)
    }

    /// Parses a file that a person has written. It may have comments after `//` or `#` and within
    /// `/* */`, and a comma after a last item.
    package static func parse(written file: [UInt8]) throws(JSONError) -> JSONField {
        let text = try withoutComments(try utf8(of: file))
        return JSONField(try parse(text: text, valuesMax: writtenValuesMax, keepsRepeats: true))
    }

    /// Whether the file begins with a brace, in any of the encodings.
    package static func beginsWithObject(_ file: [UInt8]) -> Bool {
        (try? utf8(of: file))?.first { !isSpace($0) } == UInt8(ascii: "{")
    }

    private static func parse(text: [UInt8], valuesMax: Int, keepsRepeats: Bool) throws(JSONError)
        -> JSON
    {
        guard !text.allSatisfy(isSpace) else { throw JSONError("the file is empty") }
        return try JSONParser.parse(text[...], valuesMax: valuesMax, keepsRepeats: keepsRepeats) {
            place(of: $0, in: text) + advice(for: text[$0...])
        }
    }

    /// Explains the habits of other formats, at the place of an error.
    private static func advice(for rest: ArraySlice<UInt8>) -> String {
        let start = String(decoding: rest.prefix(4), as: UTF8.self).unicodeScalars.first
        return switch start {
        case "/", "#": ": remove the comment"
        case "'", "\u{2018}", "\u{2019}", "\u{201C}", "\u{201D}": ": use straight double quotes"
        case let other? where !other.isASCII:
            ": remove or replace the character \(other.escaped(asASCII: true))"
        default: ""
        }
    }

    private static func place(of offset: Int, in text: [UInt8]) -> String {
        var (line, column, previous) = (1, 1, UInt8(0))
        for byte in text[..<offset] {
            if isLineEnd(byte) {
                if byte == 0x0D || previous != 0x0D { line += 1 }
                column = 1
            } else if !UTF8.isContinuation(byte) {
                column += 1
            }
            previous = byte
        }
        return "line \(line), column \(column)"
    }

    // MARK: Encodings

    /// JSON begins with ASCII, so its zero bytes show the encoding. Source: RFC 4627, section 3.
    private static func utf8(of file: [UInt8]) throws(JSONError) -> [UInt8] {
        var text: [UInt8] = []
        let zeros = file.prefix(4).map { $0 == 0 }
        let isLittleEndian = file.starts(with: [0xFF, 0xFE]) || zeros.starts(with: [false, true])
        let isBigEndian = file.starts(with: [0xFE, 0xFF]) || zeros.first == true
        let isWide = zeros.starts(with: [true, true]) || zeros.dropFirst(2) == [true, true]
        let isValid =
            if !isLittleEndian, !isBigEndian {
                convert(file, UTF8.self, isBigEndian: false, to: &text)
            } else if isWide {
                convert(file, UTF32.self, isBigEndian: isBigEndian, to: &text)
            } else {
                convert(file, UTF16.self, isBigEndian: isBigEndian, to: &text)
            }
        text.trimPrefix("\u{FEFF}".utf8)
        guard isValid else {
            throw JSONError(
                "the file is neither UTF-8 nor UTF-16, at \(place(of: text.count, in: text)): "
                    + "save it as UTF-8")
        }
        return text
    }

    /// Appends the text up to the first invalid character, and returns whether there is none.
    private static func convert<Encoding: Unicode.Encoding>(
        _ file: [UInt8], _ encoding: Encoding.Type, isBigEndian: Bool, to text: inout [UInt8]
    ) -> Bool {
        let size = MemoryLayout<Encoding.CodeUnit>.size
        if size == 1, String(validating: file, as: UTF8.self) != nil {
            text = file
            return true
        }
        let units = stride(from: 0, through: file.count - size, by: size).lazy.map { start in
            let unit = file[start..<start + size].reduce(Encoding.CodeUnit.zero) {
                $0 << 8 | Encoding.CodeUnit($1)
            }
            return isBigEndian ? unit : unit.byteSwapped
        }
        let hasError = transcode(
            units.makeIterator(), from: encoding, to: UTF8.self, stoppingOnError: true
        ) { text.append($0) }
        return !hasError && file.count.isMultiple(of: size)
    }

    // MARK: Comments

    /// Replaces comments and last commas by spaces, so that all else keeps its line.
    private static func withoutComments(_ given: [UInt8]) throws(JSONError) -> [UInt8] {
        var (text, offset) = (given, 0)
        /// The places of the last two bytes that are neither space nor comment.
        var (last, beforeLast): (Int?, Int?) = (nil, nil)
        while offset < text.count {
            if let end = try endOfComment(at: offset, in: given) {
                for place in offset..<end where !isLineEnd(text[place]) { text[place] = 0x20 }
                offset = end
                continue
            }
            let byte = text[offset]
            if "]}".utf8.contains(byte), let last, text[last] == UInt8(ascii: ","),
                let beforeLast, !"[{,".utf8.contains(text[beforeLast])
            {
                text[last] = 0x20
            }
            if !isSpace(byte) { (last, beforeLast) = (offset, last) }
            offset = byte == UInt8(ascii: "\"") ? endOfString(at: offset, in: given) : offset + 1
        }
        return text
    }

    private static func endOfComment(at offset: Int, in text: [UInt8]) throws(JSONError) -> Int? {
        guard text[offset] == UInt8(ascii: "/") || text[offset] == UInt8(ascii: "#") else {
            return nil
        }
        let rest = text[offset...]
        if rest.starts(with: "//".utf8) || rest.starts(with: "#".utf8) {
            return rest.firstIndex(where: isLineEnd) ?? text.count
        }
        guard rest.starts(with: "/*".utf8) else { return nil }
        let end = rest.indices.dropFirst(2).first { text[$0...].starts(with: "*/".utf8) }
        guard let end else {
            throw JSONError("a comment does not end, at \(place(of: offset, in: text))")
        }
        return end + 2
    }

    private static func endOfString(at start: Int, in text: [UInt8]) -> Int {
        var offset = start + 1
        while offset < text.count, text[offset] != UInt8(ascii: "\"") {
            offset += text[offset] == UInt8(ascii: "\\") ? 2 : 1
        }
        return offset + 1
    }

    private static func isLineEnd(_ byte: UInt8) -> Bool { byte == 0x0A || byte == 0x0D }
    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x09 || isLineEnd(byte)
    }
}
