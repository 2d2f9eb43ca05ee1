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
    private static let pause = Duration.milliseconds(5)

    /// Reads and writes until `isStopped` is set.
    func run(until isStopped: StopFlag) async throws {
        let others = session.cluster.endpoints.filter { $0 != node.address }
        let inside = try ClientProxy.starting(to: session.cluster, hiding: others)
        defer { for proxy in inside { proxy.stop() } }
        let outside = try ClientProxy.starting(to: session.cluster, hiding: [node.address])
        defer { for proxy in outside { proxy.stop() } }
        try await session.cluster.withClient(endpoints: outside.map(\.address)) { writer in
            try await session.cluster.withClient(endpoints: inside.map(\.address)) { reader in
                async let writing: Void = repeatCalls(
                    of: writer, Self.writeTimeout, until: isStopped
                ) {
                    await $0.put(key, Bytes("\($1)"), due: DrillClock.now)
                }
                await repeatCalls(of: reader, Self.timeout, until: isStopped) { client, _ in
                    await client.get(key, due: DrillClock.now)
                }
                await writing
            }
        }
    }

    /// Repeats `call`, which also gets the number of the call.
    private func repeatCalls(
        of client: TenonClient, _ timeout: Duration, until isStopped: StopFlag,
        _ call: (RecordedClient, Int) async -> Void
    ) async {
        // Both clients have the worker number after that of the counters.
        let recorded = RecordedClient(
            keyspace: client.keyspace("default"), worker: session.load.configuration.workers + 1,
            timeout: timeout, recorder: session.load.recorder)
        for number in 1... {
            guard !isStopped.isSet else { return }
            await call(recorded, number)
            // The pause between two operations of a client.
            _ = try? await Task.sleep(for: ConfinedReader.pause)
        }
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
