import NIOCore
import NIOHTTP1
import TenonCore
import TenonOperations
import TenonText

/// A request whose head has passed all checks.
final class AdmittedRequest: Sendable {
    let head: HTTPRequestHead
    let target: RequestTarget
    let resource: Resource
    let visitor: Visitor
    let body: [UInt8]

    init(
        head: HTTPRequestHead, target: RequestTarget, resource: Resource, visitor: Visitor,
        body: [UInt8] = []
    ) {
        self.head = head
        self.target = target
        self.resource = resource
        self.visitor = visitor
        self.body = body
    }

    /// Returns the request with its complete body.
    func with(_ body: [UInt8]) -> AdmittedRequest {
        guard !body.isEmpty else { return self }
        return AdmittedRequest(
            head: head, target: target, resource: resource, visitor: visitor, body: body)
    }
}

/// Answers the requests to a node's HTTP address.
struct Site: Sendable {
    let observer: NodeObserver
    let gatekeeper: Gatekeeper
    let gateway: Gateway

    /// Checks the head of a request.
    ///
    /// - Throws: the answer for a request that may not run. Its body need not be read.
    func admit(_ head: HTTPRequestHead, on transport: Transport, after last: inout Admission?)
        throws(Response) -> AdmittedRequest
    {
        let target = RequestTarget(head.uri)
        let resource = try Resource(head.method, path: target.path)
        var headers = head.headers
        if let host = target.authority { headers.replaceOrAdd(name: "Host", value: String(host)) }
        let visitor = try gatekeeper.admit(
            headers, needing: resource.need, on: transport, at: observer.time, after: &last)
        try Self.requireWholeBody(headers)
        if case .operation = resource {
            let type = head.headers.first(name: "Content-Type")?.prefix { $0 != ";" && $0 != " " }
            // A form on a web page can send other types without the browser asking first.
            guard type?.lowercased() == Response.jsonType else {
                throw Response(
                    .unsupportedMediaType, error: "invalid",
                    "this path needs the header `Content-Type: application/json`")
            }
        }
        return AdmittedRequest(head: head, target: target, resource: resource, visitor: visitor)
    }

    /// Refuses a body that differs from the value (RFC 9110, section 14.5; RFC 9112, section 6.1).
    private static func requireWholeBody(_ headers: HTTPHeaders) throws(Response) {
        guard !headers.contains(name: "Content-Range") else {
            throw .malformed("a write replaces the whole value: send it without Content-Range")
        }
        let codings = headers[canonicalForm: "Transfer-Encoding"]
        guard codings.allSatisfy({ $0.lowercased() == "chunked" }) else {
            throw .malformed("the Transfer-Encoding is unknown: use only chunked")
        }
    }

    /// Returns the answer if it needs no work; otherwise nil. So a health check never waits for a
    /// thread that computes other answers.
    func immediateAnswer(to request: AdmittedRequest) -> Response? {
        switch request.resource {
        case .live:
            observer.isLive
                ? .alive
                : Response(
                    .serviceUnavailable, error: "unavailable",
                    "the node's event loop has not run for 10 s: restart the node")
        case .ready: readiness(observer.unreadyReasons)
        case .file(let name): SiteFile.response(name)
        case .redirection(let path): .redirection(to: path)
        case .observation, .key, .scan, .operation, .frames, .watch, .lock: nil
        }
    }

    private func readiness(_ reasons: [String]) -> Response {
        guard !reasons.isEmpty else { return .alive }
        return Response(.serviceUnavailable, error: "unavailable", reasons.joined(separator: "; "))
    }

    /// Returns the answer to a request without an immediate answer.
    ///
    /// - Parameter stream: takes the events of a watch; nil for all other requests.
    func answer(_ request: AdmittedRequest, into stream: EventStream? = nil) async -> Response {
        do {
            guard case .observation(let observation) = request.resource else {
                return try await gateway.answer(request, into: stream, at: observer.moment)
            }
            return try await answer(observation, request) ?? .starting
        } catch {
            return error
        }
    }

    /// Returns nil while the node reads its data folder.
    private func answer(_ observation: Resource.Observation, _ request: AdmittedRequest)
        async throws(Response) -> Response?
    {
        let name = observer.name
        switch observation {
        case .metrics:
            return await observer.metrics().map {
                Response(type: "text/plain; version=0.0.4; charset=utf-8", $0)
            }
        case .status: return await observer.status().map { Response(json: $0) }
        case .events:
            return Response(json: ["events": .array(observer.events.map { $0.json(on: name) })])
        case .slow:
            let operations = observer.slowOperations.map { $0.json(on: name) }
            return Response(json: ["operations": .array(operations)])
        case .history: return Response(json: observer.history.json)
        case .cluster, .overview, .whatIf, .load, .day:
            return try await observer.surveyor?.answer(
                observation, request.target, for: request.visitor.rights)
        }
    }
}
