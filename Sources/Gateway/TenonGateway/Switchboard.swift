import NIOCore
import NIOHTTP1
import NIOPosix
import TenonClient
import TenonCore
import TenonEtcd
import TenonSecurity
import TenonText

/// Knows the gateway's role, and gives each new connection the handlers for that role.
final class Switchboard: GatewayFront {
    private struct State {
        var role = GatewayRole.waiting(reason: "the gateway starts")
        var text = ""
        var isStopping = false
        /// The result of the last probe.
        var path: (url: String, fault: Probe.Fault?)?
        /// The last time at which the gateway was known to serve.
        var lastService = ContinuousClock.now
    }

    /// The time without a turn of the executor after which the gateway is not ready.
    private static let stallMax = Duration.seconds(2)
    /// The time for which a new connection waits for an active gateway. A failover is shorter, and
    /// a refused client would pause for longer.
    private static let patience = Duration.seconds(5)
    /// The same time during a longer outage, in which health checks want their answer.
    private static let shortPatience = Duration.milliseconds(750)
    private static let retryPause = TimeAmount.milliseconds(50)
    /// The time for which a gateway that is not ready keeps a new connection, for health checks.
    private static let refusalTime = TimeAmount.seconds(2)
    private static let connectTimeMax = TimeAmount.seconds(1)

    let connections = ConnectionTable()
    private let monitors = ConnectionTable(connectionsMax: 64, bytesMax: 16 << 20)
    let access: AccessControl?
    let router: CallRouter
    let process = ProcessMetrics()
    private let log: @Sendable (String) -> Void
    private let state = Locked(State())
    private let probeLoop = MultiThreadedEventLoopGroup.singleton.any()

    init(_ access: AccessControl?, _ router: CallRouter, log: @escaping @Sendable (String) -> Void)
    {
        (self.access, self.router, self.log) = (access, router, log)
    }

    var scheme: String { access == nil ? "http://" : "https://" }
    var role: GatewayRole { state.withLock { $0.role } }

    /// The reason why a call would fail now; nil if the gateway is ready.
    var problem: String? {
        let state = state.withLock { $0 }
        guard !state.isStopping else { return "the gateway is stopping" }
        switch state.role {
        case .waiting(let reason): return reason
        case .active(let service):
            return .now - service.figures.lastTurn < Self.stallMax
                ? nil : "the cluster does not answer in time: see `tenon status`"
        case .standby(let url):
            guard let path = state.path else { return "the path to \(url) is not tested yet" }
            return path.fault.map { "the active gateway \(path.url) \($0.rawValue)" }
        }
    }

    func probe(_ url: String) async -> Bool {
        guard let target = relayTarget(url) else { return true }
        let fault = await Probe.fault(of: target, on: probeLoop)
        let previous = state.withLock { state in
            if fault == nil { state.lastService = .now }
            return exchange(&state.path, with: (url, fault))
        }
        if fault != previous?.fault {
            log("the active gateway \(url) \(fault?.rawValue ?? "is ready")")
        }
        // A silent gateway may only be busy, as when all clients reconnect after a handover.
        return fault != .unreachable
    }

    func drain(from peers: Set<String>) {
        let drain = Drain(
            lines: connections.served.filter {
                peers.isEmpty || peers.contains($0.channel.remoteAddress?.text ?? "")
            })
        Task {
            await drain.announce()
            await drain.finish()
        }
    }

    /// Routes no further connection. The caller ends the present ones.
    func beginStop() { state.withLock { $0.isStopping = true } }

    /// If the role is new, the connections to the previous active gateway end.
    func adopt(_ given: GatewayRole) {
        var role = given
        if case .standby(let url) = role, relayTarget(url) == nil {
            role = .waiting(reason: "no relay to \(url) is allowed: let all gateways use TLS")
        }
        let text =
            switch role {
            case .active(let service): "active in term \(service.figures.term)"
            case .standby(let url): "standby for \(url)"
            case .waiting(let reason): "waiting: \(reason)"
            }
        state.withLock { state in
            guard state.text != text else { return }
            if case .active(let old) = state.role { state.lastService = old.figures.lastTurn }
            (state.role, state.text) = (role, text)
            log(text)
            if !state.isStopping { for line in connections.served { line.close() } }
            switch role {
            case .active: endRelays(except: nil)
            case .standby(let url): endRelays(except: url)
            case .waiting: break
            }
        }
    }

