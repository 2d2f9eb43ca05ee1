import FoundationEssentials
import TenonClient
import TenonCore

/// The address of a web server.
struct WebOrigin: Hashable, Sendable {
    var usesTLS: Bool
    var host: String
    /// Nil for the port of the scheme.
    var port: Int?

    /// The value of the header `host`.
    var authority: String {
        (host.contains(":") ? "[\(host)]" : host) + (port.map { ":\($0)" } ?? "")
    }

    /// Whether the server is on this machine.
    var isLoopback: Bool {
        (try? Endpoint(authority + (port == nil ? ":80" : "")))?.isLoopback == true
    }

    /// Splits an address into its server and its escaped path. Returns nil if the address is not of
    /// HTTP or HTTPS.
    static func split(_ address: String) -> (origin: WebOrigin, path: String)? {
        guard let url = URL(string: address), let host = url.host(), !host.isEmpty,
            url.scheme == "http" || url.scheme == "https", (1...65_535).contains(url.port ?? 1)
        else { return nil }
        return (WebOrigin(usesTLS: url.scheme == "https", host: host, port: url.port), url.path())
    }
}

/// A request over HTTP. The path and the query are already escaped.
struct WebRequest: Sendable {
    var method: String
    var path: String
    var query = ""
    /// The headers, with names in lower case.
    var headers: [String: String] = [:]
    var body = Bytes()
    /// The largest body of the answer, in bytes.
    var answerBytesMax = 4 << 20
}

/// The whole answer to a ``WebRequest``.
struct WebAnswer: Sendable {
    var status: UInt
    /// The headers, with names in lower case.
    var headers: [String: String] = [:]
    var body = Bytes()

    var isSuccess: Bool { (200..<300).contains(status) }
}

/// The network and the clock, as an S3 client uses them. Tests replace both by a model.
protocol WebTransport: Sendable {
    /// Makes a single attempt.
    func send(_ request: WebRequest, to origin: WebOrigin) async throws -> WebAnswer
    func pause(for duration: Duration) async throws
    var now: ContinuousClock.Instant { get async }
}
