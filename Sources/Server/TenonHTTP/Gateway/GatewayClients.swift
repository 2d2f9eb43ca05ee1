internal import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore

/// The clients of the gateway: one for each service token, because a connection has one principal.
final class GatewayClients: Sendable {
    /// A client, with the figures of its use.
    final class Entry: Sendable {
        let client: TenonClient
        /// The number of requests that use the client, and the time at which it last fell to 0.
        fileprivate let use = Locked((users: 0, endedAt: ContinuousClock.now))

        fileprivate init(_ client: TenonClient) { self.client = client }

        /// The end of the last request; nil while a request runs.
        fileprivate var idleSince: ContinuousClock.Instant? {
            use.withLock { $0.users == 0 ? $0.endedAt : nil }
        }

        /// Ends a use that ``GatewayClients/take(_:)`` has begun.
        func giveBack() {
            use.withLock {
                $0.users -= 1
                if $0.users == 0 { $0.endedAt = .now }
            }
        }
    }

    /// The time without a request after which a client is closed.
    private static let idleMax = Duration.seconds(60)

    /// The largest number of clients. Each has a connection to each node.
    private let clientsMax: Int
    private let endpoint: Endpoint
    private let configuration: TenonClient.Configuration
    private let loop: any EventLoop
    private let entries = Locked<[Secret: Entry]>([:])
    private let sweeper = Locked<Task<Void, any Error>?>(nil)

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

    /// Returns the client for a valid token. ``Entry/giveBack()`` must follow.
    func take(_ token: Secret) throws(Response) -> Entry {
        try entries.withLock { entries throws(Response) in
            let entry = if let known = entries[token] { known } else { try add(token, &entries) }
            entry.use.withLock { $0.users += 1 }
            return entry
        }
    }

    private func add(_ token: Secret, _ entries: inout [Secret: Entry]) throws(Response) -> Entry {
        if entries.count >= clientsMax {
            let idle = entries.compactMapValues(\.idleSince)
            guard let oldest = idle.min(by: { $0.value < $1.value }) else {
                throw .busy("requests with \(clientsMax) other tokens are running")
            }
            close(oldest.key, &entries)
        }
        sweeper.withLock { $0 = $0 ?? Task { try await self.closeIdleClients() } }
        let entry = Entry(try open(token))
        entries[token] = entry
        return entry
    }

    private func open(_ token: Secret) throws(Response) -> TenonClient {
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
            entries.withLock { entries in
                for (token, since) in entries.compactMapValues(\.idleSince) {
                    if .now - since >= Self.idleMax { close(token, &entries) }
                }
            }
        }
    }

    private func close(_ token: Secret, _ entries: inout [Secret: Entry]) {
        if let client = entries.removeValue(forKey: token)?.client {
            Task { await client.shutdown() }
        }
    }

    /// Closes all clients. Running requests fail.
    func shutdown() async {
        sweeper.withLock { $0 }?.cancel()
        let all = entries.withLock { exchange(&$0, with: [:]) }
        for entry in all.values { await entry.client.shutdown() }
    }
}
