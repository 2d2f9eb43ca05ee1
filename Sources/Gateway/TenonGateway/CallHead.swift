import NIOCore
import NIOHPACK
import NIOHTTP1
import TenonEtcd

/// The header fields of a request that the gateway reads, in either version of HTTP.
struct CallHead {
    /// The job of a request that is no gRPC.
    enum WebJob {
        case page(WebPage)
        case call(EtcdMethod)
    }

    /// The longest timeout in nanoseconds, about 36 years. Longer ones would overflow.
    private static let timeoutMax: Int64 = 1 << 60

    private(set) var verb = ""
    private(set) var target = ""
    /// The host and port that the client has dialled.
    private(set) var authority = ""
    /// The service token; empty for none.
    private(set) var token = ""
    private(set) var isGRPC = false
    private(set) var expectsContinue = false
    private var timeout: String?
    private var hasOrigin = false

    init(_ headers: HPACKHeaders) {
        for (name, value, _) in headers { read(name, value) }
    }

    init(_ head: HTTPRequestHead) {
        for (name, value) in head.headers { read(name.lowercased(), value) }
        (verb, target, isGRPC) = (head.method.rawValue, head.uri, false)
    }

    /// Returns the end of the time that `grpc-timeout` gives to the call.
    func deadline(after start: NIODeadline) throws(EtcdError) -> NIODeadline? {
        guard let timeout else { return nil }
        let unit: TimeAmount? =
            switch timeout.utf8.last.map(Unicode.Scalar.init) {
            case "H": .hours(1)
            case "M": .minutes(1)
            case "S": .seconds(1)
            case "m": .milliseconds(1)
            case "u": .microseconds(1)
            case "n": .nanoseconds(1)
            default: nil
            }
        let digits = timeout.utf8.dropLast()
        guard let step = unit?.nanoseconds, (1...8).contains(digits.count),
            digits.allSatisfy({ (0x30...0x39).contains($0) })
        else { throw EtcdError(isGRPC ? .internal : .invalidArgument, "malformed grpc-timeout") }
        let count: Int64 = digits.reduce(0) { $0 * 10 + Int64($1 - 0x30) }
        return start + .nanoseconds(min(count, Self.timeoutMax / step) * step)
    }

    /// Decides on a request that is no gRPC. `reception` is nil on the address for monitoring.
    func webJob(_ pages: StatusPages, _ reception: Reception?) -> WebJob {
        let path = target.prefix { $0 != "?" }
        if verb == "GET" || verb == "HEAD" {
            return .page(pages.page(at: path, hasMetrics: reception?.isKnown ?? true))
        }
        guard reception != nil, verb == "POST", let method = EtcdMethod.named(json: path) else {
            // Only the name of a service of gRPC has a dot.
            guard path.contains(".") else { return .page(WebPage(EtcdError(unserved: path))) }
            var page = WebPage(
                EtcdError(.invalidArgument, "gRPC needs HTTP/2 and the type application/grpc"))
            page.status = .unsupportedMediaType
            return .page(page)
        }
        // Any web site could otherwise make a browser write to a gateway on loopback.
        return hasOrigin ? .page(WebPage(.denied)) : .call(method)
    }

    private mutating func read(_ name: String, _ value: String) {
        // The length saves most comparisons of texts, which are slow.
        switch name.utf8.count {
        case 4 where name == "host", 10 where name == ":authority": authority = value
        case 5 where name == ":path": target = value
        case 5 where name == "token", 13 where name == "authorization": token = value
        case 6 where name == "origin": hasOrigin = true
        case 6 where name == "expect": expectsContinue = value.lowercased() == "100-continue"
        case 7 where name == ":method": verb = value
        case 12 where name == "content-type":
            isGRPC = value.hasPrefix("application/grpc") && !value.hasPrefix("application/grpc-")
        case 12 where name == "grpc-timeout": timeout = value
        default: break
        }
    }
}
