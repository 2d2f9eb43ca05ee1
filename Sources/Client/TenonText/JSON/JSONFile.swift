import FoundationEssentials

/// Reads JSON files, as editors and shells save them. An error names the line and the cause.
///
/// `JSONDecoder` cannot do this job. On Linux, its errors of syntax have neither a line nor a
/// cause. It also refuses comments after `#`, and silently takes the first of two equal names.
package enum JSONFile {
    /// The most values in a file that a person writes.
    private static let writtenValuesMax = 100_000

    /// Parses a file that a program has written. A reader could take a comment in a signed file as
    /// proved, so comments are errors.
    package static func parse(_ file: [UInt8], valuesMax: Int = .max) throws(JSONError) -> JSON {
        try parse(text: try text(of: file), valuesMax: valuesMax, isWritten: false)
    }

    /// Parses a file that a person has written. It may have comments after `//` or `#` and within
    /// `/* */`, and a comma after a last item.
    package static func parse(written file: [UInt8]) throws(JSONError) -> JSONField {
        let text = withoutComments(try text(of: file))
        return JSONField(try parse(text: text, valuesMax: writtenValuesMax, isWritten: true))
    }

    /// Whether the file is a text that begins with a brace.
    package static func beginsWithObject(_ file: [UInt8]) -> Bool {
        (try? text(of: file))?.first { !$0.isWhitespace } == "{"
    }

    private static func parse(text: String, valuesMax: Int, isWritten: Bool) throws(JSONError)
        -> JSON
    {
        guard !text.allSatisfy(\.isWhitespace) else { throw JSONError("the file is empty") }
        let bytes = Array(text.utf8)
        return try JSONParser.parse(bytes[...], valuesMax: valuesMax, keepsRepeats: isWritten) {
            place(after: String(decoding: bytes[..<$0], as: UTF8.self))
                + advice(for: bytes[$0...], isWritten: isWritten)
        }
    }

    /// Explains the habits of other formats, at the place of an error.
    private static func advice(for rest: ArraySlice<UInt8>, isWritten: Bool) -> String {
        let start = String(decoding: rest.prefix(4), as: UTF8.self).unicodeScalars.first
        return switch start {
        case "\0": ": save the file as UTF-8"
        case "/" where isWritten && rest.starts(with: "/*".utf8): ": end the comment with */"
        case "/", "#": ": remove the comment"
        case "'", "\u{2018}", "\u{2019}", "\u{201C}", "\u{201D}": ": use straight double quotes"
        case let other? where !other.isASCII:
            ": remove or replace the character \(other.escaped(asASCII: true))"
        default: ""
        }
    }

    /// Returns the line and the column at the end of `text`.
    private static func place(after text: some StringProtocol) -> String {
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: isLineEnd)
        return "line \(lines.count), column \((lines.last?.count ?? 0) + 1)"
    }

    /// Decodes UTF-8, or UTF-16 with a byte order mark, which PowerShell writes.
    private static func text(of file: [UInt8]) throws(JSONError) -> String {
        let isWide = file.starts(with: [0xFF, 0xFE]) || file.starts(with: [0xFE, 0xFF])
        guard let text = String(bytes: file, encoding: isWide ? .utf16 : .utf8) else {
            let valid = String(decoding: file, as: UTF8.self).prefix { $0 != "\u{FFFD}" }
            throw JSONError(
                "the file is neither UTF-8 nor UTF-16, at \(place(after: valid)): save it as UTF-8")
        }
        return text
    }

    /// Replaces comments and last commas by spaces, so that all else keeps its line and column.
    private static func withoutComments(_ text: String) -> String {
        // In both patterns, the first alternative skips a string.
        let comments = #/"(?:[^"\\]|\\.)*+"|((?://|\#)[^\r\n]*|/\*[\s\S]*?\*/)/#
        let lastCommas = #/"(?:[^"\\]|\\.)*+"|[\[{]\s*,|(,)(?=\s*[\]}])/#
        return [comments, lastCommas].reduce(text) { text, pattern in
            text.replacing(pattern.matchingSemantics(.unicodeScalar)) { match in
                match.1.map { String($0.map { isLineEnd($0) ? $0 : " " }) } ?? String(match.0)
            }
        }
    }

    private static func isLineEnd(_ character: Character) -> Bool {
        character == "\n" || character == "\r" || character == "\r\n"
    }
}
