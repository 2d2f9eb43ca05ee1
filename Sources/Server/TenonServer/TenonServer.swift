// TenonServer: a node with real files, sockets, threads and clocks.
//
// ## Purpose
//
// The engine decides everything about a node, but does no input or output. This module runs the
// engine on a Linux host: it passes events to the node, and performs the effects of each turn.
//
// ## Inputs
//
// - Settings from flags, environment and a JSON file.
// - Frames from clients and from other nodes.
// - Results of the log thread and of the job threads.
//
// ## Outputs
//
// - Frames to clients and to other nodes.
// - Writes to the log, and background jobs on the stores.
// - Messages for the operator, and the reason when the node ends.
//
//     clients ─▶ InboundConnection ─┐                       ┌─▶ LogThread: append, fdatasync
//     peers ───▶ InboundConnection ─┼─▶ NodeDriver ⇄ Node ──┼─▶ JobThreads: read, flush, merge
//     results of the threads ───────┘    (event loop)       ├─▶ PeerDialer ─▶ peers
//                                                           └─▶ answers to clients
//
// ## Invariants
//
// - Only the event loop uses the node, or its workers while it waits. So the node needs no locks.
// - Without `--insecure`, a socket reaches the event loop only after its TLS handshake.
// - The event loop waits for no disk, name server or log reader while the node serves (Rule S9).
// - A peer's messages reach the node only after the node has accepted its identity (Rules I1, I2).
// - A failed sync is never repeated. The node ends, and sends nothing afterwards (Rule L6).
// - Two processes never use the same data folder, because the first locks it.
// - Without `--enable-fault-injection`, no file, clock or link passes through code for faults.
//
// ## Where to read first
//
// - `Loop/NodeDriver.swift`: a turn of the event loop, and each effect of the node.
// - `TenonServer.swift` (this file): the start and the end of a node.
// - `Monitor/NodeMonitoring.swift`: the way of metrics and events to the HTTP address.
// - `Security/Entrance.swift`: the thread for TLS handshakes.
// - `Network/Socket.swift`: the two halves of a connection, on an I/O thread and on the loop.
// - `Network/InboundConnection.swift`: the first bytes of a connection, and the limits before them.
// - `Network/PeerDialer.swift`: the links to other nodes, and their failures.
// - `Files/PosixFileSystem.swift`: the system calls on files, and the handling of their errors.

import TenonSecurity
internal import Glibc
package import Logging
internal import NIOCore
internal import NIOPosix
import TenonCore
internal import TenonDataDirectory
import TenonLog
import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings
import TenonWire

/// The reason why a server ended or did not start, as a message for the operator.
package struct ServerError: Error, Sendable, CustomStringConvertible {
    package let description: String
    /// Whether a restart cannot help, because an operator must change something first.
    package let isFinal: Bool

    package init(_ description: String, isFinal: Bool = false) {
        self.description = description
        self.isFinal = isFinal
    }

    /// Creates the error for a data folder that cannot be opened.
    init(_ error: FolderError) {
        let isFinal =
            switch error {
            // The other process may be about to end, and the disk may be about to come back.
            case .inUse, .file: false
            case .masterKey(_, let cause): !cause.isTemporary
            case .otherNode, .otherMembers, .preparedAsFounder, .otherFormat, .otherLogic, .damaged,
                .recoveryUnfinished, .fenced, .outdated, .foundingForbidden:
                true
            }
        self.init("\(error)", isFinal: isFinal)
    }

    /// Creates the error for the log in the data folder `data`.
    init(_ error: LogError, in data: String) {
        let isFinal =
            switch error {
            case .full, .failed: false
            case .tooLarge, .unsupportedFormat, .foreign, .configuration, .key: true
            }
        self.init("the log in \(data): \(error)", isFinal: isFinal)
    }
}

