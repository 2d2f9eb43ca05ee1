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
    /// The upgrade of a connection to frames.
    case frames
    case watch(keyspace: String)
    case lock(keyspace: String, Bytes)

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
        case load = "/v1/load"
        case day = "/v1/day"
    }

    /// The proof that a request needs.
    enum Need {
        /// None. Load balancers, and browsers that follow an alert, have no certificate.
        case nothing
        /// A principal with any duty.
        case duty
        /// A service token, whose rights the leader of the tablet checks.
        case token
    }

    private static let fixed: [Substring: Resource] = [
        "/": .redirection(to: "/console"), "/console/": .redirection(to: "/console"),
        "/health/live": .live, "/health/ready": .ready, "/v1/op": .operation,
        "/v1/frames": .frames,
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
        let bytes = Array(String(path).utf8)
        if let (keyspace, key) = try split(bytes, after: "/v1/kv/") {
            guard let key else { return .scan(keyspace: keyspace) }
            guard !key.isEmpty else {
                throw .malformed("the path needs a key: send requests for the empty key to /v1/op")
            }
            return .key(keyspace: keyspace, key)
        }
        if let resource = fixed[path] { return resource }
        if let (keyspace, key) = try split(bytes, after: "/v1/watch/") {
            guard key == nil else { throw .malformed("use /v1/watch/KEYSPACE?key=KEY") }
            return .watch(keyspace: keyspace)
        }
        if let (keyspace, key) = try split(bytes, after: "/v1/lock/") {
            guard let key, !key.isEmpty else {
                throw .malformed("the path needs a key: /v1/lock/KEYSPACE/KEY")
            }
            return .lock(keyspace: keyspace, key)
        }
        if path.hasPrefix("/console/") {
            let name = String(path.dropFirst("/console/".count))
            return SiteFile.exists(name) ? .file(name: name) : nil
        }
        return Observation(rawValue: String(path)).map(Resource.observation)
    }

    /// Reads `KEYSPACE` or `KEYSPACE/KEY` after `start`. Returns nil if the path has another start.
    private static func split(_ path: [UInt8], after start: String) throws(Response)
        -> (String, Bytes?)?
    {
        guard path.starts(with: start.utf8) else { return nil }
        let rest = path[start.utf8.count...]
        let end = rest.firstIndex(of: UInt8(ascii: "/")) ?? path.count
        guard let keyspace = try RequestTarget.decode(rest[..<end]).text, !keyspace.isEmpty else {
            throw .malformed("the path needs the name of a keyspace: \(start)KEYSPACE")
        }
        return (keyspace, end < path.count ? try RequestTarget.decode(rest[(end + 1)...]) : nil)
    }

    private var methods: [HTTPMethod] {
        switch self {
        case .key: [.GET, .HEAD, .PUT, .DELETE]
        case .operation: [.POST]
        case .frames: [.GET]
        case .watch: [.GET, .POST]
        case .lock: [.POST, .PUT, .DELETE]
        default: [.GET, .HEAD]
        }
    }

    var need: Need {
        switch self {
        case .live, .ready, .file, .redirection: .nothing
        case .observation: .duty
        case .key, .scan, .operation, .frames, .watch, .lock: .token
        }
    }

    /// Returns the largest body of a request, in bytes.
    func bodyBytesMax(for method: HTTPMethod) -> Int {
        switch (self, method) {
        case (.operation, _): FrameReader.lengthMax
        case (.key, .PUT), (.watch, .POST): Limits.valueBytesMax
        default: 0
        }
    }
}
