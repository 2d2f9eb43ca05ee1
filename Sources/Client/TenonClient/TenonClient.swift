// This page describes the inside of the client library for contributors. Users of the library start
// with the DocC catalog, `TenonClient.docc`.
//
// ## Purpose
//
// The client sends each request to a node that can answer it, and repeats failed requests until the
// deadline. A repeated write runs only once (Rule S3).
//
// ## Inputs
//
// - Calls of tasks, on any thread, through ``Keyspace`` and ``TenonClient``.
// - Frames from nodes: welcomes, answers, refusals and directories.
// - The monotonic clock and random numbers, through ``Surroundings``. The wall clock only checks
//   the dates of certificates.
//
// ## Outputs
//
// - Requests to nodes, over one connection for each node.
// - One result for each call: a value, or an error that states whether a write may have run.
//
//     tasks       Keyspace.put ─▶ ClientLoop.perform ─▶ Inbox         Waiter.resume ─▶ result
//                                                         │              ▲
//     ────────────────────────────────────────────────────┼──────────────┼───────────────────
//                                                         ▼              │
//     event loop  nodes ─▶ LinkHandler ─▶ ClientLoop ─▶ Dispatch ─▶ ClientLoop.act ─▶ nodes
//
// ## Invariants
//
// - ``Dispatch`` in TenonDispatch decides all routes and retries. Only the event loop accesses it.
// - Each waiting task is resumed exactly once.
//
// ## Where to read first
//
// - `Keyspace/Keyspace.swift`: the reads and writes that users call.
// - `Shell/ClientLoop.swift`: the event loop with its sockets.

internal import TenonSecurity
package import NIOCore
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A client of one cluster.
///
/// Most programs use ``withTenonClient(endpoints:certificates:configuration:_:)``, which also
/// closes the client:
///
/// ```swift
/// try await withTenonClient(endpoints: ["127.0.0.1:7501"]) { tenon in
///     let accounts = tenon.keyspace("default")
///     let version = try await accounts.put("alice", "100")
///     try await accounts.put("alice", "90", if: .version(version))
/// }
/// ```
///
/// One client is enough for a process: any number of tasks can share it. The client keeps one
/// connection to each node, sends each request to the right node, and repeats failed requests until
/// the timeout. A repeated write runs only once (Rule S3).
public final class TenonClient: Sendable {
    /// An executor that runs tasks on the thread of this client. Their calls need no thread switch.
    ///
    /// The client sends and receives nothing while such a task runs. So use this executor only for
    /// tasks that do little between their calls. See <doc:ManyCalls>.
    public let taskExecutor: any TaskExecutor
    let loop: ClientLoop
    let configuration: Configuration
    let transactionSessions: TransactionSessions
    let lockLines = LockLines()
    let endpoints: [Endpoint]
    private let timeout: TimeSpan
    /// Whether the event loop comes from ``ClientThreads``, not from the creator of the client.
    private let isLoopBorrowed: Bool
    /// The shutdown, once it has begun. All callers of ``shutdown()`` wait for the same one.
    private let ending = Locked<Task<Void, Never>?>(nil)

    /// Creates a client. It connects at the first call. Close the client with ``shutdown()``.
    ///
    /// - Parameters:
    ///   - endpoints: The addresses of one or more nodes. One reachable node is enough.
    ///   - configuration: Timeouts and limits.
    /// - Throws: ``TenonError/Kind/invalid`` for an empty list, an invalid setting, or unusable
    ///   certificates.
    public convenience init(
        endpoints: [Endpoint], configuration: Configuration = Configuration()
    ) throws {
        try self.init(endpoints: endpoints, configuration: configuration, on: nil)
    }

