import TenonCore

/// Reads the log for all lagging watches together, one section at a time, beside the executor.
struct CatchUpReader {
    typealias Readings = [LogSection.Cursor: LogSection.Reading]
    private typealias Outcome = Result<(LogSection, Readings), EtcdError>

    /// Most reads serve the watch that is furthest behind, which so meets the others. One in this
    /// many serves the watch that has waited longest.
    private static let readsPerRound = 4

    private var running: (watchers: [Watcher], outcome: Locked<Outcome?>)?
    /// The section of the last read. A watch with large values needs it for several messages.
    private var section: LogSection?
    private var readCount = 0

    var isIdle: Bool { running == nil }

    /// Begins a read. Without watches, it frees the section.
    mutating func begin(for lagging: [Watcher], on store: RevisionStore, _ sideReads: SideReads) {
        guard let oldest = lagging.lazy.map(\.next).min() else { return section = nil }
        readCount += 1
        let watchers = lagging.sorted { ($0.lastRead, $0.next) < ($1.lastRead, $1.next) }
        let first = readCount.isMultiple(of: Self.readsPerRound) ? watchers[0].next : oldest
        let (cursors, outcome) = (watchers.map(\.cursor), Locked<Outcome?>(nil))
        let known = section.take().flatMap { $0.revisions.contains(first) ? $0 : nil }
        running = (watchers, outcome)
        sideReads.begin(on: store) { store, _ in
            let section =
                if let known { known } else { try await LogSection(from: first, in: store) }
            let readings = try await section.read(cursors, in: store)
            outcome.withLock { $0 = .success((section, readings)) }
        } failed: { error in
            outcome.withLock { $0 = .failure(error) }
        }
    }

    /// Returns the watches that a completed read has served.
    mutating func takeReadings() -> [(watcher: Watcher, reading: LogSection.Reading)] {
        guard let (watchers, outcome) = running, let result = outcome.withLock({ $0.take() }) else {
            return []
        }
        running = nil
        guard let (read, readings) = try? result.get() else {
            // Each client opens a new stream, and continues its watches there.
            for watcher in watchers { watcher.caller.fail(.timedOut) }
            return []
        }
        section = read
        return watchers.compactMap { watcher in readings[watcher.cursor].map { (watcher, $0) } }
    }

    /// Sends a watch to the end of the queue.
    func noteServed(_ watcher: Watcher) { watcher.lastRead = readCount }
}
