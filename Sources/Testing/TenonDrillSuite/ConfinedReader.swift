import TenonChecker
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

    /// The worker number of both clients in the history.
    private var worker: Int { session.load.configuration.workers + 1 }

    /// Reads and writes until `isStopped` is set.
    func run(until isStopped: StopFlag) async throws {
        let others = session.cluster.endpoints.filter { $0 != node.address }
        let inside = try ClientProxy.starting(to: session.cluster, hiding: others)
        defer { for proxy in inside { proxy.stop() } }
        let outside = try ClientProxy.starting(to: session.cluster, hiding: [node.address])
        defer { for proxy in outside { proxy.stop() } }
        try await session.cluster.withClient(endpoints: outside.map(\.address)) { writer in
            async let writing: Void = write(with: writer, until: isStopped)
            try await session.cluster.withClient(endpoints: inside.map(\.address)) { reader in
                await read(with: reader, until: isStopped)
            }
            await writing
        }
    }

    private func read(with client: TenonClient, until isStopped: StopFlag) async {
        let keyspace = client.keyspace("default")
        while !isStopped.isSet {
            await record(isWrite: false) {
                await keyspace.recordedGet(key, worker: worker, timeout: ConfinedReader.timeout)
            }
        }
    }

    private func write(with client: TenonClient, until isStopped: StopFlag) async {
        let keyspace = client.keyspace("default")
        var number = 0
        while !isStopped.isSet {
            number += 1
            let value = Bytes("\(number)")
            await record(isWrite: true) {
                await keyspace.recordedPut(
                    key, value, worker: worker, timeout: ConfinedReader.writeTimeout)
            }
        }
    }

    private func record(
        isWrite: Bool, _ operation: () async -> HistoryOperation
    ) async {
        let due = DrillClock.now
        if session.load.recorder.begin(isWrite: isWrite) {
            session.load.recorder.end(await operation(), due: due)
        }
        // The pause between two operations of a client.
        _ = try? await Task.sleep(for: ConfinedReader.pause)
    }
}

extension DrillFault {
    /// Runs `body` while a client reads only from the first of `nodes`.
    func withConfinedReader(
        at nodes: [LocalCluster.Node], _ body: () async throws -> Void
    ) async throws {
        let reader = ConfinedReader(
            session: session, node: nodes[0], key: session.load.keys.marker(round: round))
        let flag = StopFlag()
        async let reading: Void = reader.run(until: flag)
        do {
            try await body()
        } catch {
            flag.set()
            _ = try? await reading  // The first error is the cause.
            throw error
        }
        flag.set()
        try await reading
    }
}

extension Keyspace {
    /// Writes a key, and returns the operation for the history.
    func recordedPut(
        _ key: Bytes, _ value: Bytes, worker: Int, timeout: Duration
    ) async -> HistoryOperation {
        var operation = HistoryOperation(
            worker: worker, sentAt: DrillClock.now, answeredAt: nil,
            action: .put(key: key, value: value), result: .unknown)
        do throws(TenonError) {
            let stood = try await write(key, value, timeout: timeout)
            operation.succeed(version: stood.value, at: stood.at)
        } catch {
            operation.fail(error)
        }
        return operation
    }
}
