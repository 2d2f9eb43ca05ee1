package import TenonCore

/// A JSON value that keeps the digits of numbers and the order of members.
///
/// So the `id` of a request returns unchanged, and a 64-bit number loses no digits. ``JSONParser``
/// reads JSON, and ``text`` writes JSON.
package enum JSON: Hashable, Sendable {
    case null
    case bool(Bool)
    /// A number with the digits of the original text.
    case number(String)
    case string(String)
    case array([JSON])
    case object([Member])

    /// A member of an object.
    package struct Member: Hashable, Sendable {
        package let name: String
        package let value: JSON

        package init(_ name: String, _ value: JSON) {
            self.name = name
            self.value = value
        }
    }

    /// Returns the first member with this name; nil if there is none, or if the value is not an
    /// object.
    package subscript(name: String) -> JSON? {
        guard case .object(let members) = self else { return nil }
        return members.first { $0.name == name }?.value
    }

    /// Returns an integer as a JSON number.
    package static func integer(_ value: some BinaryInteger) -> JSON { .number(String(value)) }

    /// Returns a list of strings.
    package static func strings(_ texts: some Sequence<String>) -> JSON {
        .array(texts.map(JSON.string))
    }

    /// Returns a number with `digits` digits after the decimal point; null if `value` is not
    /// finite. A number of more than 15 digits can have fewer digits after the point.
    package static func decimal(_ value: Double, digits: Int) -> JSON {
        guard value.isFinite else { return .null }
        var scale = 1.0
        for _ in 0..<digits { scale *= 10 }
        let scaled = (value * scale).rounded()
        guard digits > 0, abs(scaled) < 1e15 else {
            return Int64(exactly: value.rounded()).map { .integer($0) } ?? .number("\(value)")
        }
        let whole = Int64(abs(scaled)) / Int64(scale)
        let fraction = String(Int64(abs(scaled)) % Int64(scale))
        let zeros = String(repeating: "0", count: digits - fraction.utf8.count)
        return .number("\(scaled < 0 ? "-" : "")\(whole).\(zeros)\(fraction)")
    }
}

extension JSON: ExpressibleByStringLiteral, ExpressibleByBooleanLiteral,
    ExpressibleByIntegerLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    package init(stringLiteral value: String) { self = .string(value) }
    package init(booleanLiteral value: Bool) { self = .bool(value) }
    package init(integerLiteral value: Int) { self = .integer(value) }
    package init(arrayLiteral elements: JSON...) { self = .array(elements) }
    package init(dictionaryLiteral elements: (String, JSON)...) {
        self = .object(elements.map { Member($0, $1) })
    }
}

extension JSON {
    /// The value as JSON text on one line.
    package var text: String { String(decoding: bytes, as: UTF8.self) }

    /// The value as JSON text on one line, in UTF-8.
    package var bytes: [UInt8] {
        var output: [UInt8] = []
        write(to: &output)
        return output
    }

    /// Appends the value as JSON text in UTF-8.
    package func write(to output: inout [UInt8]) {
        switch self {
        case .null: output += "null".utf8
        case .bool(let value): output += (value ? "true" : "false").utf8
        case .number(let digits): output += digits.utf8
        case .string(let text): JSON.write(text, to: &output)
        case .array(let items):
            output.append(UInt8(ascii: "["))
            for (place, item) in items.enumerated() {
                if place > 0 { output.append(UInt8(ascii: ",")) }
                item.write(to: &output)
            }
            output.append(UInt8(ascii: "]"))
        case .object(let members):
            output.append(UInt8(ascii: "{"))
            for (place, member) in members.enumerated() {
                if place > 0 { output.append(UInt8(ascii: ",")) }
                JSON.write(member.name, to: &output)
                output.append(UInt8(ascii: ":"))
                member.value.write(to: &output)
            }
            output.append(UInt8(ascii: "}"))
        }
    }

    /// Appends a string with its quotes. Quotes, backslashes and characters below U+0020 are
    /// escaped. Source: RFC 8259, section 7.
    private static func write(_ text: String, to output: inout [UInt8]) {
        output.append(UInt8(ascii: "\""))
        var text = text
        text.withUTF8 {
            unsafe ByteSearch.jsonEscapes.copy(
                UnsafeRawBufferPointer($0), to: &output, escape: escape)
        }
        output.append(UInt8(ascii: "\""))
    }

    private static func escape(_ byte: UInt8, to output: inout [UInt8]) {
        output.append(UInt8(ascii: "\\"))
        switch byte {
        case UInt8(ascii: "\n"): output.append(UInt8(ascii: "n"))
        case UInt8(ascii: "\t"): output.append(UInt8(ascii: "t"))
        case UInt8(ascii: "\r"): output.append(UInt8(ascii: "r"))
        case 0..<0x20:
            output += "u00".utf8
            output.append(hexadecimalDigits[Int(byte >> 4)])
            output.append(hexadecimalDigits[Int(byte & 15)])
        default: output.append(byte)
        }
    }

    /// The largest number of bytes that one byte takes in a string, as in `\u0000`.
    package static let escapedBytesMax = 6

    /// Returns the size of `bytes` as the value of a member, without the quotes.
    package static func encodedSize(of bytes: Bytes) -> Int {
        guard let text = bytes.text else { return (bytes.count + 2) / 3 * 4 }
        return text.utf8.reduce(0) { size, byte in
            switch Unicode.Scalar(byte) {
            case "\"", "\\", "\n", "\t", "\r": size + 2
            default: size + (byte < 0x20 ? escapedBytesMax : 1)
            }
        }
    }

    private static let hexadecimalDigits = Array("0123456789abcdef".utf8)
}

extension JSON.Member {
    /// Creates a member with text. If `bytes` are not UTF-8, the member contains base64, and its
    /// name ends with "64".
    package init(_ name: String, bytes: Bytes) {
        if let text = bytes.text {
            self.init(name, .string(text))
        } else {
            self.init(name + "64", .string(Base64.encode(bytes)))
        }
    }
}
