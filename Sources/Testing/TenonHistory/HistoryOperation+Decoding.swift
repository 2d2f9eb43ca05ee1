internal import TenonChecker
internal import TenonCore
internal import TenonText

extension HistoryOperation {
    /// Creates the operation from the object of a line. The fields can have any order.
    init(json: JSON) throws(HistoryError) {
        let fields = HistoryFields(json: json)
        let worker = try fields.requiredNumber("p")
        let sentAt = try fields.requiredNumber("t0")
        let answeredAt = try fields.number("t1")
        guard let result = Result(rawValue: try fields.requiredText("res")) else {
            throw .field("res")
        }
        if let answeredAt, answeredAt < sentAt { throw .field("t1") }
        self.init(
            worker: Int(clamping: worker), sentAt: Instant(nanoseconds: sentAt),
            answeredAt: answeredAt.map { Instant(nanoseconds: $0) },
            action: try fields.action(), result: result, read: try fields.reading("read"),
            version: try fields.version("version"), found: try fields.flag("found"),
            at: try fields.point(), asOf: try fields.version("asOf"), items: try fields.items())
        rest = try fields.bytes("rest")
        values = try fields.list("values").map { value throws(HistoryError) in
            try HistoryFields(json: value).storedValue(isNull: value == .null)
        }
        succeeded = try fields.flag("succeeded")
        if case .transaction(let transaction) = action {
            results = try fields.results(of: transaction, succeeded: succeeded)
        }
    }
}

/// Typed access to the fields of a JSON object.
///
/// The methods throw ``HistoryError/field(_:)`` if a value has the wrong type. The `required`
/// methods also throw this error if the field is missing.
struct HistoryFields {
    let json: JSON

    func number(_ name: String) throws(HistoryError) -> UInt64? {
        switch json[name] {
        case nil, .null: return nil
        case .number(let text), .string(let text):
            guard let number = UInt64(text) else { throw .field(name) }
            return number
        default: throw .field(name)
        }
    }

    func requiredNumber(_ name: String) throws(HistoryError) -> UInt64 {
        guard let number = try number(name) else { throw .field(name) }
        return number
    }

    func version(_ name: String) throws(HistoryError) -> Timestamp? {
        try number(name).map { Timestamp($0) }
    }

    func requiredText(_ name: String) throws(HistoryError) -> String {
        guard case .string(let text) = json[name] else { throw .field(name) }
        return text
    }

    func flag(_ name: String) throws(HistoryError) -> Bool? {
        switch json[name] {
        case nil, .null: return nil
        case .bool(let flag): return flag
        default: throw .field(name)
        }
    }

    /// Returns the text of the field `name`, or the decoded base64 of the field `name` + "64".
    /// Returns nil if the object has neither field.
    func bytes(_ name: String) throws(HistoryError) -> Bytes? {
        if let value = json[name] {
            guard case .string(let text) = value else { throw .field(name) }
            return Bytes(text)
        }
        guard let value = json[name + "64"] else { return nil }
        guard case .string(let text) = value, let bytes = Base64.decode(text) else {
            throw .field(name + "64")
        }
        return bytes
    }

    func requiredBytes(_ name: String) throws(HistoryError) -> Bytes {
        guard let bytes = try bytes(name) else { throw .field(name) }
        return bytes
    }

    func reading(_ name: String) throws(HistoryError) -> HistoryOperation.Reading? {
        if json[name] == .null { return .absent }
        return try bytes(name).map { .value($0) }
    }

    func point() throws(HistoryError) -> HistoryOperation.Point? {
        guard let at = json["at"], at != .null else { return nil }
        let fields = HistoryFields(json: at)
        return HistoryOperation.Point(
            tablet: TabletID(try fields.requiredNumber("tablet")),
            version: Timestamp(try fields.requiredNumber("version")))
    }

    func items() throws(HistoryError) -> [HistoryOperation.Item] {
        try list("items").map { value throws(HistoryError) in
            let fields = HistoryFields(json: value)
            return HistoryOperation.Item(
                key: try fields.requiredBytes("key"), value: try fields.requiredBytes("value"),
                version: try fields.version("version"))
        }
    }

    /// Returns the elements of a list; empty if the field is missing or null.
    func list(_ name: String) throws(HistoryError) -> [JSON] {
        switch json[name] {
        case nil, .null: return []
        case .array(let values): return values
        default: throw .field(name)
        }
    }

    /// Creates a stored value from the fields `value` and `version`; nil if `isNull` is true.
    func storedValue(isNull: Bool) throws(HistoryError) -> StoredValue? {
        guard !isNull else { return nil }
        guard let version = try version("version") else { throw .field("version") }
        return StoredValue(bytes: try requiredBytes("value"), version: version)
    }

    private func keys() throws(HistoryError) -> [Bytes] {
        let isEncoded = json["keys"] == nil
        let name = isEncoded ? "keys64" : "keys"
        return try list(name).map { value throws(HistoryError) in
            guard case .string(let text) = value,
                let key = isEncoded ? Base64.decode(text) : Bytes(text)
            else { throw .field(name) }
            return key
        }
    }

    private func expectation() throws(HistoryError) -> Condition {
        switch json["expect"] {
        case .null: return .absent
        case .object:
            let fields = HistoryFields(json: json["expect"] ?? .null)
            guard let condition = try fields.conditionOfFields() else { throw .field("expect") }
            return condition
        default: return try bytes("expect").map { .value($0) } ?? .none
        }
    }

    /// Creates a condition from the field `version`, `present`, `absent` or `value`; nil if the
    /// object has none of these fields.
    func conditionOfFields() throws(HistoryError) -> Condition? {
        if let version = try version("version") { return .version(version) }
        if try flag("present") == true { return .present }
        if try flag("absent") == true { return .absent }
        return try bytes("value").map { .value($0) }
    }

    func action() throws(HistoryError) -> HistoryOperation.Action {
        let name = try requiredText("op")
        switch name {
        case "get": return .get(key: try requiredBytes("key"))
        case "put": return .put(key: try requiredBytes("key"), value: try requiredBytes("value"))
        case "getMany": return .getMany(keys: try keys())
        case "delete":
            let expect = try expectation()
            let key = try requiredBytes("key")
            return expect == .none
                ? .delete(key: key) : .compareAndDelete(key: key, expect: expect)
        case "txn": return .transaction(try transaction())
        case "cas":
            return .compareAndSet(
                key: try requiredBytes("key"), value: try requiredBytes("value"),
                expect: try expectation())
        case "scan":
            return .scan(
                from: try bytes("from") ?? Bytes(), to: try bytes("to"),
                limit: try number("limit").map { Int(clamping: $0) },
                isReverse: try flag("reverse") ?? false)
        case "deleteRange":
            return .deleteRange(from: try bytes("from") ?? Bytes(), to: try bytes("to"))
        default: return .other(name: name)
        }
    }
}
