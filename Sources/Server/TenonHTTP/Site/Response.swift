import NIOHTTP1
import TenonClient
import TenonCore
import TenonRequests
import TenonText

/// An answer to an HTTP request. A failure is an answer, too, so it can be thrown.
struct Response: Error, Sendable {
    var status: HTTPResponseStatus
    /// The header `Content-Type`.
    let type: String
    let body: Bytes
    /// The version for the header `ETag`.
    var version: Version?
    /// The client for the frames that follow this answer; nil if the connection keeps to HTTP.
    var frameClient: GatewayClients.Entry?
    /// The further headers. They never contain text of a request.
    private(set) var headers = HTTPHeaders()

    init(_ status: HTTPResponseStatus = .ok, type: String, body: Bytes, version: Version? = nil) {
        self.status = status
        self.type = type
        self.body = body
        self.version = version
    }

    init(_ status: HTTPResponseStatus = .ok, type: String, _ bytes: some Sequence<UInt8>) {
        self.init(status, type: type, body: Bytes(Array(bytes)))
    }

    init(_ status: HTTPResponseStatus = .ok, json: JSON) {
        self.init(status, type: Response.jsonType, json.bytes + [UInt8(ascii: "\n")])
    }

    static let jsonType = "application/json"

    /// Creates the answer to a request that has changed nothing.
    ///
    /// - Parameter error: the name of the cause, for programs.
    init(_ status: HTTPResponseStatus, error: String, _ message: String) {
        self.init(
            status,
            json: [
                "ok": false, "error": .string(error), "outcome": "notApplied",
                "message": .string(message),
            ])
        if status == .serviceUnavailable { headers.add(name: "Retry-After", value: "1") }
    }

    /// Creates the answer to a failed call of the client library.
    ///
    /// - Parameter id: the `id` of the request, if it has one.
    init(_ error: TenonError, id: JSON? = nil) {
        self.init(error.status, json: JSONRequest.echoing(id, in: AnswerJSON.failure(error)))
        guard status == .serviceUnavailable || status == .tooManyRequests else { return }
        let seconds = (error.retryAfter?.components.seconds ?? 0) + 1
        headers.add(name: "Retry-After", value: "\(seconds)")
    }

    /// Returns the answer to a request that has a wrong form.
    static func malformed(_ message: String) -> Response {
        Response(.badRequest, error: "invalid", message)
    }

    /// Returns the answer to a request that the node cannot take at the moment.
    static func busy(_ message: String) -> Response {
        Response(.serviceUnavailable, error: "overloaded", message + ": try again in a second")
    }

    static func redirection(to path: String) -> Response {
        Response(.found, type: "text/plain", []).with("Location", path)
    }

    static let alive = Response(json: ["ok": true])
    static let starting = Response(TenonError.starting)

    /// Replaces a large answer while other clients do not read theirs. The answer may belong to a
    /// write that has run.
    static let withheld = Response(
        TenonError(
            .overloaded, .unknown,
            "the answer does not fit beside unread answers: repeat a read, or repeat a write with its "
                + "Idempotency-Key"))

    /// Returns this answer with another header.
    func with(_ name: String, _ value: String) -> Response {
        precondition(value.utf8.allSatisfy { $0 >= 0x20 }, "the header \(name) has a control byte")
        var response = self
        response.headers.add(name: name, value: value)
        return response
    }
}

extension TenonError {
    static let starting = TenonError(
        .unavailable, .notApplied, "the node is starting: try again, or ask another node")

    /// The status of the answer. Only 409 and 504 mean that a write may have happened.
    var status: HTTPResponseStatus {
        if kind == .sessionExpired { return .conflict }
        if outcome == .unknown { return kind == .invalid ? .conflict : .gatewayTimeout }
        return switch kind {
        case .conditionFailed, .lockLost: .preconditionFailed
        case .denied: .forbidden
        case .historyGone: .gone
        case .tooLarge: .payloadTooLarge
        case .invalid, .malformedValue, .notUnique, .keyReused: .unprocessableEntity
        case .overloaded, .conflict: .tooManyRequests
        case .diskFull, .quotaExceeded: .insufficientStorage
        default: .serviceUnavailable
        }
    }
}
