import NIOCore
import NIOHTTP1
import TenonClient
import TenonRequests
import TenonText

/// An answer to an HTTP request. A failure is an answer, too, so it can be thrown.
struct Response: Error, Sendable {
    var status: HTTPResponseStatus
    var headers: HTTPHeaders
    var body: ByteBuffer

    init(_ status: HTTPResponseStatus = .ok, type: String, _ bytes: some Sequence<UInt8>) {
        self.status = status
        headers = ["Content-Type": type]
        body = ByteBuffer(bytes: bytes)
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

    static let starting = Response(
        .serviceUnavailable, error: "unavailable",
        "the node is starting: try again, or ask another node")

    /// Returns this answer with another header.
    func with(_ name: String, _ value: String) -> Response {
        var response = self
        response.headers.add(name: name, value: value)
        return response
    }
}

extension TenonError {
    /// The status of the answer. Only 409 and 504 mean that a write may have happened.
    var status: HTTPResponseStatus {
        if kind == .sessionExpired { return .conflict }
        if outcome == .unknown { return kind == .invalid ? .conflict : .gatewayTimeout }
        return switch kind {
        case .conditionFailed: .preconditionFailed
        case .denied: .forbidden
        case .historyGone: .gone
        case .tooLarge: .payloadTooLarge
        case .invalid: .unprocessableEntity
        case .overloaded, .conflict: .tooManyRequests
        case .diskFull: .insufficientStorage
        default: .serviceUnavailable
        }
    }
}
