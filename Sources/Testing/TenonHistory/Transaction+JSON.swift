internal import TenonCore
internal import TenonText

/// Transactions and their results in history files, in the form of `tenon pipe`.
///
///     if          [{"key":…, CONDITION}, …]
///     then        [OPERATION, …]   run if all conditions hold
///     else        [OPERATION, …]   run otherwise
///     succeeded   whether all conditions held
///     results     [RESULT, …]      for each operation that ran
///
///     CONDITION   "absent":true | "present":true | "version":"…" | "value":…
///     OPERATION   {"op":"put","key":…,"value":…} | {"op":"delete","key":…} | {"op":"get","key":…}
///                 {"op":"deleteRange","from":…,"to":…}
///     RESULT      {"ok":true} | {"ok":true,"found":…,"value":…,"version":"…"}
///                 {"ok":false,"error":"conditionFailed","found":…,"value":…,"version":"…"}
///
/// A put or a delete can have its own condition: `"if":{CONDITION}`.
extension HistoryFields {
    func transaction() throws(HistoryError) -> Transaction {
        Transaction(
            conditions: try list("if").map { json throws(HistoryError) in
                try HistoryFields(json: json).keyCondition()
            },
            then: try operations("then"), else: try operations("else"))
    }

    private func keyCondition() throws(HistoryError) -> KeyCondition {
        guard let condition = try conditionOfFields() else { throw .field("if") }
        return KeyCondition(key: try requiredBytes("key"), condition: condition)
    }

    private func operations(_ name: String) throws(HistoryError) -> [Operation] {
        try list(name).map { json throws(HistoryError) in
            try HistoryFields(json: json).operation()
        }
    }

    private func operation() throws(HistoryError) -> Operation {
        switch try requiredText("op") {
        case "put":
            return .put(
                key: try requiredBytes("key"), value: try requiredBytes("value"),
                condition: try ownCondition())
        case "delete":
            return .delete(key: try requiredBytes("key"), condition: try ownCondition())
        case "get": return .get(key: try requiredBytes("key"))
        case "deleteRange":
            return .deleteRange(from: try bytes("from") ?? Bytes(), to: try bytes("to"))
        default: throw .field("op")
        }
    }

    private func ownCondition() throws(HistoryError) -> Condition {
        guard let json = json["if"], json != .null else { return .none }
        guard let condition = try HistoryFields(json: json).conditionOfFields() else {
            throw .field("if")
        }
        return condition
    }

    /// Returns the results of the operations that ran: the list `then` if `succeeded` is true, or
    /// the list `else` if it is false. Returns an empty list if `succeeded` is nil.
    func results(
        of transaction: Transaction, succeeded: Bool?
    ) throws(HistoryError) -> [OperationResult] {
        guard let succeeded else { return [] }
        let operations = succeeded ? transaction.then : transaction.else
        let values = try list("results")
        guard values.count == operations.count else { throw .field("results") }
        var results: [OperationResult] = []
        for (operation, json) in zip(operations, values) {
            results.append(try HistoryFields(json: json).result(of: operation))
        }
        return results
    }

    private func result(of operation: Operation) throws(HistoryError) -> OperationResult {
        let found = try flag("found")
        guard try flag("ok") == true else {
            return .conditionFailed(current: try storedValue(isNull: found != true))
        }
        switch operation {
        case .get: return .value(try storedValue(isNull: found != true))
        case .delete:
            guard let found else { throw .field("found") }
            return .deleted(found: found)
        case .put, .deleteRange, .transaction, .raiseHistoryFloor, .raiseRulesFloor,
            .raiseSessionFloor, .contentDigest,
            .expire, .step, .add, .putExpiring, .append:
            return .written
        }
    }
}

extension Transaction {
    /// The fields `if`, `then` and `else`.
    var members: [JSON.Member] {
        [
            .init("if", .array(conditions.map(\.json))), .init("then", .array(then.map(\.json))),
            .init("else", .array(`else`.map(\.json))),
        ]
    }
}

extension KeyCondition {
    fileprivate var json: JSON {
        .object([.init("key", bytes: key)] + condition.members)
    }
}

extension Operation {
    fileprivate var json: JSON {
        switch self {
        case .put(let key, let value, let condition):
            .object(
                [
                    .init("op", "put"), .init("key", bytes: key), .init("value", bytes: value),
                ] + condition.ownMember)
        case .delete(let key, let condition):
            .object([.init("op", "delete"), .init("key", bytes: key)] + condition.ownMember)
        case .get(let key): .object([.init("op", "get"), .init("key", bytes: key)])
        case .deleteRange(let from, let to):
            .object([.init("op", "deleteRange")] + JSON.range(from: from, to: to))
        case .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest,
            .expire, .step,
            .add, .putExpiring, .append:
            preconditionFailure("an operation that no history records")
        }
    }
}

extension Condition {
    /// The field `if` of a put or a delete; empty without a condition.
    fileprivate var ownMember: [JSON.Member] {
        self == .none ? [] : [.init("if", .object(members))]
    }

    fileprivate var members: [JSON.Member] {
        switch self {
        case .none: []
        case .absent: [.init("absent", true)]
        case .present: [.init("present", true)]
        case .version(let version): [.init("version", .version(version))]
        case .value(let bytes): [.init("value", bytes: bytes)]
        }
    }
}
