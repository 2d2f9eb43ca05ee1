import TenonCore
import TenonStore
package import TenonWaiting

/// Threads that help a node within a turn.
package protocol Workers {
    /// Calls `task` once with each number below `count`, in any order and on any threads. Returns
    /// when all calls have ended.
    func run(count: Int, _ task: @escaping @Sendable (Int) -> Void)
}

/// Lets ``Workers`` apply the entries and run the reads of different tablets.
///
/// A worker changes only its own tablet, and the event loop waits meanwhile. So all state that
/// tablets share stands still. Changes of that state are deferred, and the loop then makes them in
/// the order of the tablets. The result of a turn thus does not depend on the order of the workers.
///
/// `@unchecked Sendable`: each worker uses one element of the arrays, and only while the loop
/// waits.
package final class TabletWorkers: @unchecked Sendable {
    /// The most tablets in one call of ``run(_:clients:deliver:)``. This bounds the memory of the
    /// answers that no account counts yet.
    package static let groupMax = 32

    private let workers: any Workers
    private let threshold: Int
    private var busy: [Tablet] = []
    private let outputs = (0..<groupMax).map { _ in WorkerOutput() }

    /// - Parameter threshold: see ``NodeConfiguration/workerThreshold``.
    package init(_ workers: any Workers, threshold: Int) {
        self.workers = workers
        self.threshold = threshold
    }

    /// Whether workers could help in a turn that visits this number of tablets.
    package func mayHelp(withTablets count: Int) -> Bool { count > 1 || threshold == 0 }

    /// Applies entries and answers reads. Does nothing if the work is too small to pay for waking
    /// threads.
    ///
    /// - Parameter deliver: takes the replies of each tablet. Its other output waits for its visit.
    package func run(
        _ tablets: ArraySlice<Tablet>, clients: ClientMemory, deliver: (borrowing Replies) -> Void
    ) {
        precondition(tablets.count <= Self.groupMax, "a group of \(tablets.count) tablets")
        defer { busy.removeAll(keepingCapacity: true) }
        guard select(from: tablets) >= threshold, !busy.isEmpty else { return }
        if busy.count > 1 { reached(.tabletsRanSideBySide) }
        for tablet in busy { tablet.store.deferCacheChanges() }
        let before = (clients.requestCount, clients.answerBytes)
        workers.run(count: busy.count) { self.work(at: $0) }
        let after = (clients.requestCount, clients.answerBytes)
        precondition(before == after, "workers changed the clients' memory: \(before), \(after)")
        for tablet in busy { tablet.store.settleCacheChanges() }
        for (tablet, worker) in zip(busy, outputs) {
            worker.finishReads(of: tablet, into: &tablet.requestOutput)
            swap(&tablet.requestOutput.replies, &worker.replies)
            worker.replies.finish()
            deliver(worker.replies)
            worker.replies.removeAll()
        }
    }

    /// Collects the tablets that have work. Returns the work beside that of the busiest tablet,
    /// which is the most that threads can save.
    private func select(from tablets: ArraySlice<Tablet>) -> Int {
        var sum = 0
        var most = 0
        for tablet in tablets {
            let work = tablet.dueWork
            if work > 0 { busy.append(tablet) }
            sum = sum + work
            most = max(most, work)
        }
        return sum - most
    }

    private func work(at index: Int) {
        let tablet = busy[index]
        swap(&tablet.requestOutput.replies, &outputs[index].replies)
        tablet.requestOutput.worker = outputs[index]
        tablet.applyCommitted(into: &tablet.requestOutput)
        tablet.serveReads(into: &tablet.requestOutput)
        tablet.requestOutput.worker = nil
    }
}