    /// Creates a client on an event loop that several clients share; nil for a thread of its own.
    package init(endpoints: [Endpoint], configuration: Configuration, on shared: (any EventLoop)?)
        throws
    {
        try configuration.validate()
        guard !endpoints.isEmpty else {
            throw TenonError(
                .invalid, .notApplied,
                "the list of endpoints is empty: name at least one node as HOST:PORT")
        }
        self.endpoints = endpoints
        self.configuration = configuration
        timeout = TimeSpan(configuration.timeout)
        let folder = configuration.certificateFolder(for: endpoints)
        let certificates = try folder.map(ClientCertificates.init)
        let shared =
            configuration.world?.eventLoop ?? shared ?? configuration.eventLoopGroup?.next()
        isLoopBorrowed = shared == nil
        loop = try ClientLoop(
            endpoints: endpoints, configuration: configuration, certificates: certificates,
            eventLoop: shared ?? ClientThreads.borrow())
        transactionSessions = TransactionSessions(loop.surroundings)
        taskExecutor = loop.executor
    }

    deinit {
        guard ending.withLock({ $0 == nil }) else { return }
        // The program's own event loop may have stopped, so an unused client does not touch it.
        if loop.hasHadCalls { loop.shutdown {} }
        // The loop runs its tasks in order, so the next client begins after this shutdown.
        if isLoopBorrowed { ClientThreads.giveBack(loop.eventLoop) }
    }

    /// Returns a new client of the same cluster, with the same settings and its own connections.
    package func sibling(sharingThread: Bool = false) throws -> TenonClient {
        try TenonClient(
            endpoints: endpoints, configuration: configuration,
            on: sharingThread ? loop.eventLoop : nil)
    }

    /// Returns a keyspace. If it does not exist, the first call that uses it fails.
    public func keyspace(_ name: String) -> Keyspace { Keyspace(name: name, client: self) }

    /// Closes the client. Calls that are still running fail with ``TenonError/Kind/unavailable``.
    /// A second call has no effect. The thread of the client stays, and serves the next new client.
    ///
    /// With ``Configuration/eventLoopGroup``, the call also waits for connections that are being
    /// opened, at most for ``Configuration/connectTimeout``. Then the group can stop.
    ///
    /// A client also closes when the program releases it and all its keyspaces. Nothing can wait
    /// for that end, so a client on your own group always needs this call.
    public func shutdown() async {
        let task = ending.withLock { ending in
            let task =
                ending
                ?? Task { [loop, isLoopBorrowed, configuration] in
                    await loop.shutdown()
                    if configuration.eventLoopGroup != nil { await loop.outsideWork.waitForAll() }
                    if isLoopBorrowed { ClientThreads.giveBack(loop.eventLoop) }
                }
            ending = task
            return task
        }
        await task.value
    }

    /// Performs a call. A `timeout` of nil means ``Configuration/timeout``.
    func perform(
        _ work: Call.Work, _ route: Call.Route, timeout: Duration?
    ) async throws(TenonError) -> Answer {
        try await loop.perform(Call(work: work, route: route, deadline: deadline(after: timeout)))
            .get()
    }

    /// Performs a call and waits for its result until `deadline`.
    func perform(
        _ work: Call.Work, _ route: Call.Route, deadline: Instant
    ) async throws(TenonError) -> Answer {
        try await loop.perform(Call(work: work, route: route, deadline: deadline)).get()
    }

    /// Returns the deadline of a call that begins now.
    func deadline(after timeout: Duration?) -> Instant {
        now + (timeout.map { TimeSpan($0) } ?? self.timeout)
    }
}

/// Runs `body` with a client, and closes the client at the end.
///
/// - Parameters:
///   - endpoints: The addresses of one or more nodes: `127.0.0.1:7501` or `[::1]:7501`.
///   - certificates: The folder with the certificates of the client. For nil, see
///     ``TenonClient/Configuration/certificates``.
///   - configuration: Timeouts and limits.
///   - body: The work to do with the client.
/// - Throws: ``TenonError/Kind/invalid`` for an invalid address, and the errors of `body`.
public func withTenonClient<Result>(
    endpoints: [String], certificates: String? = nil,
    configuration: TenonClient.Configuration = .init(),
    _ body: (TenonClient) async throws -> Result
) async throws -> Result {
    var configuration = configuration
    if let certificates { configuration.certificates = certificates }
    var parsed: [Endpoint] = []
    for endpoint in endpoints { parsed.append(try Endpoint(endpoint)) }
    let client = try TenonClient(endpoints: parsed, configuration: configuration)
    do {
        let result = try await body(client)
        await client.shutdown()
        return result
    } catch {
        await client.shutdown()
        throw error
    }
}