/// One node of a cluster, with real files, sockets and threads.
package struct TenonServer: Sendable {
    private let settings: ServeSettings
    private let logger: Logger

    /// The longest time that a stopping node waits until other nodes lead its tablets.
    private static let handOverMax = TimeAmount.seconds(2)

    package init(settings: ServeSettings, logger: Logger) {
        self.settings = settings
        self.logger = logger
    }

    /// Tells the operator the effect of each name in `--migrate-without`.
    private func reportLostMembers(of node: Node) {
        let others = node.cluster.directory.nodes.filter { $0.id != node.id }.map(\.name)
        for name in node.configuration.migratesWithout {
            guard others.contains(name) else {
                let known = others.joined(separator: ", ")
                logger.warning(
                    "--migrate-without: \(name) is not one of the other members: \(known)")
                continue
            }
            logger.warning("--migrate-without: a migration does not wait for \(name)")
        }
    }

    /// Serves until `stopRequest` returns, or until the node must end.
    ///
    /// - Throws: ``ServerError`` with the reason, if the node cannot start or must end.
    package func run(until stopRequest: @escaping @Sendable () async -> Void) async throws {
        if !settings.allowsCoreDumps { try ProcessResources.forbidCoreDumps() }
        let (driver, listener) = try await begin()
        if settings.takesFaults {
            let text = "fault injection is on: every operator can make this node fail"
            driver.loop.execute { driver.report(Notice(.warning, .faultInjected, text)) }
        }
        if settings.isInsecure {
            logger.warning(
                "security: \(NodeStatus.insecure): every client on this machine is admin")
        }
        let stopper = Task {
            await stopRequest()
            if !Task.isCancelled { drainThenHalt(driver) }
        }
        let error = try await driver.whenHalted.get()
        stopper.cancel()
        try await end(driver, listener)
        if let error { throw error }
        logger.info("node \(settings.name) stopped")
    }

    /// Opens the node's files, listens, and connects to the other nodes.
    func begin() async throws -> (driver: NodeDriver, listener: any Channel) {
        let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
        loop.execute { ThreadName.loop.adopt() }
        let driver = try await start(on: loop)
        let listener = try await listen(driver, at: settings.listen)
        for address in settings.listens.dropFirst() {
            let other = try await listen(driver, at: address)
            listener.closeFuture.whenComplete { _ in other.close(promise: nil) }
            logger.info("node \(settings.name) also listens on \(address)")
        }
        logger.info("node \(settings.name) listens on \(settings.listen)")
        logger.info("threads: \(settings.threads)")
        logger.info("memory: a budget of \(settings.memory.totalBytes >> 20) MiB")
        if let warning = settings.memory.warning { logger.warning("\(warning)") }
        try await connectPeers(driver, loop)
        return (driver, listener)
    }

    /// Closes the port and ends the threads. If the node still runs, it ends as well.
    func end(_ driver: NodeDriver, _ listener: any Channel) async throws {
        try await listener.close()
        driver.stop()
        await driver.monitoring.shutdown()
        await driver.security?.recorder.stop()
    }

    /// Opens the folder, the log and the stores. This may wait for the disk, because the node does
    /// not serve yet.
    private func start(on loop: any EventLoop) async throws -> NodeDriver {
        let descriptors = ProcessResources.raiseDescriptorLimit()
        ProcessResources.fitAllocator(to: settings.memory)
        let machine = Machine(settings, descriptors: descriptors)
        let (fileSystem, clock) = (machine.fileSystem, machine.clock)
        var generator = SystemRandomNumberGenerator()
        var configuration = settings.nodeConfiguration
        do {
            try configuration.validate()
            let folder = try openFolder(fileSystem, configuration)
            let certificates =
                settings.isInsecure
                ? nil
                : try NodeCertificates(
                    in: settings.certificateFolder, of: folder.identity.node, at: clock.wallTime)
            let monitoring = try NodeMonitoring(
                settings, certificates, descriptors: descriptors, fileSystem, logger,
                ballast: machine.ballast)
            configuration.httpOrigin = try await monitoring.listen(settings)
            let (log, recovery) = try Log.open(
                fileSystem: fileSystem, directory: folder.logDirectory,
                configuration: settings.logConfiguration, keyring: folder.keys?.logKeyring)
            let start = try NodeStart(
                configuration: configuration, folder: folder, fileSystem: fileSystem,
                recovery: recovery, logStatus: log.status, seed: generator.next(), now: clock.now)
            let boot =
                "boot \(folder.identity.boot): the log goes on after batch \(log.status.lastBatch)"
            for notice in start.notices + [Notice(.info, .nodeStarted, boot)] {
                monitoring.report(notice, at: clock.wallTime)
            }
            let workers = WorkerThreads(count: settings.threads.workerThreads)
            let node = Node(start: start, now: clock.now, workers: workers)
            reportLostMembers(of: node)
            try RecoveryGate.pass(
                node, in: settings.data, certificates?.current, at: clock.wallTime)
            let driver = NodeDriver(
                node: node, in: folder,
                logThread: LogThread(log: log), loop: loop, ioThreads: settings.threads.ioThreads,
                workers: workers, clock: clock, logger: logger,
                inbound: InboundBounds(descriptors: descriptors, memory: settings.memory),
                faults: machine.faults, certificates: certificates, monitoring: monitoring)
            driver.start()
            return driver
        } catch let error as ServerError {
            throw error
        } catch let error as LogError {
            throw ServerError(error, in: settings.data)
        } catch let error as FolderError {
            throw ServerError(error)
        } catch {
            throw ServerError("\(error)", isFinal: error is NodeConfigurationError)
        }
    }

    /// Creates and locks the data folder of a member.
    private func openFolder(_ fileSystem: any FileSystem, _ configuration: NodeConfiguration) throws
        -> DataDirectory
    {
        let mark = FoundingMark(settings)
        if !settings.hasFoundingWait { try mark?.requireFirstStartIfEmpty() }
        try fileSystem.createDirectory(settings.data)
        if try PosixFileSystem().isVolatile(settings.data) && !settings.allowsVolatile {
            throw ServerError(
                "\(settings.data) is on a file system that forgets everything at power-off "
                    + "(tmpfs): give another --data. For a test, use --allow-volatile, or "
                    + "--serve-option allow-volatile with `tenon cluster` and `tenon drill`",
                isFinal: true)
        }
        var generator = SystemRandomNumberGenerator()
        var folder = try DataDirectory.open(
            fileSystem: fileSystem, directory: settings.data, configuration: configuration,
            generator: &generator)
        do {
            try mark?.set()
        } catch {
            guard folder.identity.cluster != .none else { throw error }
            logger.warning("an empty disk could found a second cluster: \(error)")
        }
        if !settings.isJoining { try folder.prepareFoundingKeys(configuration.keyProvider) }
        if folder.keys == nil, let provider = configuration.keyProvider {
            // So `tenon key enable` can rely on each node that reports a master key.
            do { _ = try RootKey(generation: 0, provider) } catch {
                throw FolderError.masterKey(directory: settings.data, error)
            }
        }
        guard folder.identity.node != NodeID(0) else {
            throw ServerError(
                "\(settings.data) has not joined a cluster yet: start with --join-token FILE",
                isFinal: true)
        }
        return folder
    }

    /// The files and clocks that the node uses.
    private struct Machine {
        let fileSystem: any FileSystem
        let clock: any Clock
        let faults: NodeFaults?
        let ballast: Ballast

        /// Takes the real file system and clocks. With `--enable-fault-injection`, wraps them so
        /// that they can fail on request.
        init(_ settings: ServeSettings, descriptors: Int) {
            let logFolder = DataDirectory.logDirectory(in: settings.data)
            ballast = Ballast(in: settings.data, logFolder: logFolder)
            let files = PosixFileSystem(ballast: ballast, tableDescriptors: descriptors / 8)
            guard settings.takesFaults else {
                fileSystem = files
                clock = SystemClock()
                faults = nil
                return
            }
            let disk = DiskSwitches(logDirectory: logFolder)
            let clock = FaultyClock(SystemClock())
            fileSystem = FaultyFileSystem(files, switches: disk)
            self.clock = clock
            faults = NodeFaults(disk: disk, clock: clock, distances: settings.distances)
        }
    }

    private func listen(_ driver: NodeDriver, at address: NetworkAddress) async throws
        -> any Channel
    {
        do {
            return try await Listener(driver: driver).bind(to: address)
        } catch let error as IOError where error.errnoCode == EADDRINUSE {
            driver.stop()
            throw ServerError(
                "\(address) is in use by another process: stop it, or give another --listen"
            )
        } catch {
            driver.stop()
            throw ServerError("cannot listen on \(address): \(error)")
        }
    }

    private func connectPeers(_ driver: NodeDriver, _ loop: any EventLoop) async throws {
        try await loop.submit {
            try driver.security?.start(at: settings.listen)
            driver.beginMonitoring()
            driver.wantTurn()
            driver.prepareLogAhead()
            driver.keepLinks(to: driver.otherNodes)
        }.get()
    }

    /// Hands over all leaderships, records the last events, and then ends the node. After
    /// ``handOverMax``, the node ends in any case.
    private func drainThenHalt(_ driver: NodeDriver) {
        let loop = driver.loop
        loop.execute {
            driver.security?.record("node stop")
            driver.prepareToStop()
            // Repeated, because a tablet may have no voter that can take over at the moment.
            loop.scheduleRepeatedTask(initialDelay: .zero, delay: .milliseconds(50)) { task in
                guard !driver.leadsNothing else { return task.cancel() }
                driver.prepareToStop()
            }
            loop.scheduleTask(in: TenonServer.handOverMax) { driver.stopGracefully() }
            loop.scheduleRepeatedTask(
                initialDelay: .milliseconds(5), delay: .milliseconds(5)
            ) { task in
                guard driver.leadsNothing, driver.node.isAuditDrained else { return }
                task.cancel()
                driver.stopGracefully()
            }
        }
    }
}
