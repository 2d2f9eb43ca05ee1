import TenonCore

@testable import TenonBackup

/// A web without sockets, under virtual time.
actor ModelWeb: WebTransport {
    typealias Server = @Sendable (WebRequest, _ elapsed: Duration) throws -> WebAnswer

    private let begin = ContinuousClock.now
    private let server: Server
    private(set) var requests: [WebRequest] = []
    /// The address of each request, without its query.
    private(set) var addresses: [String] = []
    private(set) var pauses: [Duration] = []

    init(_ server: @escaping Server = { _, _ in .done }) { self.server = server }

    var elapsed: Duration { pauses.reduce(.zero, +) }
    var now: ContinuousClock.Instant { begin + elapsed }

    func pause(for duration: Duration) { pauses.append(duration) }

    func send(_ request: WebRequest, to origin: WebOrigin) throws -> WebAnswer {
        requests.append(request)
        addresses.append(origin.authority + request.path)
        return try server(request, elapsed)
    }

    /// Returns `s3://bank/t` in this web, with a key in its variables.
    nonisolated func target(_ variables: [String: String] = [:]) throws -> S3Target {
        let usual = [
            "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
            "AWS_ENDPOINT_URL": "https://s3.test",
        ]
        return try S3Target("s3://bank/t", environment: usual.merging(variables) { $1 }, over: self)
    }
}

extension WebAnswer {
    static let done = WebAnswer(status: 200)

    static func error(_ status: UInt, _ code: String, _ more: String = "") -> WebAnswer {
        WebAnswer(status: status, body: Bytes("<Error><Code>\(code)</Code>\(more)</Error>"))
    }
}

extension WebRequest {
    var keyID: String { scope[1] }
    var region: String { scope[3] }

    private var scope: [String] {
        (headers["authorization"] ?? "").split { $0 == "=" || $0 == "/" }.map(String.init)
    }
}
