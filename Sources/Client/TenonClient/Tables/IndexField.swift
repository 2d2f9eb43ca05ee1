internal import FoundationEssentials
internal import TenonCore
package import TenonText

/// A value in the JSON of a record. Programs in any language can maintain an index of such fields.
///
/// ```swift
/// let fields: [IndexField] = ["state", IndexField("terms", "due", as: .date)]
/// ```
public struct IndexField: Hashable, Sendable, Codable, ExpressibleByStringLiteral {
    /// A type that JSON has no form of its own for.
    public enum ValueType: String, Sendable, Codable, CaseIterable {
        /// Any number.
        case double
        /// A UUID as text.
        case uuid
        /// A text of RFC 3339.
        case date
    }

    /// The names that lead to the value, the outermost first.
    public let path: [String]
    /// Nil for a text, a whole number or a truth value.
    public let type: ValueType?

    /// Describes the value at the end of a path.
    public init(_ path: String..., as type: ValueType? = nil) { self.init(path: path, as: type) }

    /// Describes a text, a whole number or a truth value at the top of the record.
    public init(stringLiteral name: String) { self.init(name) }

    package init(path: [String], as type: ValueType?) {
        self.path = path
        self.type = type
    }

    /// Returns the field's JSON in a record; nil if the record lacks it.
    func value(in record: JSON) -> JSON? { path.reduce(record) { $0?[$1] } }

    /// Returns a value of this field as a part of a key; nil if the value has another type.
    func part(of value: JSON) -> TupleKey.Part? {
        func decoded<Value: KeyPart & Decodable>(_: Value.Type) -> TupleKey.Part? {
            try? Bytes(value.bytes).decoded(as: Value.self).keyPart
        }
        return switch (type, value) {
        case (_, .null): .null
        case (nil, .string(let text)): value.textBytes <= Limits.keyBytesMax ? .text(text) : nil
        case (nil, .bool(let isTrue)): .bool(isTrue)
        case (nil, .number(let digits)): Int128(digits).map { .integer($0) } ?? decoded(Int64.self)
        case (nil, _): nil
        case (.double, _): decoded(Double.self)
        case (.uuid, .string(let text)): UUID(exactly: text)?.keyPart
        case (.uuid, _): nil
        case (.date, .string(let text)): Date.isExact(text) ? decoded(Date.self) : nil
        case (.date, _): decoded(Date.self)
        }
    }
}

extension [IndexField] {
    /// Returns the indexed value of a record; nil if a field has a value of another type.
    func part(in record: JSON) -> TupleKey.Part? {
        let values = map { $0.value(in: record) ?? .null }
        return part(of: count == 1 ? values[0] : .array(values))
    }

    /// Returns an indexed value as a part of a key; nil if it does not fit the fields.
    ///
    /// - Parameter value: for several fields, a list with the values of the first ones.
    package func part(of value: JSON) -> TupleKey.Part? {
        guard count != 1 else { return self[0].part(of: value) }
        guard case .array(let values) = value, values.count <= count,
            values.reduce(0, { $0 + $1.textBytes }) <= Limits.keyBytesMax
        else { return nil }
        let parts = zip(self, values).compactMap { $0.part(of: $1) }
        return parts.count == values.count ? .tuple(TupleKey(parts: parts)) : nil
    }

    /// The fields with their types, for a message.
    package var text: String {
        map { field in
            let type = field.type?.text ?? "text, whole number or truth value"
            return "\"\(field.path.joined(separator: "."))\" (\(type))"
        }.joined(separator: ", ")
    }
}

extension IndexField.ValueType {
    fileprivate var text: String {
        self == .date ? "a time such as 2030-01-31T08:15:00Z" : rawValue
    }
}

extension JSON {
    /// The size of a text; 0 for any other value.
    fileprivate var textBytes: Int {
        if case .string(let text) = self { text.utf8.count } else { 0 }
    }
}

extension TupleKey.Part {
    /// Whether both parts have the same bytes. `==` also equates different spellings of a text.
    func isSame(as other: TupleKey.Part?) -> Bool { TupleKey(self) == other.map { TupleKey($0) } }
}
