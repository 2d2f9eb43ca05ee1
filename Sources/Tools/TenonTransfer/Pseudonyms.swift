package import TenonCore
internal import TenonText

/// Replaces chosen fields of JSON values by pseudonyms.
///
/// A field is a path of names, such as `owner.iban`. A path passes through arrays. Equal texts and
/// numbers get equal pseudonyms in every field, so that records can still be joined.
package struct Pseudonyms {
    /// A text or a number stands where a path expects an object, so it may contain the field.
    package struct OtherShape: Error, Equatable {
        package let path: String
    }

    /// The most zeros that the plain form of a number adds to its digits.
    private static let zerosMax = 400

    /// The fields that no value so far has had.
    package private(set) var unseen: Set<String>
    private let fields: Set<String>
    private let pseudonym: (Bytes) throws -> String

    /// - Parameter pseudonym: a keyed digest.
    package init(for fields: [String], by pseudonym: @escaping (Bytes) throws -> String) {
        self.fields = Set(fields)
        self.pseudonym = pseudonym
        unseen = Set(fields)
    }

    /// Returns the key with a pseudonym for everything behind its first `count` bytes.
    package func replacing(key: Bytes, behind count: Int) throws -> Bytes {
        Bytes(try key[0..<count].array + Array(pseudonym(key[count..<key.count]).utf8))
    }

    /// Returns the value with pseudonyms in the chosen fields.
    ///
    /// - Throws: ``JSONError`` unless the value is a JSON object or array. Any other value could
    ///   contain the fields in a form that this type does not see. ``OtherShape`` for the same
    ///   reason inside of the value.
    package mutating func replacingFields(of value: Bytes) throws -> Bytes {
        guard !fields.isEmpty else { return value }
        let json = try JSONParser.parse(value.array[...])
        switch json {
        case .object, .array: return Bytes(try replacing(json, at: nil).bytes)
        default: throw JSONError("it is no object")
        }
    }

    /// The parser bounds the depth of the recursion.
    private mutating func replacing(_ json: JSON, at path: String?) throws -> JSON {
        let chosen = fields.filter { path == $0 || path?.hasPrefix($0 + ".") == true }
        if !chosen.isEmpty, let path {
            unseen = unseen.filter { !chosen.contains($0) && !$0.hasPrefix(path + ".") }
        }
        switch json {
        case .null: return json
        case .array(let items): return .array(try items.map { try replacing($0, at: path) })
        case .object(let members) where chosen.isEmpty:
            let stem = path.map { $0 + "." } ?? ""
            return .object(
                try members.map {
                    JSON.Member($0.name, try replacing($0.value, at: stem + $0.name))
                })
        case .bool where chosen.isEmpty, .string("") where chosen.isEmpty: return json
        case _ where chosen.isEmpty:
            guard let path else { throw JSONError("an item of its array is no object") }
            if fields.contains(where: { $0.hasPrefix(path + ".") }) { throw OtherShape(path: path) }
            return json
        case .string(let text): return .string(try pseudonym(Bytes(text)))
        default: return .string(try pseudonym(Bytes(Self.withPlainNumbers(json).bytes)))
        }
    }

    private static func withPlainNumbers(_ json: JSON) -> JSON {
        switch json {
        case .number(let text): .number(plain(number: text))
        case .array(let items): .array(items.map(withPlainNumbers))
        case .object(let members):
            .object(members.map { JSON.Member($0.name, withPlainNumbers($0.value)) })
        default: json
        }
    }

    /// Returns a number without an exponent and needless zeros, so `4.0` and `0.4e1` become `4`.
    private static func plain(number text: String) -> String {
        let parts = text.drop { $0 == "-" }.split { $0 == "e" || $0 == "E" }
        guard let exponent = parts.count > 1 ? Int32(parts[1]) : 0 else { return text }
        var digits = Array(parts[0].filter { $0 != "." }.drop { $0 == "0" })
        let point = digits.count - parts[0].drop { $0 != "." }.dropFirst().count + Int(exponent)
        while digits.last == "0" { digits.removeLast() }
        guard !digits.isEmpty else { return "0" }
        guard max(-point, point - digits.count) <= zerosMax else { return text }
        digits += repeatElement("0", count: max(0, point - digits.count))
        digits.insert(contentsOf: repeatElement("0", count: max(0, 1 - point)), at: 0)
        if max(1, point) < digits.count { digits.insert(".", at: max(1, point)) }
        return (text.hasPrefix("-") ? "-" : "") + String(digits)
    }
}
