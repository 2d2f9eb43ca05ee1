import NIOHTTP1
import TenonCore
import TenonOperations
import TenonText

/// Makes the heads of answers. It formats the common headers once in a second.
struct ResponseHeads {
    /// The headers of every answer. An old value from a cache would not be linearizable, and a
    /// stored value must never run as a page.
    private static let fixed: HTTPHeaders = [
        "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff",
        "Referrer-Policy": "no-referrer",
        "Content-Security-Policy":
            "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
    ]

    /// The header with the cluster's time. Unlike `Date`, it passes proxies unchanged.
    private static let timeName = "Tenon-Time"

    /// The moment of ``common``, at the start of its second.
    private var second: ClusterMoment?
    private var common = HTTPHeaders()

    /// Returns the head of an answer.
    mutating func head(of response: Response, keepsAlive: Bool, at moment: ClusterMoment)
        -> HTTPResponseHead
    {
        var start = moment
        start.time = WallTime(milliseconds: moment.time.milliseconds / 1_000 * 1_000)
        if second != start {
            second = start
            common = Self.commonHeaders(at: start)
        }
        var headers = common
        headers.add(contentsOf: response.headers)
        guard response.status != .switchingProtocols else {
            headers.add(name: "Connection", value: "Upgrade")
            return HTTPResponseHead(version: .http1_1, status: response.status, headers: headers)
        }
        headers.add(name: "Content-Type", value: response.type)
        if let version = response.version {
            headers.add(name: "ETag", value: "\"\(version.rawValue)\"")
        }
        headers.add(name: "Content-Length", value: String(response.body.count))
        headers.add(name: "Connection", value: keepsAlive ? "keep-alive" : "close")
        return HTTPResponseHead(version: .http1_1, status: response.status, headers: headers)
    }

    private static func commonHeaders(at moment: ClusterMoment) -> HTTPHeaders {
        var headers = fixed
        if let epoch = moment.epoch {
            headers.add(name: EpochHeader.name, value: String(epoch.rawValue))
        }
        if moment.isAgreed {
            headers.add(name: timeName, value: String(moment.time.milliseconds / 1_000))
        }
        headers.add(name: "Date", value: moment.time.httpText)
        return headers
    }
}
