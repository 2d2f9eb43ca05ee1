internal import FoundationEssentials
internal import NIOCore
internal import TenonCore
package import TenonSecurity

extension TenonClient.Configuration {
    /// Returns the folder with the certificates for `endpoints`; nil if the client uses no TLS.
    package func certificateFolder(for endpoints: [Endpoint]) -> CertificateFolder? {
        guard !isInsecure else { return nil }
        let named = certificates ?? ProcessInfo.processInfo.environment["TENON_CERTS"]
        if let named, !named.isEmpty { return CertificateFolder(named) }
        if let running = OwnCluster.find(at: endpoints) { return running.certificates }
        let local = CertificateFolder("./.tenon/certs/admin", of: .client)
        return local.exists ? local : nil
    }
}

/// The certificates of a client, which follow the files in their folder.
///
/// Another thread reads the files, so a file system that hangs delays no call (Rule S9).
///
/// `@unchecked Sendable`: only the client's event loop accesses the variables.
final class ClientCertificates: @unchecked Sendable {
    /// The longest wait for the files.
    private static let patience = TimeAmount.seconds(1)

    private let folder: CertificateFolder
    private(set) var credentials: Credentials
    private var isReading = false
    private let isClosed = Locked(false)
    /// The result of the next read; nil if no caller waits for it.
    private var nextRead: EventLoopPromise<Void>?

    /// - Throws: ``TenonError/Kind/invalid`` if the files cannot be used.
    init(in folder: CertificateFolder) throws(TenonError) {
        self.folder = folder
        do {
            credentials = try folder.load()
        } catch {
            throw TenonError(
                .invalid, .notApplied,
                "\(error); name a folder from `tenon cert client` in --certs or TENON_CERTS")
        }
    }

    /// Reads the files again, and calls `changed` if they have changed. The result succeeds after
    /// the read, or after a second.
    ///
    /// Files that are half written or unreadable change nothing. If the old certificate then
    /// expires, the error of each call says so.
    func reload(on loop: any EventLoop, changed: @escaping @Sendable () -> Void) -> EventLoopFuture<
        Void
    > {
        if let nextRead { return nextRead.futureResult }
        // A running read may have missed the newest files, so the caller waits for the next read.
        let done = loop.makePromise(of: Void.self)
        nextRead = done
        let timer = loop.scheduleTask(in: Self.patience) { done.succeed() }
        // An event loop that stops fails its timers.
        timer.futureResult.whenFailure { _ in done.succeed() }
        readIfWanted(on: loop, changed)
        return done.futureResult.always { _ in timer.cancel() }
    }

    /// Keeps the reading thread away from the event loop, whose owner may now stop it.
    func close() { isClosed.withLock { $0 = true } }

    private func readIfWanted(on loop: any EventLoop, _ changed: @escaping @Sendable () -> Void) {
        guard !isReading, let done = nextRead else { return }
        nextRead = nil
        isReading = OwnThread.start { [self, known = credentials] in
            let found = try? folder.load(reusing: known)
            let finish: @Sendable () -> Void = { [self] in
                isReading = false
                if let found, !found.equals(credentials) {
                    credentials = found
                    changed()
                }
                done.succeed()
                readIfWanted(on: loop, changed)
            }
            isClosed.withLock { if !$0 { loop.execute(finish) } }
        }
    }
}
