import NIOCore
import NIOHTTP1
import SwiftProtobuf
import TenonCore
import TenonEtcd
import TenonEtcdMessages
import TenonText

/// The pages and health checks that need no login. They contain no keys and no values.
struct StatusPages {
    private static let healthInterval = Duration.milliseconds(250)

    let switchboard: Switchboard

    private var version: String { switchboard.router.version }
    private var minorVersion: String {
        version.split(separator: ".").prefix(2).joined(separator: ".")
    }

    /// Answers gRPC's health checks. As in etcd, only the empty name of a service is known.
    func reportHealth(_ request: EtcdHealthCheckRequest, to exchange: Exchange) async throws {
        guard request.service.isEmpty || exchange.method.isStream else {
            throw EtcdError(.notFound, "unknown service")
        }
        var sent: EtcdHealthCheckResponse?
        while true {
            var response = EtcdHealthCheckResponse()
            response.status = switchboard.problem == nil ? .serving : .notServing
            if !request.service.isEmpty { response.status = .serviceUnknown }
            if response != sent { exchange.send(response) }
            sent = response
            guard exchange.method.isStream else { return }
            try await Task.sleep(for: Self.healthInterval)
        }
    }

    func page(at path: Substring, hasMetrics: Bool) -> WebPage {
        switch (path, switchboard.problem) {
        case ("/version", _):
            WebPage(
                .ok, ["etcdserver": .string(version), "etcdcluster": .string(minorVersion + ".0")])
        case ("/health", let reason?), ("/readyz", let reason?):
            WebPage(.serviceUnavailable, ["health": "false", "reason": .string(reason)])
        case ("/health", _), ("/readyz", _), ("/livez", _):
            WebPage(.ok, ["health": "true", "reason": ""])
        case ("/metrics", _) where hasMetrics:
            WebPage(contentType: "text/plain; version=0.0.4", body: metrics(switchboard.role))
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
        if let end = switchboard.access?.certificates.expiresAt {
            text.gauge(
                "gateway_certificate_end_seconds", "End of the served certificate, in Unix time.",
                end.milliseconds / 1_000)
        }
        writeUnderNamesOfEtcd(own, to: &text)
        switchboard.router.metrics.write(to: &text)
        switchboard.process.write(to: &text)
        return ByteBuffer(bytes: text.bytes)
    }

    private func writeUnderNamesOfEtcd(_ own: EtcdService.Figures?, to text: inout PrometheusText) {
        text.begin(.gauge, "etcd_server_version", "The version that the gateway reports.")
        text.add(1, ["server_version": version])
        text.gauge(
            "etcd_server_has_leader", "Whether calls reach a working active gateway.",
            switchboard.problem == nil ? 1 : 0)
        text.gauge("etcd_server_is_leader", "Whether this gateway is active.", own == nil ? 0 : 1)
        guard let own else { return }
        let prefix = "etcd_debugging_mvcc_"
        text.gauge(prefix + "current_revision", "The current revision.", own.revision)
        text.gauge(prefix + "compact_revision", "The oldest readable revision.", own.compacted)
        text.gauge(prefix + "watcher_total", "Watches.", own.watches)
        text.gauge(prefix + "slow_watcher_total", "Watches that lag.", own.watchesBehind)
    }
}
