package import TenonClient
package import TenonCore
package import TenonText

/// A valid request from a line of `tenon pipe`, or from the body of `POST /v1/op`.
package struct JSONRequest: Sendable {
    /// The operation of a request, with the types of the client library.
    ///
    /// A `spelt` value has the fields as the request gives them, for the fingerprint of ``write``.
    package enum Work: Sendable {
        case put(Bytes, Bytes, Condition)
        case putExpiring(Bytes, Bytes, TimeSpan, Condition)
        case add(Addition, spelt: Operation)
        case get(Bytes, at: Version?, Staleness)
        case getWithLifetime(Bytes, Staleness)
        case getMany([Bytes], at: Version?, Staleness)
        case delete(Bytes, Condition)
        case deleteRange(from: Bytes, to: Bytes?)
        case scan(ScanRange, limit: Int, at: Version?, page: ScanToken?, Staleness)
        case page(ScanRange, limit: Int, at: Version?, after: PageCursor?)
        case snapshot([KeyInterval], holds: Bool)
        /// If the transaction `explains`, its answer names the cause of a failure.
        case transaction(Transaction, explains: Bool, spelt: Transaction)
        case receipt(BusinessRequest)
        indirect case table(TableRequest)
        indirect case queue(QueueRequest)
        /// A request that fits the OpenAPI file, but has no clear meaning.
        case refused(TenonError)
    }

    /// The `id` of the request, which the answer repeats unchanged; nil if the request has none.
    package let id: JSON?
    package let keyspace: String
    package let timeout: Duration
    /// Whether the request starts only after all earlier requests are answered.
    package let isToWait: Bool
    package let work: Work
    /// Whether the request must not run in a keyspace with a default TTL.
    var needsLastingValues = false
}

extension JSONRequest {
    private static let timeoutMillisecondsDefault = 5_000
    package static let timeoutMillisecondsMax = 600_000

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
        needsLastingValues = name == "txn" && json.hasStep(among: "enqueue")
    }

    /// Creates a request whose other fields have their defaults.
    package init(_ work: Work, in keyspace: String, timeout: Duration? = nil) {
        self.init(
            id: nil, keyspace: keyspace,
            timeout: timeout ?? .milliseconds(Self.timeoutMillisecondsDefault), isToWait: false,
            work: work)
    }

    /// Reads the field `timeoutMs`.
    package static func timeout(in json: JSON, or fallback: Duration? = nil) throws(InputError)
        -> Duration
    {
        try json.count("timeoutMs", 1...timeoutMillisecondsMax).map { .milliseconds($0) }
            ?? fallback ?? .milliseconds(timeoutMillisecondsDefault)
    }

    /// Whether a request uses a business key, a table or a queue. Its texts then contain JSON or
    /// keys, which no schema can describe.
    package static func usesRecords(_ json: JSON) -> Bool {
        guard case .string(let name) = json["op"] else { return false }
        return name == "receipt" || json["table"] ?? json["queue"] != nil
            || json.hasStep(among: "receipt", "enqueue", "finish")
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
            let addition = try json.addition()
            return json.refusal(of: addition).map(Work.refused)
                ?? .add(addition, spelt: json.spelling(of: .add(addition)))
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
            try accept(JSON.deletionFields)
            let range = try json.range()
            return try json.refusal(ofDeleting: range).map(Work.refused)
                ?? .deleteRange(from: range.from, to: range.to)
        case "scan":
            try accept(
                JSON.rangeFields + JSON.stalenessFields + ["reverse", "limit", "at", "page"])
            let page = try json.text("page")
            return .scan(
                try json.range(isReversed: try json.flag("reverse")),
                limit: try json.count("limit", 1...Limits.scanItemsMax) ?? 1_000,
                at: try json.version("at"), page: try page.map(token), try json.staleness())
        case "page":
            try accept(JSON.rangeFields + ["reverse", "limit", "at", "after"])
            return .page(
                try json.range(isReversed: try json.flag("reverse")),
                limit: try json.count("limit", 1...Limits.scanItemsMax) ?? 1_000,
                at: try json.version("at"), after: try json.continuation { PageCursor($0) })
        case "snapshot":
            try accept(["of", "hold"])
            let ranges = try json.ranges("of")
            return .snapshot(ranges.isEmpty ? [.everything] : ranges, holds: try json.flag("hold"))
        case "txn":
            try accept(["if", "scanned", "then", "else", "explain"])
            return try json.transaction()
        case "receipt":
            try accept(["key", "request"])
            return .receipt(try json.businessRequest())
        case "getRecord":
            try accept(["table", "record", "at"])
            let table = try json.table()
            let key = table.key(of: try json.recordID(in: table, named: "record"))
            return .get(key.tenonBytes, at: try json.version("at"), .none)
        default:
            if let request = try TableRequest(name, json) { return .table(request) }
            if let request = try QueueRequest(name, json) { return .queue(request) }
            throw InputError(
                "\"\(name)\" is no op; there are put, add, get, getMany, delete, deleteRange, scan, "
                    + "page, snapshot, txn, receipt, those of tables and queues in Records.md, and "
                    + "in `tenon pipe` also watch, unwatch, lock, renew and unlock")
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
}
