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
        let conditions = try list("if").map { item throws(InputError) in try item.keyCondition() }
        let scanned = try ranges("scanned")
        let then = try steps("then")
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

    private func step() throws(InputError) -> TransactionStep {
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
        default:
            throw InputError(
                "an op of a txn is put, add, adjust, append, get, delete or deleteRange")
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
