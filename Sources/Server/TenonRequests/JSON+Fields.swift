import TenonClient
import TenonCore
package import TenonText

/// Reads the fields of a request. A field can be absent. A field of a wrong type is an error, and
/// never becomes a default.
extension JSON {
    static let stalenessFields = ["staleWithinMs", "stale"]
    static let rangeFields = ["prefix", "from", "to"]
    static let conditionFields = ["absent", "version", "value"]
    /// The fields with bytes. Each of them has a second form in base64, with the suffix `64`.
    private static let byteFields: Set = [
        "key", "keys", "value", "prefix", "from", "to", "request", "result", "declined", "message",
        "known",
    ]
    /// The largest number of values in a record, a message or a request under a business key.
    private static let documentValuesMax = 1 << 18

    /// Throws an error if the object has a field that is not in `fields`. If such a field were
    /// ignored, a request could change more keys than its author wants.
    ///
    /// - Parameter owner: the name of the request or of its part, for the message.
    func accept(_ fields: [String], in owner: String) throws(InputError) {
        guard case .object(let members) = self else { return }
        for name in members.map(\.name) where !fields.contains(name) {
            let plain = name.hasSuffix("64") ? String(name.dropLast(2)) : name
            guard fields.contains(plain), JSON.byteFields.contains(plain) else {
                throw InputError(
                    "\(owner) has no field \"\(name)\"; its fields are "
                        + fields.joined(separator: ", "))
            }
        }
    }

    /// Reads a string.
    func text(_ name: String) throws(InputError) -> String? {
        switch self[name] {
        case nil: return nil
        case .string(let text)?: return text
        default: throw InputError("\"\(name)\" is not a string")
        }
    }

    func textNeeded(_ name: String) throws(InputError) -> String {
        guard let text = try text(name) else { throw InputError("\"\(name)\" is missing") }
        return text
    }

    /// Reads bytes that must be JSON.
    func document(_ name: String) throws(InputError) -> (bytes: Bytes, json: JSON) {
        switch self[name] {
        case nil, .string: break
        default: throw InputError("\"\(name)\" is JSON as text: put it into a string")
        }
        let bytes = try bytesNeeded(name)
        do {
            return (
                bytes, try JSONParser.parse(bytes.array[...], valuesMax: JSON.documentValuesMax)
            )
        } catch {
            throw InputError("the text of \"\(name)\" is not JSON: \(error)")
        }
    }

    /// Reads the field `after`, which is the `next` of an earlier answer.
    func continuation<Position>(_ parse: (String) -> Position?) throws(InputError) -> Position? {
        guard let text = try text("after") else { return nil }
        guard let position = parse(text) else {
            throw InputError("\"after\" is no cursor: pass the \"next\" of an answer unchanged")
        }
        return position
    }

    /// Reads a truth value; false if the field is absent.
    func flag(_ name: String) throws(InputError) -> Bool {
        switch self[name] {
        case nil: return false
        case .bool(let flag)?: return flag
        default: throw InputError("\"\(name)\" is not true or false")
        }
    }

    /// Reads a whole number within `bounds`.
    package func count(
        _ name: String, _ bounds: ClosedRange<Int>
    ) throws(InputError) -> Int? {
        guard let value = self[name] else { return nil }
        guard case .number(let text) = value,
            let count = Int(text.dropLast(text.hasSuffix(".0") ? 2 : 0)), bounds.contains(count)
        else { throw InputError("\"\(name)\" is not a whole number from \(bounds)") }
        return count
    }

    /// Reads the lifetime of a value from `expiresInMs`.
    func lifetime() throws(InputError) -> TimeSpan? {
        try count("expiresInMs", 1...Limits.lifetimeMax.wholeMilliseconds).map(
            TimeSpan.milliseconds)
    }

    /// Reads the accepted age of the data: `staleWithinMs` in milliseconds, or `stale` for any age.
    func staleness() throws(InputError) -> Staleness {
        let bound = try count("staleWithinMs", 1...Int(UInt32.max))
        let isAny = try flag("stale")
        guard bound == nil || !isAny else {
            throw InputError("give \"staleWithinMs\" or \"stale\", not both")
        }
        if let bound { return .within(milliseconds: UInt32(bound)) }
        return isAny ? .any : .none
    }

