import NIOCore
import NIOPosix
import TenonCore
import TenonSecurity

/// Sends requests over HTTP/1.1, and keeps their connections for later requests.
final class WebClient: WebTransport {
    /// The most requests that run at once, because each blocks a thread. Further requests wait.
    private static let requestsMax = 32
    private static let threads = {
        let threads = NIOThreadPool(numberOfThreads: requestsMax)
        threads.start()
        return threads
    }()

    private let settings: WebSettings
    /// The connections without a request, the most recent last.
    private let idle: Locked<[CurlConnection]>

    /// - Parameter usesTLS: whether the requests will need the authorities of `settings`.
    init(_ settings: WebSettings, usesTLS: Bool) throws {
        // libcurl opens this file when it loads, and has no option against that. Removing the
        // variable here would be unsafe, because other threads read the environment.
        if let file = settings.keyLog {
            throw BackupError(
                .refused,
                "SSLKEYLOGFILE is set, so libcurl would write the TLS secrets of the connections "
                    + "to S3 into \(file): unset the variable")
        }
        // A wrong file or a missing libcurl fails here, and not after the repetitions of a request.
        if usesTLS, let bundle = settings.bundle { _ = try WebTrust(file: bundle) }
        idle = Locked([try CurlConnection()])
        self.settings = settings
    }

    var now: ContinuousClock.Instant { .now }

    func pause(for duration: Duration) async throws { try await Task.sleep(for: duration) }

    func send(_ request: WebRequest, to origin: WebOrigin) async throws -> WebAnswer {
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let answer = loop.makePromise(of: WebAnswer.self)
        // The caller does not wait for the thread, which can hang in the look-up of a name.
        let transfer = WebTransfer(request, to: origin)
        let (watch, interval) = (
            Locked(ProgressWatch()), TimeAmount.seconds(ProgressWatch.intervalSeconds)
        )
        let timer = loop.scheduleRepeatedTask(initialDelay: interval, delay: interval) { _ in
            guard watch.withLock({ $0.hasStalled(at: transfer.movedBytes) }) else { return }
            answer.fail(BackupError(.target, "no answer within two minutes"))
        }
        defer {
            timer.cancel()
            transfer.abandon()
        }
        Self.threads.runIfActive(eventLoop: loop) { try self.perform(transfer) }.cascade(to: answer)
        return try await withTaskCancellationHandler {
            try await answer.futureResult.get()
        } onCancel: {
            answer.fail(CancellationError())
        }
    }

    /// Blocks the thread. After an error, the connection closes.
    private func perform(_ transfer: WebTransfer) throws -> WebAnswer {
        guard !transfer.isAbandoned else { throw CancellationError() }
        let connection = try idle.withLock { $0.popLast() } ?? CurlConnection()
        let answer = try connection.perform(transfer, with: settings)
        // After a refusal, the server may take an unread body for the next request.
        if answer.isSuccess || transfer.request.body.isEmpty {
            idle.withLock { $0.append(connection) }
        }
        return answer
    }
}
