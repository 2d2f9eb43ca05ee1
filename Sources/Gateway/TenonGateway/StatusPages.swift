import NIOCore
import NIOHTTP1
import TenonEtcd
import TenonOperations
import TenonText

/// An answer in HTTP/1.1.
struct WebPage {
    var status = HTTPResponseStatus.ok
    var contentType = "application/json"
    var body: ByteBuffer
}

extension WebPage {
    init(_ status: HTTPResponseStatus, _ json: JSON) {
        self.init(status: status, body: ByteBuffer(string: json.text + "\n"))
    }
}

/// The pages that need no certificate. They contain no keys and no values.
struct StatusPages {
    let switchboard: Switchboard
    let hasMetrics: Bool

    func page(at path: Substring) -> WebPage {
        switch (path, switchboard.role) {
        case ("/version", _):
            WebPage(.ok, ["etcdserver": .string(EtcdService.version), "etcdcluster": "3.5.0"])
        case ("/health", .waiting(let reason)), ("/readyz", .waiting(let reason)):
            WebPage(.serviceUnavailable, ["health": "false", "reason": .string(reason)])
        case ("/health", _), ("/readyz", _), ("/livez", _):
            WebPage(.ok, ["health": "true", "reason": ""])
        case ("/metrics", let role) where hasMetrics:
            WebPage(contentType: "text/plain; version=0.0.4", body: metrics(role))
        default: WebPage(.notFound, ["error": "Not Found", "code": 5, "message": "Not Found"])
        }
    }

    private func metrics(_ role: GatewayRole) -> ByteBuffer {
        var text = PrometheusText()
        let table = switchboard.connections.figures
        let own: EtcdService.Figures? = if case .active(let it) = role { it.figures } else { nil }
        text.gauge("gateway_active", "Whether this gateway runs the calls.", own == nil ? 0 : 1)
        text.gauge("gateway_connections", "Connections of clients.", table.open)
        text.gauge("gateway_buffered_bytes", "Incomplete requests and unsent answers.", table.bytes)
        text.counter("gateway_shed_total", "Connections that a bound has closed.", table.shed)
        if let own {
            text.gauge("gateway_term", "Rises with each failover.", own.term)
            text.gauge("gateway_revision", "The current revision.", own.revision)
            text.gauge("gateway_compacted_revision", "The oldest readable revision.", own.compacted)
            text.gauge("gateway_live_bytes", "Current keys and values.", own.liveBytes)
            text.gauge("gateway_leases", "Leases.", own.leases)
            text.gauge("gateway_watches", "Watches.", own.watches)
            text.gauge("gateway_watches_behind", "Watches that lag.", own.watchesBehind)
            text.counter("gateway_requests_total", "Requests in this term.", own.requests)
            text.counter("gateway_commits_total", "Batches with writes in this term.", own.commits)
        }
        return ByteBuffer(bytes: text.bytes)
    }
}
