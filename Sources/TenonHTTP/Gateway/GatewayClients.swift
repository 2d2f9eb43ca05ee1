internal import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore

/// The clients of the gateway: one for each service token, because a connection has one principal.
actor GatewayClients {
    private struct Entry {
        let client: TenonClient
        /// The number of requests that use the client.
        var users = 0
        var lastUse = ContinuousClock.now
    }

    /// The time without a request after which a client is closed.
    private static let idleMax = Duration.seconds(60)

    /// The largest number of clients. Each has a connection to each node.
    private let clientsMax: Int
    private let endpoint: Endpoint
    private let configuration: TenonClient.Configuration
    private let loop: any EventLoop
    private var entries: [Secret: Entry] = [:]
    private var sweeper: Task<Void, any Error>?

    /// - Parameter endpoint: the address of this node, from which each client learns all others.
    init(
        _ endpoint: Endpoint, _ configuration: TenonClient.Configuration, atMost clientsMax: Int,
        on loop: any EventLoop
    ) {
        self.clientsMax = clientsMax
        self.endpoint = endpoint
        self.configuration = configuration
        self.loop = loop
    }

    /// Returns the client for a valid token. ``giveBack(_:)`` must follow.
    func take(_ token: Secret) throws(Response) -> TenonClient {
        var entry = if let known = entries[token] { known } else { Entry(client: try open(token)) }
        entry.users += 1
        entries[token] = entry
        return entry.client
    }

    func giveBack(_ token: Secret) {
        entries[token]?.users -= 1
        entries[token]?.lastUse = .now
    }

    private func open(_ token: Secret) throws(Response) -> TenonClient {
        if entries.count >= clientsMax {
            let idle = entries.filter { $1.users == 0 }
            guard let oldest = idle.min(by: { $0.value.lastUse < $1.value.lastUse }) else {
                throw .busy("requests with \(clientsMax) other tokens are running")
            }
            close(oldest.key)
        }
        sweeper = sweeper ?? Task { try await closeIdleClients() }
        var configuration = configuration
        configuration.token = token
        do {
            return try TenonClient(endpoints: [endpoint], configuration: configuration, on: loop)
        } catch {
            throw Response(
                .serviceUnavailable, error: "unavailable",
                "the node cannot read its certificates: see its log, or ask another node")
        }
    }

    private func closeIdleClients() async throws {
        while true {
            try await Task.sleep(for: Self.idleMax)
            for (token, entry) in entries where entry.users == 0 {
                if .now - entry.lastUse >= Self.idleMax { close(token) }
            }
        }
    }

    private func close(_ token: Secret) {
        if let client = entries.removeValue(forKey: token)?.client {
            Task { await client.shutdown() }
        }
    }

    /// Closes all clients. Running requests fail.
    func shutdown() async {
        sweeper?.cancel()
        for entry in exchange(&entries, with: [:]).values { await entry.client.shutdown() }
    }
}
