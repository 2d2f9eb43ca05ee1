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
// - A connection belongs to one role of the gateway, and closes when the role ends.
// - The rights of a connection never change. It closes instead.
// - ``ConnectionTable`` counts all incomplete requests and unsent answers.
//
// ## Where to read first
//
// - `Switchboard.swift`: the way of a new connection.
// - `EtcdMethod.swift`: the calls.

package import NIOCore
import NIOPosix
package import TenonClient
package import TenonEtcd
package import TenonSecurity
import TenonText

/// The settings of a gateway.
package struct GatewaySettings: Sendable {
    package var keyspace: String
    package var address: SocketAddress
    /// The address for clients and other gateways; nil for the bound address.
    package var advertised: Endpoint?
    /// The address for this gateway's own health and metrics.
    package var monitor: SocketAddress?
    /// The certificates with which the gateway serves; nil for neither TLS nor access rules.
    package var certificates: CertificateFolder?
    package var executor = ExecutorSettings()

    package init(keyspace: String, address: SocketAddress) {
        (self.keyspace, self.address) = (keyspace, address)
    }

    /// Throws if the addresses are unsafe or incomplete.
    package func validate() throws {
        guard certificates != nil || address.isLoopback else {
            throw InputError("--plaintext has no access rules: let it listen on 127.0.0.1")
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

    /// Checks the keyspace, and listens until the process ends. `log` must not block.
    package init(
        _ settings: GatewaySettings, _ client: TenonClient, on group: any EventLoopGroup,
        log: @escaping @Sendable (String) -> Void
    ) async throws {
        try settings.validate()
        self.client = client
        certificates = try settings.certificates.map { try GatewayCertificates($0, log: log) }
        let rows = try await ClusterRows(client, keyspace: settings.keyspace)
        let access = certificates.map {
            AccessControl(certificates: $0, client: client, keyspace: settings.keyspace, log: log)
        }
        let switchboard = Switchboard(access, log: log)
        let bound = try await Self.listen(at: settings.address, on: group, switchboard.route)
        if let monitor = settings.monitor {
            _ = try await Self.listen(at: monitor, on: group, switchboard.monitor)
        }
        url = switchboard.scheme + (settings.advertised?.description ?? bound.text)
        candidate = Candidate(rows, url: url, settings.executor, adopt: switchboard.adopt)
    }

    /// Serves or stands by until ``stop()``.
    package func run() async {
        async let _ = certificates?.reloadRegularly()
        await withTaskExecutorPreference(client.taskExecutor) { await candidate.run() }
    }

    /// Lets ``run()`` hand the keyspace over and return.
    package func stop() { candidate.stop() }

    private static func listen(
        at address: SocketAddress, on group: any EventLoopGroup,
        _ accept: @escaping @Sendable (any Channel) -> EventLoopFuture<Void>
    ) async throws -> SocketAddress {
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
                .bind(to: address).get().localAddress ?? address
        } catch {
            throw InputError("cannot listen on \(address.text): \(error): choose another address")
        }
    }
}

extension SocketAddress {
    /// `HOST:PORT`.
    fileprivate var text: String {
        let host = ipAddress ?? ""
        return (host.contains(":") ? "[\(host)]" : host) + ":\(port ?? 0)"
    }
}
