package import TenonClient
package import TenonCore
package import TenonText

/// A valid request from a line of `tenon pipe`, or from the body of `POST /v1/op`.
package struct JSONRequest: Sendable {
    /// The operation of a request, with the types of the client library.
    package enum Work: Sendable {
        case put(Bytes, Bytes, Condition)
        case putExpiring(Bytes, Bytes, TimeSpan, Condition)
        case add(Addition)
        case get(Bytes, at: Version?, Staleness)
        case getWithLifetime(Bytes, Staleness)
        case getMany([Bytes], at: Version?, Staleness)
        case delete(Bytes, Condition)
        case deleteRange(from: Bytes, to: Bytes?)
        case scan(ScanRange, limit: Int, at: Version?, page: ScanToken?, Staleness)
        case transaction([KeyCondition], then: [Operation], else: [Operation])
    }

    /// The `id` of the request, which the answer repeats unchanged; nil if the request has none.
    package let id: JSON?
    package let keyspace: String
    package let timeout: Duration
    /// Whether the request starts only after all earlier requests are answered.
    package let isToWait: Bool
    package let work: Work
}

extension JSONRequest {
    private static let timeoutMillisecondsDefault = 5_000
    private static let timeoutMillisecondsMax = 600_000

    /// Creates the request from a JSON object.
    ///
    /// - Throws: ``InputError`` if the request is invalid. The answer contains its message.
    package init(_ json: JSON, defaultTimeout: Duration? = nil) throws(InputError) {
        guard case .object = json else { throw InputError("a request is a JSON object") }
        id = json["id"]
        keyspace = try json.text("keyspace") ?? "default"
        isToWait = try json.flag("wait")
        timeout = try JSONRequest.timeout(in: json, or: defaultTimeout)
        guard let name = try json.text("op") else { throw InputError("\"op\" is missing") }
        work = try JSONRequest.work(name, json)
    }

    /// Creates a request whose other fields have their defaults.
    package init(_ work: Work, in keyspace: String) {
        self.init(
            id: nil, keyspace: keyspace, timeout: .milliseconds(Self.timeoutMillisecondsDefault),
            isToWait: false, work: work)
    }

    /// Reads the field `timeoutMs`.
    package static func timeout(in json: JSON, or fallback: Duration? = nil) throws(InputError)
        -> Duration
    {
        try json.count("timeoutMs", 1...timeoutMillisecondsMax).map { .milliseconds($0) }
            ?? fallback ?? .milliseconds(timeoutMillisecondsDefault)
    }

    /// The fields that every request accepts.
    static let commonFields = ["id", "op", "keyspace", "timeoutMs", "wait"]

    private static func work(_ name: String, _ json: JSON) throws(InputError) -> Work {
        func accept(_ fields: [String]) throws(InputError) {
            try json.accept(fields + commonFields, in: name)
        }
        switch name {
        case "put":
            try accept(["key", "value", "if", "expiresInMs"])
            let (key, value) = (try json.bytesNeeded("key"), try json.bytesNeeded("value"))
            let condition = try json.condition("if")
            return try json.lifetime().map { .putExpiring(key, value, $0, condition) }
                ?? .put(key, value, condition)
        case "add":
            try accept(JSON.additionFields)
            return .add(try json.addition())
        case "get":
            try accept(["key", "at", "lifetime"] + JSON.stalenessFields)
            return try read(json)
        case "getMany":
            try accept(["keys", "at"] + JSON.stalenessFields)
            return .getMany(try json.keys(), at: try json.version("at"), try json.staleness())
        case "delete":
            try accept(["key", "if"])
            return .delete(try json.bytesNeeded("key"), try json.condition("if"))
        case "deleteRange":
            try accept(JSON.rangeFields)
            let range = try json.range()
            return .deleteRange(from: range.from, to: range.to)
        case "scan":
            try accept(
                JSON.rangeFields + JSON.stalenessFields + ["reverse", "limit", "at", "page"])
            let page = try json.text("page")
            return .scan(
                try json.range(isReversed: try json.flag("reverse")),
                limit: try json.count("limit", 1...Limits.scanItemsMax) ?? 1_000,
                at: try json.version("at"), page: try page.map(token), try json.staleness())
        case "txn":
            try accept(["if", "then", "else"])
            return .transaction(
                try json.list("if").map(keyCondition), then: try json.list("then").map(operation),
                else: try json.list("else").map(operation))
        default:
            throw InputError(
                "\"\(name)\" is no op; there are put, add, get, getMany, delete, deleteRange, scan, "
                    + "txn, and in `tenon pipe` also watch and unwatch")
        }
    }

    private static func read(_ json: JSON) throws(InputError) -> Work {
        let (key, at) = (try json.bytesNeeded("key"), try json.version("at"))
        guard try json.flag("lifetime") else { return .get(key, at: at, try json.staleness()) }
        guard at == nil else { throw InputError("give \"lifetime\" or \"at\", not both") }
        return .getWithLifetime(key, try json.staleness())
    }

