import TenonClient
import TenonCore
import TenonLocalCluster

/// Reads a key as a client that reaches only one node, like a client on the minority side of a
/// partition. Meanwhile, another client writes the key through the other nodes. The history of the
/// key then shows whether the reader got an old value.
struct ConfinedReader: Sendable {
    let session: DrillSession
    /// The only node that the reader reaches.
    let node: LocalCluster.Node
    /// A key that no other client reads or writes.
    let key: Bytes

    /// The timeout of a read. A node that can answer does so sooner.
    private static let timeout = Duration.milliseconds(500)
    /// The timeout of a write, which is enough for a change of leader. After the timeout, the
    /// outcome of the write is unknown.
    private static let writeTimeout = Duration.seconds(3)
    private static let pace = DrillLoad.Pace.pausing(.milliseconds(5))

    /// Reads and writes until `isStopped` is set.
    func run(until isStopped: StopFlag) async throws {
        let others = session.cluster.endpoints.filter { $0 != node.address }
        let inside = try ClientProxy.starting(to: session.cluster, hiding: others)
        defer { for proxy in inside { proxy.stop() } }
        let outside = try ClientProxy.starting(to: session.cluster, hiding: [node.address])
        defer { for proxy in outside { proxy.stop() } }
        try await session.cluster.withClient(endpoints: outside.map(\.address)) { client in
            let writer = recorded(client, timeout: Self.writeTimeout)
            try await session.cluster.withClient(endpoints: inside.map(\.address)) { client in
                let reader = recorded(client, timeout: Self.timeout)
                let writes = DrillLoad.closed(clients: 1, pace: Self.pace) {
                    await writer.put(key, Bytes("\($0.number)"))
                }
                let reads = DrillLoad.closed(clients: 1, pace: Self.pace) { _ in
                    await reader.get(key)
                }
                try await (writes + reads).run(until: isStopped)
            }
        }
    }

    /// Both clients have the worker number after that of the counters.
    private func recorded(_ client: TenonClient, timeout: Duration) -> RecordedClient {
        RecordedClient(
            keyspace: client.keyspace("default"), worker: session.load.configuration.workers + 1,
            timeout: timeout, journal: session.load.journal)
    }
}

extension DrillFault {
    /// Runs `body` while a client reads only from the first of `nodes`.
    func withConfinedReader(
        at nodes: [LocalCluster.Node], _ body: () async throws -> Void
    ) async throws {
        let reader = ConfinedReader(
            session: session, node: nodes[0], key: session.load.keys.marker(round: round))
        try await StopFlag.running({ try await reader.run(until: $0) }, around: body)
    }
}
