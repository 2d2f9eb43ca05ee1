import NIOHTTP1
import TenonClient
import TenonCore
import TenonDispatch
import TenonOperations
import TenonRequests
import TenonText
import TenonWire

/// Reads and writes keys for HTTP requests, as a client of the node's own cluster.
struct Gateway: Sendable {
    /// The largest size of the values in the answer to a `getMany`, in bytes. The answer to a
    /// `txn` may be as large as the JSON of such values.
    private static let readBytesMax = 8 << 20
    /// The largest number of JSON values in a request. The largest transaction has about 30,000.
    private static let valuesMax = 100_000
    private static let notFound = Response(.notFound, error: "notFound", "the key has no value")

    let clients: GatewayClients
    /// The clients on the event loop of the connections, for frames.
    let frameClients: GatewayClients
    private let answers: AnswerPool

    /// - Parameter answerBytesMax: the memory for the values that running requests have read.
    init(clients: GatewayClients, frameClients: GatewayClients, answerBytesMax: Int) {
        self.frameClients = frameClients
        self.clients = clients
        answers = AnswerPool(bytesMax: answerBytesMax)
    }

    /// Runs a request for data.
    ///
    /// - Parameter stream: takes the events of a watch; nil for all other requests.
    func answer(_ request: AdmittedRequest, into stream: EventStream?, at moment: ClusterMoment)
        async throws(Response) -> Response
    {
        try EpochHeader.check(request.head.headers, against: moment.epoch)
        switch (request.resource, stream) {
        case (.watch(let keyspace), let stream?):
            let call = try WatchCall(request)
            return try await using(keyspace, for: request, at: moment) { keys, context in
                await call.run(on: keys.with(context), into: stream)
            }
        case (.frames, _): return try upgrade(request, at: moment)
        case (.lock(let keyspace, let key), _):
            let call = try JSONLock(request, key: key)
            return try await using(keyspace, for: request, at: moment, writing: call.write) {
                keys, context throws(TenonError) in try await call.answer(on: keys, context)
            }
        default:
            let call = try Gateway.call(of: request)
            let work = Gateway.completed(call.work, by: request)
            return try await using(
                call.keyspace, for: request, id: call.id, at: moment, writing: work.write
            ) { keys, context throws(TenonError) in
                if request.head.headers.contains(name: "Idempotency-Key") {
                    try work.checkForIdempotencyKey()
                }
                return try await Gateway.perform(
                    work, of: call, on: keys.with(context), for: request)
            }
        }
    }

    /// Runs `body` with the client of the request's token, and with the context from its headers.
    ///
    /// - Parameter write: the write that an idempotency key stands for; nil if there is none.
    private func using(
        _ keyspace: String, for request: AdmittedRequest, id: JSON? = nil, at moment: ClusterMoment,
        writing write: @autoclosure () -> Operation? = nil,
        _ body: (Keyspace, CallContext) async throws(TenonError) -> Response
    ) async throws(Response) -> Response {
        let headers = request.head.headers
        let key = try headers.first(name: "Idempotency-Key").map(Gateway.idempotencyKey)
        let trace = headers.first(name: "traceparent").flatMap(TraceContext.init) ?? .none
        let entry = try clients.take(request.visitor.token)
        defer { entry.giveBack() }
        do throws(TenonError) {
            return try await run(
                write(), once: key, of: request.visitor.name, at: moment, trace: trace
            ) {
                context throws(TenonError) in
                try await body(entry.client.keyspace(keyspace), context)
            }
        } catch {
            return Response(error, id: id)
        }
    }

    /// Runs `body` with the context of a request.
    ///
    /// - Parameter write: the write that `key` stands for; nil for a read.
    func run<Answer>(
        _ write: @autoclosure () -> Operation?, once key: IdempotencyKey?, of principal: String,
        at moment: ClusterMoment, trace: TraceContext = .none,
        _ body: (CallContext) async throws(TenonError) -> Answer
    ) async throws(TenonError) -> Answer {
        func attempt(_ session: Session?) async throws(TenonError) -> Answer {
            let context = CallContext(
                session: session, trace: trace, readBytesMax: Gateway.readBytesMax,
                claim: AnswerPool.Claim(on: answers))
            defer { context.claim?.releaseAll() }
            return try await body(context)
        }
        guard let key, let write = write() else { return try await attempt(nil) }
        return try await key.run(write, of: principal, at: moment, attempt)
    }

