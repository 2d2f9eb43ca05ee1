import NIOCore
import NIOHTTP1
import TenonEtcd
import TenonText

/// An answer that is no gRPC.
struct WebPage {
    var status = HTTPResponseStatus.ok
    var contentType = "application/json"
    var body: ByteBuffer
}

extension WebPage {
    init(_ status: HTTPResponseStatus, _ json: JSON) {
        self.init(status: status, body: ByteBuffer(string: json.text + "\n"))
    }

    /// Creates the end of a call in JSON, in etcd's form.
    init(_ error: EtcdError, isStream: Bool = false) {
        let (code, text) = (JSON.integer(error.code.rawValue), JSON.string(error.description))
        let status = error.code.httpStatus
        let json: JSON =
            isStream
            ? ["error": ["grpc_code": code, "http_code": .integer(status.code), "message": text]]
            : ["error": text, "code": code, "message": text]
        self = error.code == .ok ? WebPage(body: ByteBuffer()) : WebPage(status, json)
    }
}

extension EtcdError.Code {
    fileprivate var httpStatus: HTTPResponseStatus {
        switch self {
        case .ok: .ok
        case .cancelled: .requestTimeout
        case .invalidArgument, .failedPrecondition, .outOfRange: .badRequest
        case .deadlineExceeded: .gatewayTimeout
        case .notFound: .notFound
        case .permissionDenied: .forbidden
        case .resourceExhausted: .tooManyRequests
        case .unimplemented: .notImplemented
        case .unknown, .internal: .internalServerError
        case .unavailable: .serviceUnavailable
        case .unauthenticated: .unauthorized
        }
    }
}