    private func endRelays(except active: String?) {
        for (url, upstream) in connections.relays where url != active {
            upstream.pipeline.fireUserInboundEventTriggered(RelayHandler.Deposed())
        }
    }

    /// Prepares a connection of a client. The channel reads nothing before the future completes.
    func route(_ channel: any Channel) -> EventLoopFuture<Void> {
        guard let line = connections.open(channel) else {
            return channel.eventLoop.makeFailedFuture(EtcdError.tooManyRequests)
        }
        return route(line, since: .now)
    }

    /// Prepares a connection of the address for health and metrics.
    func monitor(_ channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.makeCompletedFuture {
            guard let line = monitors.open(channel) else { throw EtcdError.tooManyRequests }
            line.close(in: Reception.loginTimeMax)
            try JSONHandler(line, nil, StatusPages(switchboard: self)).install()
        }
    }

    private func route(_ line: ClientLine, since arrival: ContinuousClock.Instant)
        -> EventLoopFuture<Void>
    {
        let loop = line.channel.eventLoop
        let (role, text) = state.withLock { ($0.role, $0.text) }
        // The lock orders this step and a change of the role.
        let assign: @Sendable (ConnectionTable.Route) throws -> Void = { [self] route in
            try state.withLock { state in
                guard state.text == text, !state.isStopping else { throw EtcdError.timedOut }
                connections.assign(line, route)
            }
        }
        let attempt: EventLoopFuture<Void> =
            switch role {
            case .active(let service):
                loop.makeCompletedFuture {
                    try assign(.served)
                    try serve(line, service)
                }
            case .standby(let url): relay(line.channel, to: url, assign)
            case .waiting: loop.makeFailedFuture(EtcdError.timedOut)
            }
        return attempt.flatMapError { [self] _ in
            let (isStopping, lastService) = state.withLock { ($0.isStopping, $0.lastService) }
            guard !isStopping,
                .now < max(min(lastService, arrival) + Self.patience, arrival + Self.shortPatience)
            else {
                line.close(in: Self.refusalTime)
                return loop.makeCompletedFuture { try serve(line, nil) }
            }
            return loop.flatScheduleTask(in: Self.retryPause) { self.route(line, since: arrival) }
                .futureResult
        }
    }

    /// Without a service, the connection gets only the status pages.
    private func serve(_ line: ClientLine, _ service: EtcdService?) throws {
        let pipeline = line.channel.pipeline.syncOperations
        try pipeline.addHandler(ProbeResponder(isReady: service != nil && problem == nil))
        let reception = Reception(line, service ?? .stopped(), self)
        if let access {
            try pipeline.addHandler(access.certificates.handler(accept: reception.meet))
        }
        let pages = StatusPages(switchboard: self)
        try pipeline.addHandlers(
            WriteCoalescer(), ProtocolSelector(reception, pages, awaitsRequest: service == nil))
    }

    /// A gateway with TLS must not open a gateway without access rules to the network.
    private func relayTarget(_ url: String) -> Endpoint? {
        guard url.hasPrefix(scheme), let target = try? Endpoint(url.dropFirst(scheme.count)) else {
            return nil
        }
        return access != nil || target.isLoopback ? target : nil
    }

    private func relay(
        _ channel: any Channel, to url: String,
        _ assign: @escaping @Sendable (ConnectionTable.Route) throws -> Void
    ) -> EventLoopFuture<Void> {
        let loop = channel.eventLoop
        guard let target = relayTarget(url) else { return loop.makeFailedFuture(EtcdError.denied) }
        return ClientBootstrap(group: loop)
            .connect(to: target.host, port: target.port, within: Self.connectTimeMax, on: loop)
            .flatMapThrowing { other in
                do {
                    try SilenceBound.client.apply(to: other)
                    try assign(.relayed(url: url, upstream: other))
                    try RelayHandler.join(channel, other)
                } catch {
                    other.close(promise: nil)
                    throw error
                }
            }
    }
}
