internal import Dispatch
internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonLog
internal import TenonNodeLoop

/// The thread that writes the node's log, so that the event loop never waits for the disk.
///
/// `@unchecked Sendable`: only the single thread of the pool uses the log, and the node requests
/// one operation at a time.
final class LogThread: @unchecked Sendable {
    private enum Order: Sendable {
        case work(LogWork, any EventLoop, @Sendable (LogResult) -> Void)
        case beginZeroing
        case stop
    }

    /// The pause between two steps of zeroing, as a multiple of the last step's duration. The
    /// duration includes the wait for earlier log work, so zeroing slows down under load. Steps of
    /// up to 50 ms take at most a fifth of the thread's time.
    private static let zeroingRest: UInt64 = 4
    /// The shortest and the longest pause, in nanoseconds.
    private static let zeroingPauses: ClosedRange<UInt64> = 5_000_000...200_000_000

    /// The thread seals by itself, so that Rule L1 also holds while the event loop is late.
    private static let sealDelay = DispatchTimeInterval.nanoseconds(
        Int(LogQueue.sealDelay.nanoseconds))

    private let log: Log
    private let pool = NIOThreadPool(numberOfThreads: 1)
    /// At most one order of each kind.
    private let orders = Locked<[Order]>([])
    /// Counts the orders. Unlike the pool's queue, it can wait for a time, so zeroing never wakes
    /// the event loop.
    private let arrivals = DispatchSemaphore(value: 0)

    init(log: consuming Log) { self.log = log }

    func start() {
        pool.start()
        pool.submit { if $0 == .active { self.serve() } }
    }

    /// Performs `work` on the log thread, then calls `done` on `loop` with the result.
    func perform(
        _ work: LogWork, then loop: any EventLoop, _ done: @escaping @Sendable (LogResult) -> Void
    ) {
        order(.work(work, loop, done))
    }

    /// Writes zeros to the log's reserved space between other operations, until the reserve is
    /// complete or the disk has no space.
    func beginZeroing() { order(.beginZeroing) }

    /// Ends the thread after its current operation.
    func stop() {
        orders.withLock { $0.insert(.stop, at: 0) }
        arrivals.signal()
        pool.shutdownGracefully { _ in }
    }

    private func order(_ order: Order) {
        orders.withLock { $0.append(order) }
        arrivals.signal()
    }

    private func serve() {
        ThreadName.log.adopt()
        var zeroingAt: DispatchTime?
        var sealAt = DispatchTime.distantFuture
        while true {
            if arrivals.wait(timeout: min(sealAt, zeroingAt ?? .distantFuture)) == .success {
                switch orders.withLock({ $0.removeFirst() }) {
                case .work(let work, let loop, let done):
                    let result = run(work)
                    sealAt = result.needsSeal ? .now() + Self.sealDelay : .distantFuture
                    loop.execute { done(result) }
                case .beginZeroing: zeroingAt = .now()
                case .stop: return
                }
            }
            if sealAt <= .now() {
                sealAt = .distantFuture
                // The node orders the seal again, and so learns of a failure.
                try? log.sealIfNeeded()
            }
            if let due = zeroingAt, due <= .now() { zeroingAt = zeroStep(dueAt: due) }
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

    /// Zeroes the next part of the reserve. Returns the time of the next step, if there is one.
    private func zeroStep(dueAt due: DispatchTime) -> DispatchTime? {
        // No space, or a failed log: the append that needs the space reports the error.
        guard (try? log.prepareAhead()) == true else { return nil }
        let now = DispatchTime.now()
        let rest = (now.uptimeNanoseconds - due.uptimeNanoseconds) * Self.zeroingRest
        let pause = min(max(rest, Self.zeroingPauses.lowerBound), Self.zeroingPauses.upperBound)
        return now + .nanoseconds(Int(pause))
    }
}
