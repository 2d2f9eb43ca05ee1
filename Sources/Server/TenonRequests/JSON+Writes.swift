import TenonClient
import TenonCore
import TenonText

/// Reads additions, deletions of ranges and transactions. An omitted field never destroys data.
extension JSON {
    static let additionFields = ["key", "amount", "min", "max", "expiresInMs", "keepLifetime"]
    static let deletionFields = rangeFields + ["all"]

    func addition() throws(InputError) -> Addition {
        guard let amount = try count("amount", .min ... .max) else {
            throw InputError("\"amount\" is missing")
        }
        let lowest = try count("min", .min ... .max) ?? .min
        let highest = try count("max", .min ... .max) ?? .max
        var addition = Addition(
            key: try bytesNeeded("key"), amount: Int64(amount),
            lowest: Int64(lowest), highest: Int64(highest))
        addition.lifetime = try lifetime()
        addition.keepsLifetime =
            self["keepLifetime"] == nil ? addition.lifetime != nil : try flag("keepLifetime")
        return addition
    }

    /// Returns the refusal of an addition that wants to remove a lifetime; nil for any other.
    func refusal(of addition: Addition) -> TenonError? {
        guard self["keepLifetime"] == false, addition.lifetime == nil else { return nil }
        return TenonError(
            .invalid, .notApplied,
            "an add cannot remove a TTL: give \"expiresInMs\", omit \"keepLifetime\", or use a put")
    }

    /// Returns the refusal of a range that is open at an end, without the word `all`. A program
    /// with an unset variable sends such a range.
    func refusal(ofDeleting range: ScanRange) throws(InputError) -> TenonError? {
        let hasEnd = try bytes("prefix") ?? range.to != nil
        guard try !flag("all"), range.from.isEmpty || !hasEnd else { return nil }
        return TenonError(
            .invalid, .notApplied,
            "the range has no start or no end: give a \"prefix\", or both \"from\" and \"to\", or "
                + "confirm the open range with \"all\":true")
    }

    /// Returns the operation of this object without the default of `keepLifetime`.
    func spelling(of operation: Operation) -> Operation {
        guard case .add(var addition) = operation else { return operation }
        addition.keepsLifetime = self["keepLifetime"] == true
        return .add(addition)
    }

    /// Reads the fields of a `txn`.
    func transaction() throws(InputError) -> JSONRequest.Work {
        var conditions = try list("if").map { item throws(InputError) in try item.keyCondition() }
        var absentKeys = Set(conditions.lazy.filter { $0.condition == .absent }.map(\.key))
        var receiptKeys: [Bytes] = []
        for step in try list("then") where step["op"] == "receipt" {
            let key = try step.bytesNeeded("key")
            receiptKeys.append(key)
            guard absentKeys.insert(key).inserted else { continue }
            conditions.append(KeyCondition(key: key, condition: .absent))
        }
        guard try !list("else").contains(where: { $0["op"] == "receipt" }) else {
            throw InputError("a receipt belongs into \"then\"")
        }
        let scanned = try ranges("scanned")
        let then = try steps("then")
        if let collision = BusinessRequest.collision(among: then.spelt, on: receiptKeys) {
            return .refused(collision)
        }
        let otherwise = try steps("else")
        let explains = try flag("explain")
        guard !explains || otherwise.steps.isEmpty else {
            throw InputError("give \"explain\" or \"else\", not both")
        }
        let spelt = Transaction(
            conditions: conditions, scanned: scanned, then: then.spelt, else: otherwise.spelt)
        do throws(TenonError) {
            let meant = try Transaction(
                if: conditions, scanned: scanned, then: then.steps, else: otherwise.steps)
            return .transaction(
                explains ? meant.explaining : meant, explains: explains,
                spelt: explains ? spelt.explaining : spelt)
        } catch {
            return .refused(error)
        }
    }

    /// Whether this `txn` has a step with one of these names.
    func hasStep(among names: JSON...) -> Bool {
        ["then", "else"].contains { list in
            (try? self.list(list))?.contains { $0["op"].map(names.contains) == true } == true
        }
    }

    /// Reads the fields `key` and `request`.
    func businessRequest() throws(InputError) -> BusinessRequest {
        BusinessRequest(try document("request").bytes, under: try bytesNeeded("key"))
    }

