import NIOHTTP1
import TenonClient
import TenonCore
import TenonDispatch
import TenonRequests
import TenonText
import TenonWire

/// Reads and writes keys for HTTP requests, as a client of the node's own cluster.
struct Gateway: Sendable {
    /// The largest size of the values in the answer to a `getMany` or a `txn`, in bytes.
    private static let readBytesMax = 8 << 20
    /// The largest number of JSON values in a request. The largest transaction has about 30,000.
    private static let valuesMax = 100_000

    let clients: GatewayClients

    /// Runs a request for data. `time` is the time of the cluster.
    func answer(_ request: AdmittedRequest, at time: WallTime) async throws(Response) -> Response {
        let (call, headers) = (try Gateway.call(of: request), request.head.headers)
        let key = try headers.first(name: "Idempotency-Key").map(IdempotencyKey.init)
        let context = CallContext(
            session: try key?.session(of: request.visitor.name, at: time),
            trace: headers.first(name: "traceparent").flatMap(TraceContext.init) ?? .none,
            readBytesMax: Gateway.readBytesMax)
        let keys = try await clients.take(request.visitor.token).keyspace(call.keyspace)
        let response: Response
        do {
            response = try await Gateway.perform(call, on: keys.with(context), for: request)
        } catch {
            response = Response(error, id: call.id)
        }
        await clients.giveBack(request.visitor.token)
        return response
    }

    private static func perform(
        _ call: JSONRequest, on keys: Keyspace, for request: AdmittedRequest
    )
        async throws(TenonError) -> Response
    {
        guard case .key = request.resource else {
            return Response(
                json: JSONRequest.echoing(call.id, in: try await call.perform(on: keys)))
        }
        // A JSON request has no form for this condition.
        let presence: Condition? = request.head.headers["If-Match"] == ["*"] ? .present : nil
        switch call.work {
        case .get(let key, let at, let staleness):
            let read = try await keys.read(key, at: at, staleness: staleness, timeout: call.timeout)
            guard let value = read.value else {
                return Response(.notFound, error: "notFound", "the key has no value")
            }
            return answer(value, to: request.head.headers)
        case .put(let key, _, let condition):
            let written = try await keys.write(
                key, Bytes(request.body), if: presence ?? condition, timeout: call.timeout)
            return Response(json: AnswerJSON.written(written)).with("ETag", written.value.entityTag)
        case .delete(let key, let condition):
            let deleted = try await keys.delete(
                key, if: presence ?? condition, timeout: call.timeout)
            return Response(json: AnswerJSON.deleted(deleted))
        default: return Response(json: try await call.perform(on: keys))
        }
    }

    /// Returns a value, unless a condition of the request excludes its version.
    private static func answer(_ value: StoredValue, to headers: HTTPHeaders) -> Response {
        let tag = value.version.entityTag
        func names(_ header: String, _ tags: String...) -> Bool {
            headers[canonicalForm: header].contains { $0 == "*" || tags.contains(String($0)) }
        }
        guard !headers.contains(name: "If-Match") || names("If-Match", tag) else {
            return Response(.preconditionFailed, error: "conditionFailed", "the version is \(tag)")
        }
        // A proxy that compresses an answer marks its tag as weak.
        let isKnown = names("If-None-Match", tag, "W/" + tag)
        return Response(
            isKnown ? .notModified : .ok, type: "application/octet-stream",
            isKnown ? [] : value.bytes.array
        ).with("ETag", tag)
    }

    // MARK: Requests

    /// Returns the call that a request stands for. The call of a `PUT` lacks its value, which
    /// stays in the body of the request.
    static func call(of request: AdmittedRequest) throws(Response) -> JSONRequest {
        let json: JSON
        switch request.resource {
        case .key(let keyspace, let key):
            json = .object(
                try members(ofKeyRequest: request) + [
                    .init("keyspace", .string(keyspace)), .init("key", bytes: key),
                ])
        case .scan(let keyspace):
            let names = ["prefix", "from", "to", "limit", "reverse", "page", "at", "staleMs"]
            json = .object(
                try members(of: request.target, allowing: names) + [
                    .init("op", "scan"), .init("keyspace", .string(keyspace)),
                ])
        default: json = try body(of: request)
        }
        do {
            return try JSONRequest(json)
        } catch {
            guard hasFaultBeyondSchema(json, of: request) else {
                throw .malformed(error.description)
            }
            throw Response(.unprocessableEntity, error: "invalid", error.description)
        }
    }

    /// Whether a request has a fault that the OpenAPI file cannot describe: a forged page token, or
    /// parameters that exclude each other. The status 400 is only for violations of that file.
    private static func hasFaultBeyondSchema(_ json: JSON, of request: AdmittedRequest) -> Bool {
        if case .string(let page) = json["page"], (try? AnswerJSON.token(page)) == nil {
            return true
        }
        let given = ["prefix", "from", "to"].map { json[$0] ?? json[$0 + "64"] != nil }
        return request.resource != .operation && given[0] && (given[1] || given[2])
    }

    private static func body(of request: AdmittedRequest) throws(Response) -> JSON {
        _ = try request.target.parameters(allowing: [])
        guard !request.head.headers.contains(where: { $0.name.lowercased().hasPrefix("if-") })
        else {
            throw .malformed("this path takes a condition in the body, not in a header")
        }
        do {
            return try JSONParser.parse(request.body[...], valuesMax: valuesMax)
        } catch {
            throw .malformed("the body is not JSON: \(error)")
        }
    }

    private static func members(ofKeyRequest request: AdmittedRequest) throws(Response)
        -> [JSON.Member]
    {
        let operation: [JSON.Member]
        switch request.head.method {
        case .PUT: operation = [.init("op", "put"), .init("value", "")]
        case .DELETE: operation = [.init("op", "delete")]
        default:
            return try members(of: request.target, allowing: ["at", "staleMs"]) + [
                .init("op", "get")
            ]
        }
        return try operation + members(of: request.target, allowing: [])
            + condition(in: request.head.headers)
    }

    /// Returns the parameters of a query as members of a JSON request.
    private static func members(of target: RequestTarget, allowing names: [String]) throws(Response)
        -> [JSON.Member]
    {
        try target.parameters(allowing: names + ["timeoutMs"]).map { name, value in
            let text = value.text ?? ""
            return switch name {
            case "prefix", "from", "to": JSON.Member(name, bytes: value)
            case "limit", "timeoutMs": JSON.Member(name, .number(text))
            case "staleMs": JSON.Member("staleWithinMs", .number(text))
            case "reverse": JSON.Member(name, Bool(text).map(JSON.bool) ?? .string(text))
            default: JSON.Member(name, .string(text))
            }
        }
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

extension Version {
    /// The version as the value of a header `ETag`.
    fileprivate var entityTag: String { "\"\(rawValue)\"" }
}
