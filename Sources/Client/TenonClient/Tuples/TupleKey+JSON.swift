import FoundationEssentials
internal import TenonCore
package import TenonText

/// The form of a tuple for people, and in the test vectors: a JSON array.
///
///     ["entry", 17, true, null, ["nested"], {"bytes": "AP8="}, {"double": "1.5"},
///      {"uuid": "123e4567e89b12d3a456426614174000"}, {"stamp": "117 4"}]
extension TupleKey: CustomStringConvertible {
    /// The parts as a JSON array, as `tenon scan --tuples` prints them.
    public var description: String { json.text }

    package var json: JSON { .array(parts.map(\.json)) }

    /// Returns nil unless `json` is an array of parts.
    package init?(json: JSON) {
        guard case .array(let items) = json else { return nil }
        let parts = items.compactMap(Part.init)
        guard parts.count == items.count,
            let key = try? TupleKey(bytes: TupleKey(parts: parts).tenonBytes)
        else { return nil }
        self = key
    }
}

extension TupleKey.Part {
    fileprivate var json: JSON {
        switch self {
        case .null: .null
        case .bytes(let bytes): ["bytes": .string(Base64.encode(bytes))]
        case .text(let text): .string(text)
        case .tuple(let key): key.json
        case .integer(let number): .integer(number)
        case .double(let number): ["double": .string("\(number)")]
        case .bool(let isTrue): .bool(isTrue)
        case .uuid(let bits):
            [
                "uuid": .string(
                    hexadecimal(UInt64(bits >> 64), digits: 16)
                        + hexadecimal(UInt64(truncatingIfNeeded: bits), digits: 16))
            ]
        case .stamp(let version, let tieBreaker): ["stamp": .string("\(version) \(tieBreaker)")]
        }
    }

    /// The parser of JSON bounds the depth of this recursion.
    fileprivate init?(json: JSON) {
        let part: Self? =
            switch json {
            case .null: .null
            case .bool(let isTrue): .bool(isTrue)
            case .number(let digits): Int128(digits).map { .integer($0) }
            case .string(let text): .text(text)
            case .array: TupleKey(json: json).map { .tuple($0) }
            case .object(let members): members.count == 1 ? Self(members[0]) : nil
            }
        guard let part else { return nil }
        self = part
    }

    private init?(_ member: JSON.Member) {
        guard case .string(let text) = member.value else { return nil }
        let words = text.split(separator: " ")
        let part: Self? =
            switch member.name {
            case "bytes": Base64.decode(text).map { .bytes($0) }
            case "double": Double(text).map { .double($0) }
            case "uuid": UUID(text: text).map { .uuid($0.bits) }
            case "stamp" where words.count == 2:
                UInt64(words[0]).flatMap { version in
                    UInt32(words[1]).map { .stamp(Version(version), $0) }
                }
            default: nil
            }
        guard let part else { return nil }
        self = part
    }
}
