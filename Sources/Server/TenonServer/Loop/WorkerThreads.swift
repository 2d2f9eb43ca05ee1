internal import Dispatch
internal import NIOPosix
internal import Synchronization
internal import TenonReplica

/// The threads that apply entries and run reads while the event loop waits. They end with this
/// object.
final class WorkerThreads: Workers, Sendable {
    private let threads: [NIOThreadPool]
    private let awaitedNanoseconds = Atomic<UInt64>(0)

    /// The time for which the event loop has waited for the workers so far.
    var awaitedMicroseconds: UInt64 { awaitedNanoseconds.load(ordering: .relaxed) / 1_000 }

    /// Starts `count` threads; nil for a count of 0.
    init?(count: Int) {
        guard count > 0 else { return nil }
        threads = (0..<count).map { _ in NIOThreadPool(numberOfThreads: 1) }
        for thread in threads {
            thread.start()
            thread.submit { if $0 == .active { ThreadName.worker.adopt() } }
        }
    }

    deinit {
        for thread in threads { thread.shutdownGracefully { _ in } }
    }

    func run(count: Int, _ task: @escaping @Sendable (Int) -> Void) {
        let start = DispatchTime.now().uptimeNanoseconds
        Round(count: count, task, on: threads).run()
        awaitedNanoseconds.add(DispatchTime.now().uptimeNanoseconds - start, ordering: .relaxed)
    }
}

/// The tasks of one call. Each thread takes the next task until none is left, so the caller does
/// not wait for a thread that wakes late.
private final class Round: Sendable {
    private let count: Int
    private let task: @Sendable (Int) -> Void
    private let threads: ArraySlice<NIOThreadPool>
    private let begun = Atomic(0)
    private let ended = Atomic(0)
    private let end = DispatchSemaphore(value: 0)

    init(count: Int, _ task: @escaping @Sendable (Int) -> Void, on threads: [NIOThreadPool]) {
        self.count = count
        self.task = task
        self.threads = threads.prefix(count)
    }

    func run() {
        wakeTwo(from: 0)
        while ended.load(ordering: .acquiring) < count { end.wait() }
    }

    /// Each thread wakes two more, so the event loop pays for two wake-ups at most.
    private func wakeTwo(from first: Int) {
        for place in first..<first + 2 where place < threads.count {
            guard begun.load(ordering: .relaxed) < count else { return }
            threads[place].submit { _ in
                self.wakeTwo(from: 2 * place + 2)
                self.work()
            }
        }
    }

    private func work() {
        while case let next = begun.add(1, ordering: .relaxed).oldValue, next < count {
            task(next)
            if ended.add(1, ordering: .acquiringAndReleasing).newValue == count { end.signal() }
        }
    }
}