    func version(_ name: String) throws(InputError) -> Version? {
        let digits: Substring
        switch self[name] {
        case nil: return nil
        case .string(let text)?: digits = text[...]
        case .number(let text)?: digits = text.dropLast(text.hasSuffix(".0") ? 2 : 0)
        default: digits = ""
        }
        guard digits.count < 20, digits.first != "+", let number = UInt64(digits) else {
            throw InputError("\"\(name)\" is not a version: give all its decimal digits")
        }
        return Version(number)
    }

    /// Reads a byte string: the field `name` as text, or the field with the suffix `64` in base64.
    func bytes(_ name: String) throws(InputError) -> Bytes? {
        let plain = try text(name)
        guard let encoded = try text(name + "64") else { return plain.map { Bytes($0) } }
        guard plain == nil else { throw InputError("give \"\(name)\" or \"\(name)64\", not both") }
        guard let bytes = Base64.decode(encoded) else {
            throw InputError("\"\(name)64\" is not base64")
        }
        return bytes
    }

    func bytesNeeded(_ name: String) throws(InputError) -> Bytes {
        guard let bytes = try bytes(name) else { throw InputError("\"\(name)\" is missing") }
        return bytes
    }

    func list(_ name: String) throws(InputError) -> [JSON] {
        switch self[name] {
        case nil: return []
        case .array(let items)?: return items
        default: throw InputError("\"\(name)\" is not a list")
        }
    }

    /// Reads a list of keys: `keys` as text, or `keys64` in base64.
    func keys() throws(InputError) -> [Bytes] {
        let plain = try list("keys").map { item throws(InputError) in
            guard case .string(let text) = item else { throw InputError("a key is a string") }
            return Bytes(text)
        }
        let encoded = try list("keys64").map { item throws(InputError) in
            guard case .string(let text) = item, let bytes = Base64.decode(text) else {
                throw InputError("an item of \"keys64\" is not base64")
            }
            return bytes
        }
        guard plain.isEmpty || encoded.isEmpty else {
            throw InputError("give \"keys\" or \"keys64\", not both")
        }
        return plain + encoded
    }

    /// Reads a range of keys: `prefix`, or `from` and `to`. Without these fields, the range has all
    /// keys.
    func range(isReversed: Bool = false) throws(InputError) -> ScanRange {
        let (from, to) = (try bytes("from"), try bytes("to"))
        guard let prefix = try bytes("prefix") else {
            return ScanRange(from: from ?? Bytes(), to: to, isReversed: isReversed)
        }
        guard from == nil, to == nil else {
            throw InputError("give \"prefix\", or \"from\" and \"to\", not both")
        }
        return ScanRange(prefix: prefix, isReversed: isReversed)
    }

    /// Reads a list of ranges.
    func ranges(_ name: String) throws(InputError) -> [KeyInterval] {
        try list(name).map { item throws(InputError) in
            guard case .object = item else { throw InputError("a range is an object") }
            try item.accept(JSON.rangeFields, in: "a range")
            let range = try item.range()
            return KeyInterval(lower: range.from, upper: range.to)
        }
    }

    /// Reads the condition in the object `name`. Without this object, there is no condition.
    func condition(_ name: String) throws(InputError) -> Condition {
        guard let object = self[name] else { return .none }
        guard case .object = object else { throw InputError("\"\(name)\" is not an object") }
        try object.accept(JSON.conditionFields, in: "\"\(name)\"")
        let condition = try object.conditionMembers()
        guard condition != .none else {
            throw InputError("\"\(name)\" needs \"absent\", \"version\" or \"value\"")
        }
        return condition
    }

    /// Reads the condition from `absent`, `version` or `value`. Two of these members together are
    /// an error.
    func conditionMembers() throws(InputError) -> Condition {
        let version = try version("version")
        let value = try bytes("value")
        let isAbsent = try flag("absent")
        switch (isAbsent, version, value) {
        case (true, nil, nil): return .absent
        case (false, let version?, nil): return .version(version)
        case (false, nil, let value?): return .value(value)
        case (false, nil, nil): return .none
        default: throw InputError("a condition is one of \"absent\", \"version\" and \"value\"")
        }
    }
}
