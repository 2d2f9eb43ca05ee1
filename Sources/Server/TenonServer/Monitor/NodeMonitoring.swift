internal import Glibc
internal import Logging
internal import NIOCore
internal import Synchronization
import TenonClient
import TenonCore
import TenonHTTP
import TenonNode
import TenonOperations
import TenonSecurity
import TenonText
import TenonWire

/// Connects a node to its observers: the HTTP address, and the requests of `tenon slow` and others.
///
/// It exists before the node, so that health checks are answered while the node reads its folder.
final class NodeMonitoring: Sendable {
    /// The niceness of the HTTP threads, as in nice(2). Their work must not delay heartbeats.
    private static let niceness: Int32 = 5
    /// The largest number of requests of clients for observations that run at the same time.
    private static let requestsMax = 16

    let observer: NodeObserver
    let gatekeeper: Gatekeeper
    /// The warnings about unsafe settings.
    let settingWarnings: [NodeWarning]
    private let http: HTTPServer
    private let localPort: LocalPort
    private let logger: Logger
    private let machine: MachineFigures
    private let ballast: Ballast?
    /// The last figure of the node, for the thread that sizes the ballast.
    private let diskReserveBytes = Atomic(0)
    private let figures: Locked<ServerFigures>
    /// The node's own client, with which it asks the other nodes for their reports.
    private let client: TenonClient
    private let ticker = Locked<Task<Void, any Error>?>(nil)
    private let runningRequests = Atomic(0)

    /// Blocks, because it reads files.
    ///
    /// - Parameter descriptors: the largest number of file descriptors of this process.
    init(
        _ settings: ServeSettings, _ certificates: NodeCertificates?, descriptors: Int,
        _ fileSystem: any FileSystem, _ logger: Logger, ballast: Ballast? = nil
    )
        throws
    {
        self.logger = logger
        self.ballast = ballast
        let volatile = NodeWarning(
            .volatileDisk,
            "disk: \(settings.name) may keep its data only in memory (--allow-volatile)")
        settingWarnings = settings.allowsVolatile ? [volatile] : []
        observer = NodeObserver(name: settings.name, at: .now)
        machine = MachineFigures(dataDirectory: settings.data) {
            try fileSystem.freeBytes(at: settings.data)
        }
        var figures = ServerFigures(startedAt: .now)
        figures.filesMax = descriptors
        self.figures = Locked(figures)
        gatekeeper = Gatekeeper(
            credentials: certificates.map { certificates in { @Sendable in certificates.current } },
            hosts: settings.http.hosts, acceptsTokenAlone: settings.http.acceptsTokenAlone)
        var configuration = TenonClient.Configuration()
        configuration.certificates = certificates?.folder.path
        configuration.isInsecure = certificates == nil
        configuration.certificateTime = { [observer] in observer.time }
        let endpoint = try Endpoint("\(settings.listen)")
        localPort = LocalPort(settings.listens + settings.advertisedAddresses)
        var ofGateway = configuration
        ofGateway.localNode = localPort
        http = HTTPServer(
            observer, gatekeeper, node: (endpoint, ofGateway),
            connectionsMax: min(1_024, descriptors / 16),
            readBytesMax: settings.memory.httpReadBytes)
        client = try TenonClient(
            endpoints: [endpoint], configuration: configuration, on: http.clientLoop)
        http.loop.execute { ProcessResources.setThreadNiceness(Self.niceness) }
    }

    /// Begins to listen. Returns the start of the node's URLs; empty if the node has no address.
    ///
    /// - Throws: ``ServerError`` if the operator has named an address that cannot be used.
    func listen(_ settings: ServeSettings) async throws(ServerError) -> String {
        guard let address = settings.http.address(beside: settings.listen) else { return "" }
        do {
            try await http.bind(host: address.host, port: address.port)
        } catch {
            let isInUse = (error as? IOError)?.errnoCode == EADDRINUSE
            let problem =
                isInUse
                ? "\(address) is in use by another process"
                : "cannot listen on \(address) (\(error))"
            guard settings.http.isDefault else {
                throw ServerError("\(problem): give another --http, or --http off")
            }
            logger.warning("\(problem), so the node has no metrics and no console: give --http")
            return ""
        }
        let origin = HTTPSettings.origin(
            of: address, advertised: settings.advertised ?? settings.listen)
        logger.info("metrics, console and HTTP are at \(origin)")
        return origin
    }

