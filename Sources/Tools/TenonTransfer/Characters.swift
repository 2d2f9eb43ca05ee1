/// The characters that give files their structure.
extension UInt8 {
    static var tab: UInt8 { 0x09 }
    static var lineFeed: UInt8 { 0x0A }
    static var carriageReturn: UInt8 { 0x0D }
    static var space: UInt8 { 0x20 }
    static var quote: UInt8 { 0x22 }
    static var apostrophe: UInt8 { 0x27 }
    static var comma: UInt8 { 0x2C }
    static var dot: UInt8 { 0x2E }
    static var backslash: UInt8 { 0x5C }
    /// The slash between the parts of a key.
    static var keySeparator: UInt8 { 0x2F }

    var isLineEnd: Bool { self == .lineFeed || self == .carriageReturn }
    var isBlank: Bool { self == .space || self == .tab || isLineEnd }
    var isDigit: Bool { self >= 0x30 && self <= 0x39 }
    var lowercased: UInt8 { self >= 0x41 && self <= 0x5A ? self + 0x20 : self }
}

extension BidirectionalCollection<UInt8> {
    /// The bytes as text, with replacements for invalid UTF-8.
    var lossyText: String { String(decoding: self, as: UTF8.self) }
    var isUTF8: Bool { allSatisfy { $0 < 0x80 } || String(validating: self, as: UTF8.self) != nil }
    var isBlank: Bool { allSatisfy { $0.isBlank } }
    var isInQuotes: Bool { count >= 2 && first == .quote && last == .quote }

    /// Whether the bytes look like an amount or a date.
    var isNumeric: Bool {
        contains { $0.isDigit } && allSatisfy { $0.isDigit || $0.isBlank || (0x2B...0x2F) ~= $0 }
    }

    /// Whether the bytes equal `word`, apart from the case of ASCII letters.
    func equals(lowercase word: [UInt8]) -> Bool {
        count == word.count && elementsEqual(word) { $0.lowercased == $1 }
    }

    /// The bytes without white space at both ends.
    var trimmed: SubSequence {
        var rest = drop { $0.isBlank }
        while rest.last?.isBlank == true { rest.removeLast() }
        return rest
    }
}

extension String {
    /// The start of a user's text for a message: in quotes, and with control characters escaped.
    var cited: String {
        String(String.UnicodeScalarView(unicodeScalars.prefix(40))).debugDescription
    }
}

/// Counts lines that end with LF, CR LF or CR.
struct LineCounter {
    /// The line of the next character.
    private(set) var line = 1
    private var previous: UInt8 = 0

    /// Counts a byte, and returns its line. The LF of a CR LF belongs to the next line.
    mutating func count(_ byte: UInt8) -> Int {
        defer {
            if byte == .carriageReturn || byte == .lineFeed && previous != .carriageReturn {
                line += 1
            }
            previous = byte
        }
        return line
    }
}
