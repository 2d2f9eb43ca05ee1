import NIOHTTP1
import TenonCore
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

    private var second = UInt64.max
    private var epoch: Epoch?
    private var common = HTTPHeaders()

    /// Returns the head of an answer. `time` and `epoch` are those of the cluster.
    mutating func head(of response: Response, keepsAlive: Bool, at time: WallTime, in epoch: Epoch?)
        -> HTTPResponseHead
    {
        if second != time.milliseconds / 1_000 || self.epoch != epoch {
            second = time.milliseconds / 1_000
            self.epoch = epoch
            common = Self.fixed
            if let epoch { common.add(name: EpochHeader.name, value: String(epoch.rawValue)) }
            common.add(name: "Date", value: time.httpText)
        }
        var headers = common
        headers.add(name: "Content-Type", value: response.type)
        headers.add(contentsOf: response.headers)
        if let version = response.version {
            headers.add(name: "ETag", value: "\"\(version.rawValue)\"")
        }
        headers.add(name: "Content-Length", value: String(response.body.count))
        headers.add(name: "Connection", value: keepsAlive ? "keep-alive" : "close")
        return HTTPResponseHead(version: .http1_1, status: response.status, headers: headers)
    }
}
