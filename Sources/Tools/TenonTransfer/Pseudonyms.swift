package import TenonCore
internal import TenonText

/// Replaces chosen fields of JSON values by pseudonyms.
///
/// A field is a path of names, such as `owner.iban`. A path passes through arrays. Equal texts and
/// numbers get equal pseudonyms in every field, so that records can still be joined.
package struct Pseudonyms {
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
    ///   contain the fields in a form that this type does not see.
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
        case _ where chosen.isEmpty: return json
        case .string(let text): return .string(try pseudonym(Bytes(text)))
        default: return .string(try pseudonym(Bytes(json.bytes)))
        }
    }
}
