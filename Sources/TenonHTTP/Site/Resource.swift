import NIOHTTP1
import TenonCore

/// The resource that a path names.
enum Resource: Hashable, Sendable {
    case live, ready
    /// A file in the program. It contains no data of the cluster.
    case file(name: String)
    case redirection(to: String)
    case observation(Observation)
    case key(keyspace: String, Bytes)
    case scan(keyspace: String)
    case operation

    /// A path that shows the state of the node or of the cluster.
    enum Observation: String, CaseIterable, Sendable {
        case metrics = "/metrics"
        case status = "/v1/status"
        case cluster = "/v1/cluster"
        case events = "/v1/events"
        case slow = "/v1/slow"
        case history = "/v1/history"
        case overview = "/v1/overview"
        case whatIf = "/v1/what-if"
    }

    /// The proof that a request needs.
    enum Need {
        /// None. Load balancers have no certificate.
        case nothing
        /// The certificate that the transport demands.
        case transport
        /// A principal with any duty.
        case duty
        /// A service token, whose rights the leader of the tablet checks.
        case token
    }

    private static let fixed: [Substring: Resource] = [
        "/": .redirection(to: "/console"), "/console/": .redirection(to: "/console"),
        "/health/live": .live, "/health/ready": .ready, "/v1/op": .operation,
        "/v1/openapi.json": .file(name: "openapi.json"), "/console": .file(name: "console.html"),
        "/console/runbooks": .file(name: "runbooks.html"),
    ]

    /// Finds the resource of a path, and checks that it accepts `method`.
    init(_ method: HTTPMethod, path: Substring) throws(Response) {
        guard let found = try Resource.find(path) else {
            throw Response(.notFound, error: "noSuchPath", "see /v1/openapi.json for all paths")
        }
        guard found.methods.contains(method) else {
            let allowed = found.methods.map(\.rawValue).joined(separator: ", ")
            throw Response(.methodNotAllowed, error: "invalid", "this path accepts \(allowed)")
                .with("Allow", allowed)
        }
        self = found
    }

    private static func find(_ path: Substring) throws(Response) -> Resource? {
        if let resource = fixed[path] { return resource }
        if let observation = Observation(rawValue: String(path)) {
            return .observation(observation)
        }
        let parts = path.utf8.split(
            separator: UInt8(ascii: "/"), maxSplits: 4, omittingEmptySubsequences: false
        ).map(Substring.init)
        if parts.count == 3, parts.starts(with: ["", "console"]) {
            return SiteFile.exists(String(parts[2])) ? .file(name: String(parts[2])) : nil
        }
        guard parts.count > 3, parts.starts(with: ["", "v1", "kv"]) else { return nil }
        guard let keyspace = try RequestTarget.decode(parts[3].utf8).text, !keyspace.isEmpty else {
            throw .malformed("the path needs the name of a keyspace: /v1/kv/KEYSPACE/KEY")
        }
        guard parts.count == 5 else { return .scan(keyspace: keyspace) }
        guard !parts[4].isEmpty else {
            throw .malformed("the path needs a key: send requests for the empty key to /v1/op")
        }
        return .key(keyspace: keyspace, try RequestTarget.decode(parts[4].utf8))
    }

    private var methods: [HTTPMethod] {
        switch self {
        case .key: [.GET, .HEAD, .PUT, .DELETE]
        case .operation: [.POST]
        default: [.GET, .HEAD]
        }
    }

    var need: Need {
        switch self {
        case .live, .ready: .nothing
        case .file, .redirection: .transport
        case .observation: .duty
        case .key, .scan, .operation: .token
        }
    }

    /// Returns the largest body of a request, in bytes. The largest transaction has a third more
    /// bytes in base64.
    func bodyBytesMax(for method: HTTPMethod) -> Int {
        if self == .operation { return Limits.transactionBytesMax * 3 / 2 }
        return method == .PUT ? Limits.valueBytesMax : 0
    }
}
