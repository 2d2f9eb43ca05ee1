internal import Logging
import TenonAudit
import TenonClient
import TenonCore
import TenonOperations
import TenonSecurity
import TenonText
import TenonWire

/// The task that writes this node's events to the audit log, as a client of the node's own cluster.
final class AuditRecorder: Sendable {
    /// The events of one record. The node waits for `done` before it passes the next batch.
    struct Batch: Sendable {
        var events: [AuditEvent]
        var secret: Secret
        var time: WallTime
        var done: @Sendable () -> Void
    }

    private static let retryPause = Duration.milliseconds(200)
    /// The shortest time between two writes of the file with the head.
    private static let saveInterval = Duration.seconds(10)

    private let certificates: NodeCertificates
    private let logger: Logger
    /// The file that remembers the node's newest record outside the chain.
    private let headFile: PrivateFile
    private let lastOwn: Locked<AuditHead>
    private let appends = Locked(ServerFigures.Probes())
    private let batches = AsyncStream.makeStream(
        of: Batch.self, bufferingPolicy: .bufferingOldest(1))
    private let task = Locked<Task<Void, Never>?>(nil)

    /// Reads the remembered head. Blocks.
    init(_ certificates: NodeCertificates, dataDirectory: String, logger: Logger) {
        self.certificates = certificates
        self.logger = logger
        headFile = PrivateFile("audit-head", in: dataDirectory)
        let saved = (try? headFile.read())?.text.flatMap(AuditHead.init(text:))
        if saved == nil, headFile.exists {
            logger.warning("\(headFile.path) cannot be read, and is written anew")
        }
        lastOwn = Locked(saved ?? .empty)
    }

    /// The newest record that this node has written.
    var head: AuditHead { lastOwn.withLock { $0 } }

    /// The durations and failures of all appends, which take the way of a client's write.
    var probes: ServerFigures.Probes { appends.withLock { $0 } }

    /// Starts the task.
    ///
    /// - Parameter address: the address of this node, from which the client learns all others.
    func start(
        at address: NetworkAddress, node: NodeID, boot: BootNumber,
        time: @escaping @Sendable () -> WallTime
    ) throws {
        var configuration = TenonClient.Configuration()
        configuration.certificates = certificates.folder.path
        configuration.certificateTime = time
        let client = try TenonClient(
            endpoints: [Endpoint("\(address)")], configuration: configuration)
        let writer = ChainWriter(AuditLog(client), node: node, boot: boot, lastOwn: head)
        task.withLock {
            $0 = Task {
                await self.run(writer)
                await client.shutdown()
            }
        }
    }

    func record(_ batch: Batch) { batches.continuation.yield(batch) }

    /// Ends the task, which saves the head first.
    func stop() async {
        let running = task.withLock { $0 }
        running?.cancel()
        await running?.value
    }

    private func run(_ first: ChainWriter) async {
        var (writer, nextSave, saved) = (first, ContinuousClock.now, head)
        for await batch in batches.stream {
            guard await append(batch, with: &writer) else { break }
            lastOwn.withLock { $0 = writer.lastOwn }
            batch.done()
            guard ContinuousClock.now >= nextSave else { continue }
            (saved, nextSave) = (saveHead(), .now + AuditRecorder.saveInterval)
        }
        if saved != head { saveHead() }
    }

    /// Repeats an append until it succeeds. Returns false if the node stops first.
    private func append(_ batch: Batch, with writer: inout ChainWriter) async -> Bool {
        var failingSince: ContinuousClock.Instant?
        var isLogged = false
        while !Task.isCancelled {
            let begin = ContinuousClock.now
            do {
                try await writer.append(
                    batch.events, secret: batch.secret, as: certificates.current, at: batch.time)
                appends.withLock { $0.durations.record(TimeSpan(.now - begin)) }
                if isLogged { logger.info("the audit log is writable again") }
                return true
            } catch {
                appends.withLock { $0.failures += 1 }
                failingSince = failingSince ?? begin
                // A failover or a renewal makes a few attempts fail, which needs no warning.
                if !isLogged, !Task.isCancelled,
                    ContinuousClock.now - (failingSince ?? begin) > .seconds(4)
                {
                    logger.warning(
                        "the audit log is not writable, so events wait in memory: \(error)")
                    isLogged = true
                }
                // Until the audit log exists, each attempt fetches the directory, which can be
                // large.
                let cost = min((ContinuousClock.now - begin) * 8, .seconds(2))
                let isFirst = appends.withLock { $0.durations.count == 0 }
                try? await Task.sleep(for: max(AuditRecorder.retryPause, isFirst ? cost : .zero))
            }
        }
        return false
    }

    @discardableResult
    private func saveHead() -> AuditHead {
        let head = head
        do { try headFile.write(Bytes(head.text)) } catch { logger.warning("\(error)") }
        return head
    }
}
