import FoundationEssentials
import TenonChecker
import TenonCore

/// An object within a line of a history file. Transactions have the form of `tenon pipe`.
///
///     ITEM        {"key":…,"value":…,"version":"…"}
///     VALUE       {"value":…,"version":"…"}
///     CONDITION   {"absent":true} | {"present":true} | {"version":"…"} | {"value":…}
///     RESULT      {"ok":true} | {"ok":true,"found":…,"value":…,"version":"…"}
///                 {"ok":false,"error":"conditionFailed","found":…,"value":…,"version":"…"}
struct HistoryPart: HistoryFields {
    private var key: String?
    private var key64: Data?
    private var value: String?
    private var value64: Data?
    private var version: VersionText?
    private var absent: Bool?
    private var present: Bool?
    private var ok: Bool?
    private var error: String?
    private var found: Bool?

    init(_ item: HistoryOperation.Item) {
        self[\.key, \.key64] = item.key
        self[\.value, \.value64] = item.value
        version = item.version.map(VersionText.init)
    }

    func item() throws(HistoryError) -> HistoryOperation.Item {
        try HistoryOperation.Item(
            key: self[\.key, \.key64].required("key"),
            value: self[\.value, \.value64].required("value"), version: version?.timestamp)
    }

    init(value stored: StoredValue?) {
        self[\.value, \.value64] = stored?.bytes
        version = stored.map { VersionText($0.version) }
    }

    func storedValue() throws(HistoryError) -> StoredValue {
        try StoredValue(
            bytes: self[\.value, \.value64].required("value"),
            version: version.required("version").timestamp)
    }

    init(_ condition: Condition, of key: Bytes? = nil) {
        self[\.key, \.key64] = key
        switch condition {
        case .none: break
        case .absent: absent = true
        case .present: present = true
        case .version(let expected): version = VersionText(expected)
        case .value(let expected): self[\.value, \.value64] = expected
        }
    }

    /// Returns the condition in the field `name`.
    func condition(in name: String) throws(HistoryError) -> Condition {
        if let version { return .version(version.timestamp) }
        if present == true { return .present }
        if absent == true { return .absent }
        return .value(try self[\.value, \.value64].required(name))
    }

    func keyCondition() throws(HistoryError) -> KeyCondition {
        try KeyCondition(key: self[\.key, \.key64].required("key"), condition: condition(in: "if"))
    }

    init(_ result: OperationResult) {
        switch result {
        case .written:
            self.init(value: nil)
        case .deleted(let wasFound):
            self.init(value: nil)
            found = wasFound
        case .value(let stored):
            self.init(value: stored)
            found = stored != nil
        case .conditionFailed(let current):
            self.init(value: current)
            found = current != nil
            error = "conditionFailed"
        }
        ok = error == nil
    }

    func result(of operation: Operation) throws(HistoryError) -> OperationResult {
        guard ok == true else {
            return .conditionFailed(current: found == true ? try storedValue() : nil)
        }
        switch operation {
        case .get: return .value(found == true ? try storedValue() : nil)
        case .delete: return .deleted(found: try found.required("found"))
        default: return .written
        }
    }
}

/// An operation of a transaction. A put or a delete can have its own condition, `"if":CONDITION`.
///
///     STEP        {"op":"put","key":…,"value":…} | {"op":"delete","key":…} | {"op":"get","key":…}
///                 {"op":"deleteRange","from":…,"to":…}
struct HistoryStep: HistoryFields {
    private var op = ""
    private var key: String?
    private var key64: Data?
    private var value: String?
    private var value64: Data?
    private var from: String?
    private var from64: Data?
    private var to: String?
    private var to64: Data?
    private var `if`: HistoryPart?

    init(_ operation: Operation) {
        switch operation {
        case .put(let key, let value, let condition):
            op = "put"
            self[\.key, \.key64] = key
            self[\.value, \.value64] = value
            if condition != .none { `if` = HistoryPart(condition) }
        case .delete(let key, let condition):
            op = "delete"
            self[\.key, \.key64] = key
            if condition != .none { `if` = HistoryPart(condition) }
        case .get(let key):
            op = "get"
            self[\.key, \.key64] = key
        case .deleteRange(let from, let to):
            op = "deleteRange"
            self[\.from, \.from64] = from
            self[\.to, \.to64] = to
        default: preconditionFailure("an operation that no history records")
        }
    }

    func operation() throws(HistoryError) -> Operation {
        let key = self[\.key, \.key64]
        let condition = try `if`?.condition(in: "if") ?? .none
        switch op {
        case "put":
            let value = try self[\.value, \.value64].required("value")
            return .put(key: try key.required("key"), value: value, condition: condition)
        case "delete": return .delete(key: try key.required("key"), condition: condition)
        case "get": return .get(key: try key.required("key"))
        case "deleteRange":
            return .deleteRange(from: self[\.from, \.from64] ?? Bytes(), to: self[\.to, \.to64])
        default: throw .field("op")
        }
    }
}
