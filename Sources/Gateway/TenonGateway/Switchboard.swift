import NIOCore
import NIOHTTP1
import NIOPosix
import TenonClient
import TenonCore
import TenonEtcd
import TenonSecurity
import TenonText

/// Knows the gateway's role, and gives each new connection the handlers for that role.
final class Switchboard: Sendable {
    /// The time for which a new connection waits for an active gateway. A failover is shorter, and
    /// a refused client would pause for longer.
    private static let patience = TimeAmount.seconds(5)
    private static let retryPause = TimeAmount.milliseconds(100)
    private static let connectTimeMax = TimeAmount.seconds(1)

    let connections = ConnectionTable()
    private let monitors = ConnectionTable(connectionsMax: 64, bytesMax: 16 << 20)
    private let access: AccessControl?
    private let log: @Sendable (String) -> Void
    private let state = Locked((role: GatewayRole.waiting(reason: "the gateway starts"), text: ""))

    init(_ access: AccessControl?, log: @escaping @Sendable (String) -> Void) {
        (self.access, self.log) = (access, log)
    }

    var scheme: String { access == nil ? "http://" : "https://" }
    var role: GatewayRole { state.withLock { $0.role } }

    /// Takes the current role. If it is new, all connections of the old role close.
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
            state = (role, text)
            connections.closeAssigned()
            log(text)
        }
    }

    /// Prepares a connection of a client. The channel reads nothing before the future completes.
    func route(_ channel: any Channel) -> EventLoopFuture<Void> {
        guard let line = connections.open(channel) else {
            return channel.eventLoop.makeFailedFuture(EtcdError.tooManyRequests)
        }
        return route(line, until: .now() + Self.patience)
    }

    /// Prepares a connection of the address for health and metrics.
    func monitor(_ channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.makeCompletedFuture {
            guard let line = monitors.open(channel) else { throw EtcdError.tooManyRequests }
            line.close(in: Reception.loginTimeMax)
            try JSONHandler(line, nil, StatusPages(switchboard: self, hasMetrics: true)).install()
        }
    }

    private func route(_ line: ClientLine, until end: NIODeadline) -> EventLoopFuture<Void> {
        let loop = line.channel.eventLoop
        let (role, text) = state.withLock { $0 }
        // The lock orders this step and a change of the role.
        let assign: @Sendable () throws -> Void = { [self] in
            try state.withLock { state in
                guard state.text == text else { throw EtcdError.timedOut }
                connections.assign(line)
            }
        }
        let attempt: EventLoopFuture<Void> =
            switch role {
            case .active(let service):
                loop.makeCompletedFuture {
                    try assign()
                    try serve(line, service)
                }
            case .standby(let url): relay(line.channel, to: url, assign)
            case .waiting: loop.makeFailedFuture(EtcdError.timedOut)
            }
        return attempt.flatMapError { error in
            guard .now() < end else { return loop.makeFailedFuture(error) }
            return loop.flatScheduleTask(in: Self.retryPause) { self.route(line, until: end) }
                .futureResult
        }
    }

    private func serve(_ line: ClientLine, _ service: EtcdService) throws {
        let pipeline = line.channel.pipeline.syncOperations
        let reception = Reception(line, service, access)
        if let access {
            let session = try TLSSession(.grpcServer, access.certificates.current, at: .now)
            try pipeline.addHandler(TLSHandler(servingHTTP: session, accept: reception.meet))
        }
        let pages = StatusPages(switchboard: self, hasMetrics: access == nil)
        try pipeline.addHandlers(WriteCoalescer(), ProtocolSelector(reception, pages))
    }

    /// A gateway with TLS must not open a gateway without access rules to the network.
    private func relayTarget(_ url: String) -> Endpoint? {
        guard url.hasPrefix(scheme), let target = try? Endpoint(url.dropFirst(scheme.count)) else {
            return nil
        }
        return access != nil || target.isLoopback ? target : nil
    }

    private func relay(
        _ channel: any Channel, to url: String, _ assign: @escaping @Sendable () throws -> Void
    ) -> EventLoopFuture<Void> {
        let loop = channel.eventLoop
        guard let target = relayTarget(url) else { return loop.makeFailedFuture(EtcdError.denied) }
        return ClientBootstrap(group: loop)
            .connect(to: target.host, port: target.port, within: Self.connectTimeMax, on: loop)
            .flatMapThrowing { other in
                do {
                    try SilenceBound.client.apply(to: other)
                    try assign()
                    try RelayHandler.join(channel, other)
                } catch {
                    other.close(promise: nil)
                    throw error
                }
            }
    }
}
