package import TenonCore

/// The forms of stored data that answers and history files share.
extension JSON {
    /// The content of a string, or the JSON text of another value.
    package var unquoted: String {
        if case .string(let content) = self { content } else { text }
    }

    /// Returns a version as a string. Most JSON readers would round a 64-bit number.
    package static func version(_ version: Timestamp) -> JSON { .string(String(version.rawValue)) }

    /// Returns the fields `from` and `to` of a range of keys; no `to` if the range has no end.
    package static func range(from: Bytes, to: Bytes?) -> [Member] {
        [Member("from", bytes: from)] + (to.map { [Member("to", bytes: $0)] } ?? [])
    }

    /// Returns the fields `value` and `version`.
    package static func members(of value: StoredValue) -> [Member] {
        [Member("value", bytes: value.bytes), Member("version", version(value.version))]
    }

    /// Returns the field `found`, and the fields of the value if there is one.
    package static func found(_ value: StoredValue?) -> [Member] {
        [Member("found", .bool(value != nil))] + (value.map(members) ?? [])
    }

    /// Returns the result of a step of a transaction.
    package static func result(_ result: OperationResult) -> JSON {
        switch result {
        case .written: ["ok": true]
        case .deleted(let found): ["ok": true, "found": .bool(found)]
        case .value(let value): .object([Member("ok", true)] + found(value))
        case .conditionFailed(let current):
            .object([Member("ok", false), Member("error", "conditionFailed")] + found(current))
        }
    }
}
