// # TenonGateway
//
// ## Purpose
//
// This module serves the protocol of etcd on sockets: gRPC and JSON on one port, with TLS.
//
//     socket ─▶ Switchboard ─┬─ active ──▶ TLS ─▶ GRPCHandler or JSONHandler ─▶ Reception ─▶ TenonEtcd
//                            └─ standby ─▶ RelayHandler ─▶ the active gateway
//
// ## Invariants
//
// - A connection belongs to one term. After a planned stop it is drained, and otherwise closed.
// - The rights of a connection never change. It closes instead.
// - ``ConnectionTable`` counts all incomplete requests and unsent answers.
//
// ## Where to read first
//
// - `Switchboard.swift`: the way of a new connection.
// - `EtcdMethod.swift`: the calls. `CallRouter.swift` runs those that have several steps.

package import NIOCore
import NIOPosix
package import TenonClient
package import TenonEtcd
import TenonSecurity
import TenonText

/// The settings of a gateway.
package struct GatewaySettings: Sendable {
    package var keyspace: String
    package var address: SocketAddress
    /// The address for clients and other gateways; nil for the bound address.
    package var advertised: Endpoint?
    /// The address for this gateway's own health and metrics.
    package var monitor: SocketAddress?
    /// Nil for neither TLS nor access rules.
    package var tls: TLSSettings?
    package var limits = RequestLimits()
    /// The version of etcd that the gateway reports, with three numbers.
    package var etcdVersion = EtcdService.version
    package var executor = ExecutorSettings()

    package init(keyspace: String, address: SocketAddress) {
        (self.keyspace, self.address) = (keyspace, address)
    }

    /// Throws if the addresses are unsafe or incomplete.
    package func validate() throws {
        guard tls != nil || address.isLoopback else {
            throw InputError(
                "--plaintext has no access rules: let it listen on 127.0.0.1, or use TLS "
                    + "with --anonymous")
        }
        guard advertised != nil || !["0.0.0.0", "::"].contains(address.ipAddress) else {
            throw InputError("--listen names all addresses: give one of them as --advertise")
        }
    }
}

/// A gateway whose addresses are bound.
package struct GatewayServer: Sendable {
    /// The address at which clients reach the gateway.
    package let url: String
    private let candidate: Candidate
    private let certificates: GatewayCertificates?
    private let client: TenonClient
    /// Long reads have their own connections and thread.
    private let sideClient: TenonClient
    private let switchboard: Switchboard
    private let listener: any Channel
    /// The stream ends with ``stop()``.
    private let life = AsyncStream<Void>.makeStream()

    /// Checks the keyspace, and listens until the process ends. `log` must not block.
    package init(
        _ settings: GatewaySettings, _ client: TenonClient, on group: any EventLoopGroup,
        log: @escaping @Sendable (String) -> Void
    ) async throws {
        try settings.validate()
        self.client = client
        certificates = try settings.tls.map { try GatewayCertificates($0, log: log) }
        let rows = try await ClusterRows(client, keyspace: settings.keyspace)
        let access = certificates.map {
            AccessControl(certificates: $0, client: client, keyspace: settings.keyspace, log: log)
        }
        sideClient = try client.sibling()
        let snapshots = SnapshotCalls(client: sideClient, keyspace: settings.keyspace, log: log)
        switchboard = Switchboard(access, CallRouter(settings, snapshots), log: log)
        listener = try await Self.listen(at: settings.address, on: group, switchboard.route)
        if let monitor = settings.monitor {
            _ = try await Self.listen(at: monitor, on: group, switchboard.monitor)
        }
        let bound = listener.localAddress ?? settings.address
        url = switchboard.scheme + (settings.advertised?.description ?? bound.text)
        candidate = Candidate(
            rows, sideRows: ClusterRows(rows, through: sideClient), url: url, settings.executor,
            switchboard)
    }

    /// Serves or stands by until ``stop()``.
    package func run() async {
        async let _ = certificates?.reloadRegularly()
        async let drain = beginHandover()
        await withTaskExecutorPreference(client.taskExecutor) { await candidate.run() }
        await drain.finish()
        await sideClient.shutdown()
    }

    /// Lets ``run()`` finish the running calls, hand the keyspace over, and return.
    package func stop() { life.continuation.finish() }

    /// Waits for ``stop()``. Then sends the clients away, and stops the candidate.
    private func beginHandover() async -> Drain {
        for await _ in life.stream {}
        candidate.retire()
        try? await listener.close()
        // The connections that were just accepted get their route.
        try? await Task.sleep(for: .milliseconds(20))
        switchboard.beginStop()
        await drainRelays()
        let drain = Drain(lines: switchboard.connections.served)
        await drain.announce()
        candidate.stop()
        return drain
    }

    /// A relay cannot write into TLS, so the active gateway has to send the clients away.
    private func drainRelays() async {
        let table = switchboard.connections
        // If the network translates the addresses, only a drain of all connections helps.
        for peers in [table.relays.compactMap { $0.upstream.localAddress?.text }, []] {
            guard !table.relays.isEmpty, await candidate.requestDrain(of: peers) else { return }
            let end = ContinuousClock.now + Drain.timeMax + .seconds(1)
            while !table.relays.isEmpty, .now < end, !Task.isCancelled {
                try? await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    private static func listen(
        at address: SocketAddress, on group: any EventLoopGroup,
        _ accept: @escaping @Sendable (any Channel) -> EventLoopFuture<Void>
    ) async throws -> any Channel {
        do {
            return try await ServerBootstrap(group: group)
                .serverChannelOption(.backlog, value: 1_024)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try SilenceBound.client.apply(to: channel)
                    }
                    .flatMap { accept(channel) }
                }
                .bind(to: address).get()
        } catch {
            throw InputError("cannot listen on \(address.text): \(error): choose another address")
        }
    }
}

extension SocketAddress {
    /// `HOST:PORT`.
    var text: String {
        let host = ipAddress ?? ""
        return (host.contains(":") ? "[\(host)]" : host) + ":\(port ?? 0)"
    }
}