    private static func idempotencyKey(_ header: String) throws(Response) -> IdempotencyKey {
        guard let key = IdempotencyKey(header) else {
            throw .malformed("the header Idempotency-Key needs a UUID of version 7")
        }
        return key
    }

    /// Returns the work with the parts of a request for a key that JSON has no cheap form for.
    private static func completed(_ work: JSONRequest.Work, by request: AdmittedRequest)
        -> JSONRequest.Work
    {
        guard case .key = request.resource else { return work }
        var presence: Condition? { request.head.headers["If-Match"] == ["*"] ? .present : nil }
        return switch work {
        case .put(let key, _, let condition): .put(key, Bytes(request.body), presence ?? condition)
        case .delete(let key, let condition): .delete(key, presence ?? condition)
        default: work
        }
    }

    private static func perform(
        _ work: JSONRequest.Work, of call: JSONRequest, on keys: Keyspace,
        for request: AdmittedRequest
    ) async throws(TenonError) -> Response {
        guard case .key = request.resource else {
            return Response(
                json: JSONRequest.echoing(call.id, in: try await call.perform(on: keys)))
        }
        switch work {
        case .get(let key, let at, let staleness):
            let read = try await keys.read(key, at: at, staleness: staleness, timeout: call.timeout)
            guard let value = read.value else { return notFound }
            return answer(value, to: request.head.headers)
        case .put(let key, let value, let condition):
            let written = try await keys.write(key, value, if: condition, timeout: call.timeout)
            var response = Response(json: AnswerJSON.written(written))
            response.version = written.value
            return response
        case .delete(let key, let condition):
            let deleted = try await keys.delete(key, if: condition, timeout: call.timeout)
            return Response(json: AnswerJSON.deleted(deleted))
        default: return Response(json: try await call.perform(on: keys))
        }
    }

    /// Returns a value, unless a condition of the request excludes its version.
    private static func answer(_ value: StoredValue, to headers: HTTPHeaders) -> Response {
        var tag: String { "\"\(value.version.rawValue)\"" }
        func names(_ header: String, _ tags: String...) -> Bool {
            headers[canonicalForm: header].contains { $0 == "*" || tags.contains(String($0)) }
        }
        guard !headers.contains(name: "If-Match") || names("If-Match", tag) else {
            return Response(.preconditionFailed, error: "conditionFailed", "the version is \(tag)")
        }
        // A proxy that compresses an answer marks its tag as weak.
        let isKnown =
            headers.contains(name: "If-None-Match") && names("If-None-Match", tag, "W/" + tag)
        return Response(
            isKnown ? .notModified : .ok, type: "application/octet-stream",
            body: isKnown ? Bytes() : value.bytes, version: value.version)
    }

    // MARK: Requests

    /// Returns the call that a request stands for. The call of a `PUT` lacks its value, which
    /// stays in the body of the request.
    static func call(of request: AdmittedRequest) throws(Response) -> JSONRequest {
        let json: JSON
        switch request.resource {
        case .key(let keyspace, let key):
            if let work = plainWork(of: request, on: key) { return JSONRequest(work, in: keyspace) }
            json = .object(
                try members(ofKeyRequest: request) + [
                    .init("keyspace", .string(keyspace)), .init("key", bytes: key),
                ])
        case .scan(let keyspace):
            let names = ["prefix", "from", "to", "limit", "reverse", "page", "at", "staleMs"]
            json = .object(
                try request.target.members(allowing: names) + [
                    .init("op", "scan"), .init("keyspace", .string(keyspace)),
                ])
        default: json = try body(of: request)
        }
        return try call(of: json, on: request.resource)
    }

