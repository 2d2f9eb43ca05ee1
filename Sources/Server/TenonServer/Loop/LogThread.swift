internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonLog
import TenonNode

/// The thread that writes the node's log, so that the event loop never waits for the disk.
///
/// `@unchecked Sendable`: only the single thread of the pool uses the log, and the node requests
/// one operation at a time.
final class LogThread: @unchecked Sendable {
    private let log: Log
    private let pool = NIOThreadPool(numberOfThreads: 1)

    init(log: consuming Log) { self.log = log }

    func start() {
        pool.start()
        pool.submit { _ in ThreadName.log.adopt() }
    }

    /// Performs `work` on the log thread, then calls `done` on `loop` with the result.
    func perform(
        _ work: LogWork, then loop: any EventLoop, _ done: @escaping @Sendable (LogResult) -> Void
    ) {
        pool.submit { state in
            guard state == .active else { return }
            let result = self.run(work)
            loop.execute { done(result) }
        }
    }

    private func run(_ work: LogWork) -> LogResult {
        do {
            switch work {
            case .append(let records): try log.append(records)
            case .seal: try log.sealIfNeeded()
            case .rekey(let keyring):
                log.use(keyring)
                _ = try log.rekeyStep()
            }
            return LogResult(failure: nil, status: log.status, needsSeal: log.needsSeal)
        } catch {
            return LogResult(failure: error, status: log.status, needsSeal: log.needsSeal)
        }
    }

    /// Writes zeros to the next part of the log's reserved space, between other operations.
    ///
    /// - Parameter done: is called on `loop` with true if there is more to prepare. False means
    ///   that the reserve is complete, or that the disk has no space now.
    func prepareAhead(then loop: any EventLoop, _ done: @escaping @Sendable (Bool) -> Void) {
        pool.submit { state in
            guard state == .active else { return }
            let hasMore: Bool
            do throws(LogError) {
                hasMore = try self.log.prepareAhead()
            } catch {
                // No space, or a failed log: the append that needs the space reports the error.
                hasMore = false
            }
            loop.execute { done(hasMore) }
        }
    }

    func stop() { pool.shutdownGracefully { _ in } }
}