    private func receiptStep() throws(InputError) -> TransactionStep {
        try accept(["op", "key", "request", "result", "declined", "expiresInMs"], in: "a receipt")
        let (request, declined) = (try businessRequest(), try bytes("declined"))
        guard (declined == nil) != (self["result"] ?? self["result64"] == nil) else {
            throw InputError("a receipt needs either \"result\" or \"declined\"")
        }
        let value =
            if let declined {
                request.receipt(declinedBy: declined)
            } else {
                request.receipt(result: try document("result").bytes)
            }
        guard declined != nil || (try? request.result(in: value)) != nil else {
            throw InputError("the \"result\" is nested too deep")
        }
        return TransactionStep(
            operation: .putExpiring(
                key: request.key, value: value,
                lifetime: try lifetime() ?? BusinessRequest.lifetimeDefault))
    }

    private func keyCondition() throws(InputError) -> KeyCondition {
        try accept(["key"] + JSON.conditionFields, in: "a condition")
        let condition = try conditionMembers()
        guard condition != .none else {
            throw InputError("a condition needs \"absent\", \"version\" or \"value\"")
        }
        return KeyCondition(key: try bytesNeeded("key"), condition: condition)
    }

    private func steps(_ name: String) throws(InputError)
        -> (steps: [TransactionStep], spelt: [Operation])
    {
        let items = try list(name)
        let steps = try items.map { item throws(InputError) in try item.step() }
        return (steps, zip(items, steps).map { $0.spelling(of: $1.operation) })
    }

    func step() throws(InputError) -> TransactionStep {
        switch try text("op") {
        case "put":
            let key = try bytesNeeded("key")
            let value = try bytesNeeded("value")
            if let lifetime = try lifetime() {
                try accept(["op", "key", "value", "expiresInMs"], in: "an expiring put in a txn")
                return TransactionStep(
                    operation: .putExpiring(key: key, value: value, lifetime: lifetime))
            }
            try accept(["op", "key", "value", "if", "skipUnless"], in: "put in a txn")
            return try conditionalStep { .put(key: key, value: value, condition: $0) }
        case "add":
            try accept(["op"] + JSON.additionFields, in: "add in a txn")
            let addition = try addition()
            return TransactionStep(operation: .add(addition), refusal: refusal(of: addition))
        case "adjust":
            try accept(["op", "key", "amount", "min", "max"], in: "adjust in a txn")
            return TransactionStep(operation: .add(try addition().shared))
        case "get":
            try accept(["op", "key"], in: "get in a txn")
            return .get(try bytesNeeded("key"))
        case "delete":
            try accept(["op", "key", "if", "skipUnless"], in: "delete in a txn")
            let key = try bytesNeeded("key")
            return try conditionalStep { .delete(key: key, condition: $0) }
        case "deleteRange":
            try accept(["op"] + JSON.deletionFields, in: "deleteRange in a txn")
            let range = try range()
            return TransactionStep(
                operation: .deleteRange(from: range.from, to: range.to),
                refusal: try refusal(ofDeleting: range))
        case "append":
            try accept(["op", "prefix", "value"], in: "append in a txn")
            return .append(to: try bytesNeeded("prefix"), try bytesNeeded("value"))
        case "receipt": return try receiptStep()
        case "enqueue":
            try accept(["op", "queue", "message", "dueAtMs"], in: "enqueue in a txn")
            let due = try count("dueAtMs", .min ... .max).map(Int64.init)
            let prefix = QueueKeys(name: try textNeeded("queue")).entrance(due: due)
            return .append(to: prefix, try document("message").bytes)
        case "finish":
            try accept(["op", "job"], in: "finish in a txn")
            guard let key = self["job"]?.jobKey else {
                throw InputError("finish needs the \"job\" of a claim")
            }
            return .delete(key, if: .present)
        default:
            throw InputError(
                "an op of a txn is put, add, adjust, append, get, delete, deleteRange, receipt, "
                    + "enqueue or finish")
        }
    }

    /// Returns the step with the condition of `if`, or with that of `skipUnless`.
    private func conditionalStep(_ operation: (Condition) -> Operation) throws(InputError)
        -> TransactionStep
    {
        let isSkippable = self["skipUnless"] != nil
        guard !isSkippable || self["if"] == nil else {
            throw InputError("give \"if\" or \"skipUnless\", not both")
        }
        return TransactionStep(
            operation: operation(try condition(isSkippable ? "skipUnless" : "if")),
            isSkippable: isSkippable)
    }
}