    /// Begins to observe a node that has read its data folder.
    func attach(_ driver: NodeDriver) {
        let source = NodeObserver.Source(
            read: { await driver.reading() }, figures: { self.currentFigures(of: driver) },
            client: client)
        observer.attach(source)
        localPort.serve(driver)
        measureMachine(for: driver)
        ticker.withLock { $0 = Task { while true { try await self.tick(driver) } } }
    }

    func shutdown() async {
        ticker.withLock { $0 }?.cancel()
        localPort.serve(nil)
        await http.shutdown()
        await client.shutdown()
    }

    /// Writes a notice to the log, and keeps it as an event.
    func report(_ notice: Notice, at time: WallTime) {
        logger.log(notice)
        observer.add(notice, at: time)
    }

    /// Sets the end dates of the certificates, for the metrics.
    func note(certificates: [(role: String, expiresAt: WallTime)]) {
        figures.withLock { $0.certificates = certificates }
    }

    private func currentFigures(of driver: NodeDriver) -> ServerFigures {
        var figures = figures.withLock { $0 }
        figures.http = http.figures
        figures.openFiles = machine.openFiles
        figures.droppedLogLines = (logger.handler as? NodeLog)?.droppedLines ?? 0
        figures.probes = driver.security?.recorder.probes
        return figures
    }

    /// Waits for the next full second of the cluster's time, so that the points of all nodes match.
    /// Then adds a point to the history, and passes the news of this thread to the node.
    private func tick(_ driver: NodeDriver) async throws {
        let rest = 1_000 - observer.time.milliseconds % 1_000
        try await Task.sleep(for: .milliseconds(rest < 500 ? rest + 1_000 : rest))
        let (change, visits) = (await observer.tick(), gatekeeper.takeVisits())
        measureMachine(for: driver)
        driver.loop.execute {
            driver.security?.record(visits)
            guard let change else { return }
            driver.report(change)
            driver.security?.record("mode", detail: change.text)
        }
    }

    private func measureMachine(for driver: NodeDriver) {
        machine.read { [self] reading in
            let reserve = diskReserveBytes.load(ordering: .relaxed)
            ballast?.follow(reserve: reserve)
            driver.loop.execute {
                self.diskReserveBytes.store(driver.node.diskReserveBytes, ordering: .relaxed)
                driver.node.counters.diskSizeBytes = reading.diskSizeBytes
                driver.node.counters.diskFreeBytes = reading.diskFreeBytes
                driver.node.counters.energyMicrojoules = reading.energyMicrojoules
            }
        }
    }

    // MARK: Requests of clients

    typealias KeyFilter = @Sendable (Bytes, KeyspaceID) -> Bool

    /// Computes the answer to a request that the node has allowed, and calls `reply` on any thread.
    ///
    /// - Parameter isReadable: whether the client may see a key.
    func perform(
        _ request: MonitorRequest, showing isReadable: @escaping KeyFilter,
        _ reply: @escaping @Sendable (Answer) -> Void
    ) {
        guard runningRequests.add(1, ordering: .relaxed).newValue <= Self.requestsMax else {
            runningRequests.subtract(1, ordering: .relaxed)
            return reply(
                .refusal(
                    Refusal(.overloaded, "too many observers ask", retryAfterMilliseconds: 100)))
        }
        Task {
            let document = await document(for: request, showing: isReadable)
            runningRequests.subtract(1, ordering: .relaxed)
            reply(
                document.map(Answer.document) ?? .refusal(Refusal(.unavailable, "the node starts")))
        }
    }

    private func document(for request: MonitorRequest, showing isReadable: KeyFilter) async
        -> Bytes?
    {
        switch request {
        case .report: await observer.report()?.encoded()
        case .metrics: await observer.metrics().map { Bytes($0) }
        case .layout: await observer.layout()?.encoded()
        case .events: WireList(observer.events).encoded()
        case .slowOperations: WireList(observer.slowOperations).encoded()
        case .slowClients:
            WireList(observer.slowOperations.map { SlowOperation.WithClient($0) }).encoded()
        case .hotspots: WireList(observer.hotspots(showing: isReadable)).encoded()
        case .minutes: WireList(observer.minutes).encoded()
        case .log: Bytes((logger.handler as? NodeLog)?.recent ?? "")
        }
    }
}
