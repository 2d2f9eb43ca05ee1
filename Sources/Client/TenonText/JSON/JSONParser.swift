/// The reason why a text is not valid JSON, or why a value cannot be written as JSON.
package struct JSONError: Error, Hashable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// A strict parser for one JSON value (RFC 8259). An object must not contain a name twice. The
/// depth and the width are limited by ``depthMax`` and ``membersMax``.
package struct JSONParser {
    /// The largest depth of nested arrays and objects. The limit bounds the recursion of the
    /// parser.
    package static let depthMax = 64
    /// The largest number of members in an object, as of columns in a spreadsheet.
    package static let membersMax = 16_384
    /// So many names are compared one by one. A set finds the duplicates among later names.
    private static let comparedNamesMax = 32

    private let bytes: ArraySlice<UInt8>
    private var offset: Int
    /// The number of values that may still follow.
    private var valuesLeft: Int

    private init(_ bytes: ArraySlice<UInt8>, valuesMax: Int) {
        valuesLeft = valuesMax
        self.bytes = bytes
        offset = bytes.startIndex
    }

    /// Parses a text that contains one value, and otherwise only white space.
    ///
    /// - Parameter valuesMax: the largest number of values, including nested ones. A value of two
    ///   bytes takes about 30 bytes of memory.
    package static func parse(_ bytes: ArraySlice<UInt8>, valuesMax: Int = .max) throws(JSONError)
        -> JSON
    {
        try parse(bytes, valuesMax: valuesMax, keepsRepeats: false) {
            "byte \($0 - bytes.startIndex + 1)"
        }
    }

    /// - Parameters:
    ///   - keepsRepeats: whether an object may contain a name twice, which the caller then judges.
    ///   - place: describes the index of an error.
    static func parse(
        _ bytes: ArraySlice<UInt8>, valuesMax: Int, keepsRepeats: Bool, place: (Int) -> String
    ) throws(JSONError) -> JSON {
        var parser = JSONParser(bytes, valuesMax: valuesMax)
        do throws(JSONError) {
            let value = try parser.value(depth: 0, keepsRepeats)
            parser.skipSpace()
            guard parser.offset == bytes.endIndex else { throw JSONError("more than one value") }
            return value
        } catch {
            throw JSONError("\(error), at \(place(parser.offset))")
        }
    }

    private mutating func value(depth: Int, _ keepsRepeats: Bool) throws(JSONError) -> JSON {
        guard depth <= JSONParser.depthMax else { throw JSONError("nested too deep") }
        guard valuesLeft > 0 else { throw JSONError("too many values") }
        valuesLeft -= 1
        skipSpace()
        switch peek {
        case UInt8(ascii: "{"): return try object(depth, keepsRepeats)
        case UInt8(ascii: "["): return try array(depth, keepsRepeats)
        case UInt8(ascii: "\""): return .string(try string())
        case UInt8(ascii: "t"): return try word("true", .bool(true))
        case UInt8(ascii: "f"): return try word("false", .bool(false))
        case UInt8(ascii: "n"): return try word("null", .null)
        case nil: throw JSONError("the text ends too early")
        case let byte? where byte == UInt8(ascii: "-") || JSONParser.isDigit(byte):
            return try number()
        default: throw JSONError("no JSON value")
        }
    }

    private mutating func object(_ depth: Int, _ keepsRepeats: Bool) throws(JSONError) -> JSON {
        offset += 1
        var members: [JSON.Member] = []
        var laterNames: Set<[UInt8]> = []
        skipSpace()
        if take("}") { return .object(members) }
        repeat {
            skipSpace()
            guard peek == UInt8(ascii: "\"") else { throw JSONError("a member's name is missing") }
            let name = try string()
            // Names are compared as bytes. For Swift, two encodings of an accented letter are
            // equal, but for JSON they differ.
            let compared = JSONParser.comparedNamesMax
            let isNew =
                !members.prefix(compared).contains { $0.name.utf8.elementsEqual(name.utf8) }
                && (members.count < compared || laterNames.insert(Array(name.utf8)).inserted)
            guard isNew || keepsRepeats else { throw JSONError("\"\(name)\" stands there twice") }
            guard members.count < JSONParser.membersMax else {
                throw JSONError("an object of over \(JSONParser.membersMax) members")
            }
            skipSpace()
            guard take(":") else { throw JSONError("a colon is missing") }
            members.append(JSON.Member(name, try value(depth: depth + 1, keepsRepeats)))
            skipSpace()
        } while take(",")
        guard take("}") else { throw JSONError("a comma or a closing brace is missing") }
        return .object(members)
    }

    private mutating func array(_ depth: Int, _ keepsRepeats: Bool) throws(JSONError) -> JSON {
        offset += 1
        var items: [JSON] = []
        skipSpace()
        if take("]") { return .array(items) }
        repeat {
            items.append(try value(depth: depth + 1, keepsRepeats))
            skipSpace()
        } while take(",")
        guard take("]") else { throw JSONError("a comma or a closing bracket is missing") }
        return .array(items)
    }

    private mutating func word(_ word: StaticString, _ value: JSON) throws(JSONError) -> JSON {
        let end = offset + word.utf8CodeUnitCount
        guard end <= bytes.endIndex, bytes[offset..<end].elementsEqual("\(word)".utf8) else {
            throw JSONError("no JSON value")
        }
        offset = end
        return value
    }

    private mutating func number() throws(JSONError) -> JSON {
        let start = offset
        _ = take("-")
        if !take("0") { try digits() }
        if take(".") { try digits() }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            try digits()
        }
        return .number(String(decoding: bytes[start..<offset], as: UTF8.self))
    }

    private mutating func digits() throws(JSONError) {
        let start = offset
        while let byte = peek, JSONParser.isDigit(byte) { offset += 1 }
        guard offset > start else { throw JSONError("a digit is missing") }
    }

    private mutating func string() throws(JSONError) -> String {
        offset += 1
        let start = offset
        offset = ByteSearch.jsonEscapes.index(in: bytes, from: start)
        if peek == UInt8(ascii: "\"") {
            // The usual case: a string without escapes needs no copy.
            defer { offset += 1 }
            return try text(bytes[start..<offset])
        }
        var unescaped = Array(bytes[start..<offset])
        while let byte = peek {
            offset += 1
            switch byte {
            case UInt8(ascii: "\""): return try text(unescaped[...])
            case UInt8(ascii: "\\"): try escape(into: &unescaped)
            case 0..<0x20: throw JSONError("a control character in a string")
            default: unescaped.append(byte)
            }
        }
        throw JSONError("a string does not end")
    }

    private func text(_ utf8: ArraySlice<UInt8>) throws(JSONError) -> String {
        guard let text = String(validating: utf8, as: UTF8.self) else {
            throw JSONError("a string is not UTF-8 (use key64 and value64 for other bytes)")
        }
        return text
    }

    private mutating func escape(into output: inout [UInt8]) throws(JSONError) {
        guard let byte = peek else { throw JSONError("a string does not end") }
        offset += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): output.append(byte)
        case UInt8(ascii: "b"): output.append(0x08)
        case UInt8(ascii: "f"): output.append(0x0C)
        case UInt8(ascii: "n"): output.append(0x0A)
        case UInt8(ascii: "r"): output.append(0x0D)
        case UInt8(ascii: "t"): output.append(0x09)
        case UInt8(ascii: "u"): output += String(try scalar()).utf8
        default: throw JSONError("an unknown escape")
        }
    }

    /// Reads the digits of `\uXXXX` or of a surrogate pair, and returns the character.
    private mutating func scalar() throws(JSONError) -> Character {
        let first = try fourDigits()
        var code = UInt32(first)
        if (0xD800..<0xDC00).contains(first) {
            guard take("\\"), take("u") else { throw JSONError("half a surrogate pair") }
            let second = try fourDigits()
            guard (0xDC00..<0xE000).contains(second) else {
                throw JSONError("half a surrogate pair")
            }
            code = 0x10000 + (UInt32(first) - 0xD800) << 10 + (UInt32(second) - 0xDC00)
        }
        guard let scalar = Unicode.Scalar(code) else { throw JSONError("half a surrogate pair") }
        return Character(scalar)
    }

    private mutating func fourDigits() throws(JSONError) -> UInt16 {
        guard bytes.endIndex - offset >= 4,
            bytes[offset..<offset + 4].allSatisfy({ Character(Unicode.Scalar($0)).isHexDigit }),
            let code = UInt16(
                String(decoding: bytes[offset..<offset + 4], as: UTF8.self), radix: 16)
        else { throw JSONError("four hexadecimal digits are missing") }
        offset += 4
        return code
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }

    private var peek: UInt8? { offset < bytes.endIndex ? bytes[offset] : nil }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard peek == UInt8(ascii: character) else { return false }
        offset += 1
        return true
    }

    private mutating func skipSpace() {
        while let byte = peek, byte == 0x20 || (0x09...0x0D).contains(byte), byte != 0x0B,
            byte != 0x0C
        {
            offset += 1
        }
    }
}