    static func call(of json: JSON, on resource: Resource, defaultTimeout: Duration? = nil)
        throws(Response) -> JSONRequest
    {
        do {
            return try JSONRequest(json, defaultTimeout: defaultTimeout)
        } catch {
            guard hasFaultBeyondSchema(json, on: resource) else {
                throw .malformed(error.description)
            }
            throw Response(.unprocessableEntity, error: "invalid", error.description)
        }
    }

    /// Returns the work for a key if the request has no options to parse; otherwise nil.
    private static func plainWork(of request: AdmittedRequest, on key: Bytes) -> JSONRequest.Work? {
        guard !request.target.hasQuery else { return nil }
        var hasCondition: Bool {
            ["If-Match", "If-None-Match"].contains { request.head.headers.contains(name: $0) }
        }
        return switch request.head.method {
        case .PUT: hasCondition ? nil : .put(key, Bytes(), .none)
        case .DELETE: hasCondition ? nil : .delete(key, .none)
        default: .get(key, at: nil, .none)
        }
    }

    /// Whether a request has a fault that the OpenAPI file cannot describe: a forged page token, or
    /// parameters that exclude each other. The status 400 is only for violations of that file.
    private static func hasFaultBeyondSchema(_ json: JSON, on resource: Resource) -> Bool {
        if JSONRequest.usesRecords(json) { return true }
        if case .string(let page) = json["page"], (try? AnswerJSON.token(page)) == nil {
            return true
        }
        if json["op"] == "page", case .string(let cursor) = json["after"], PageCursor(cursor) == nil
        {
            return true
        }
        let given = ["prefix", "from", "to"].map { json[$0] ?? json[$0 + "64"] != nil }
        return resource != .operation && given[0] && (given[1] || given[2])
    }

    /// Returns the JSON in the body of a request.
    static func content(of body: [UInt8]) throws(Response) -> JSON {
        do {
            return try JSONParser.parse(body[...], valuesMax: valuesMax)
        } catch {
            throw .malformed("the body is not JSON: \(error)")
        }
    }

    private static func body(of request: AdmittedRequest) throws(Response) -> JSON {
        _ = try request.target.parameters(allowing: [])
        guard !request.head.headers.contains(where: { $0.name.lowercased().hasPrefix("if-") })
        else {
            throw .malformed("this path takes a condition in the body, not in a header")
        }
        return try content(of: request.body)
    }

    private static func members(ofKeyRequest request: AdmittedRequest) throws(Response)
        -> [JSON.Member]
    {
        let operation: [JSON.Member]
        switch request.head.method {
        case .PUT: operation = [.init("op", "put"), .init("value", "")]
        case .DELETE: operation = [.init("op", "delete")]
        default:
            return try request.target.members(allowing: ["at", "staleMs"]) + [
                .init("op", "get")
            ]
        }
        return try operation + request.target.members(allowing: [])
            + condition(in: request.head.headers)
    }

    /// Returns the condition of a write as a member of a JSON request; no member for none.
    private static func condition(in headers: HTTPHeaders) throws(Response) -> [JSON.Member] {
        switch (headers["If-Match"], headers["If-None-Match"]) {
        case ([], []), (["*"], []): return []
        case ([], ["*"]): return [.init("if", ["absent": true])]
        case (let tags, []) where tags.count == 1:
            return [.init("if", ["version": .string(tags[0].filter { $0 != "\"" })])]
        default:
            throw Response(
                .unprocessableEntity, error: "invalid",
                "a write accepts `If-Match: \"VERSION\"`, `If-Match: *` or `If-None-Match: *`")
        }
    }
}

extension IdempotencyKey {
    /// Runs a write at a node, whose own clock may be the wrong one.
    func run<Answer>(
        _ write: Operation, of principal: String, at moment: ClusterMoment,
        _ attempt: (Session) async throws(TenonError) -> Answer
    ) async throws(TenonError) -> Answer {
        guard moment.isAgreed || !isAhead(of: moment.time) else { throw .starting }
        return try await run(write, of: principal, at: moment.time, attempt)
    }
}