    private static func token(_ text: String) throws(InputError) -> ScanToken {
        do throws(TenonError) {
            return try AnswerJSON.token(text)
        } catch {
            throw InputError(error.message)
        }
    }

    private static func keyCondition(_ json: JSON) throws(InputError) -> KeyCondition {
        try json.accept(["key"] + JSON.conditionFields, in: "a condition")
        let condition = try json.conditionMembers()
        guard condition != .none else {
            throw InputError("a condition needs \"absent\", \"version\" or \"value\"")
        }
        return KeyCondition(key: try json.bytesNeeded("key"), condition: condition)
    }

    private static func operation(_ json: JSON) throws(InputError) -> Operation {
        switch try json.text("op") {
        case "put":
            let (key, value) = (try json.bytesNeeded("key"), try json.bytesNeeded("value"))
            if let lifetime = try json.lifetime() {
                try json.accept(
                    ["op", "key", "value", "expiresInMs"], in: "an expiring put in a txn")
                return .putExpiring(key: key, value: value, lifetime: lifetime)
            }
            try json.accept(["op", "key", "value", "if"], in: "put in a txn")
            return .put(key: key, value: value, condition: try json.condition("if"))
        case "add":
            try json.accept(["op"] + JSON.additionFields, in: "add in a txn")
            return .add(try json.addition())
        case "adjust":
            try json.accept(["op", "key", "amount", "min", "max"], in: "adjust in a txn")
            return .add(try json.addition().shared)
        case "get":
            try json.accept(["op", "key"], in: "get in a txn")
            return .get(key: try json.bytesNeeded("key"))
        case "delete":
            try json.accept(["op", "key", "if"], in: "delete in a txn")
            return .delete(key: try json.bytesNeeded("key"), condition: try json.condition("if"))
        case "deleteRange":
            try json.accept(["op"] + JSON.rangeFields, in: "deleteRange in a txn")
            let range = try json.range()
            return .deleteRange(from: range.from, to: range.to)
        default: throw InputError("an op of a txn is put, add, adjust, get, delete or deleteRange")
        }
    }
}

/// Reads the fields of a request. A field can be absent. A field of a wrong type is an error, and
/// never becomes a default.
extension JSON {
    fileprivate static let stalenessFields = ["staleWithinMs", "stale"]
    fileprivate static let additionFields = [
        "key", "amount", "min", "max", "expiresInMs", "keepLifetime",
    ]
    static let rangeFields = ["prefix", "from", "to"]
    fileprivate static let conditionFields = ["absent", "version", "value"]
    /// The fields with bytes. Each of them has a second form in base64, with the suffix `64`.
    private static let byteFields: Set = ["key", "keys", "value", "prefix", "from", "to"]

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
        else { throw InputError("\"\(name)\" is not a number from \(bounds)") }
        return count
    }

    /// Reads the lifetime of a value from `expiresInMs`.
    fileprivate func lifetime() throws(InputError) -> TimeSpan? {
        try count("expiresInMs", 1...Limits.lifetimeMax.wholeMilliseconds).map(
            TimeSpan.milliseconds)
    }

    fileprivate func addition() throws(InputError) -> Addition {
        guard let amount = try count("amount", .min ... .max) else {
            throw InputError("\"amount\" is missing")
        }
        let lowest = try count("min", .min ... .max) ?? .min
        let highest = try count("max", .min ... .max) ?? .max
        var addition = Addition(
            key: try bytesNeeded("key"), amount: Int64(amount),
            lowest: Int64(lowest), highest: Int64(highest))
        (addition.lifetime, addition.keepsLifetime) = (try lifetime(), try flag("keepLifetime"))
        return addition
    }

    /// Reads the accepted age of the data: `staleWithinMs` in milliseconds, or `stale` for any age.
    fileprivate func staleness() throws(InputError) -> Staleness {
        let bound = try count("staleWithinMs", 1...Int(UInt32.max))
        let isAny = try flag("stale")
        guard bound == nil || !isAny else {
            throw InputError("give \"staleWithinMs\" or \"stale\", not both")
        }
        if let bound { return .within(milliseconds: UInt32(bound)) }
        return isAny ? .any : .none
    }

    fileprivate func version(_ name: String) throws(InputError) -> Version? {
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

    fileprivate func bytesNeeded(_ name: String) throws(InputError) -> Bytes {
        guard let bytes = try bytes(name) else { throw InputError("\"\(name)\" is missing") }
        return bytes
    }

    fileprivate func list(_ name: String) throws(InputError) -> [JSON] {
        switch self[name] {
        case nil: return []
        case .array(let items)?: return items
        default: throw InputError("\"\(name)\" is not a list")
        }
    }

    /// Reads a list of keys: `keys` as text, or `keys64` in base64.
    fileprivate func keys() throws(InputError) -> [Bytes] {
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

    /// Reads the condition in the object `name`. Without this object, there is no condition.
    fileprivate func condition(_ name: String) throws(InputError) -> Condition {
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
    fileprivate func conditionMembers() throws(InputError) -> Condition {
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
