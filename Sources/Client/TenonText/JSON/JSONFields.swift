/// The fields of a JSON object, for a value whose JSON differs from its stored properties.
///
///     let fields: JSONFields = ["name": node.name, "leader": leader?.name, "voters": voters]
///
/// A nil becomes `null`. A synthesised `Encodable` would leave the field out.
package struct JSONFields: Encodable, ExpressibleByDictionaryLiteral {
    private struct Name: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    private var values: [String: (any Encodable)?]

    package init(dictionaryLiteral fields: (String, (any Encodable)?)...) {
        values = Dictionary(uniqueKeysWithValues: fields)
    }

    /// Creates an object with one field.
    package init(_ member: JSON.Member) { values = [member.name: member.value] }

    /// Returns the fields of both objects. If both have a name, the value of `other` counts.
    package func adding(_ other: JSONFields) -> JSONFields {
        var sum = self
        sum.values.merge(other.values) { $1 }
        return sum
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Name.self)
        for (name, value) in values {
            if let value {
                try container.encode(value, forKey: Name(stringValue: name))
            } else {
                try container.encodeNil(forKey: Name(stringValue: name))
            }
        }
    }
}

/// A value that is encoded as its ``fields``.
package protocol EncodableAsFields: Encodable {
    /// The value for scripts.
    var fields: JSONFields { get }
}

extension EncodableAsFields {
    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

/// Lets an `Encodable` contain a part of a node's answer, such as a quota.
extension JSON: Encodable {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .bool(let value): try container.encode(value)
        case .number(let digits):
            // A Double would round a 64-bit integer.
            if let integer = Int128(digits) { return try container.encode(integer) }
            try container.encode(Double(digits))
        case .string(let text): try container.encode(text)
        case .array(let items): try container.encode(items)
        case .object(let members):
            try container.encode(Dictionary(members.map { ($0.name, $0.value) }) { $1 })
        }
    }
}
