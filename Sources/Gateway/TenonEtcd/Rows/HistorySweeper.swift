import TenonCore
import TenonWire

/// Compacts old revisions, and gradually deletes the rows that only compacted revisions need.
struct HistorySweeper {
    /// The rows of the log in one step. They contain up to 1,400 changes.
    private static let stepRows = 16
    /// The longest pause of a gRPC client between two attempts to connect.
    private static let reconnectMax = Duration.seconds(120)

    /// The time for which revisions stay; nil if only clients compact.
    private let history: Duration?
    /// The time of the tenure before which age compacts nothing.
    private let start: Duration
    /// Past revisions, ten for each length of the history.
    private var samples: [(time: Duration, revision: Int64)] = []
    private var position = RowKey.log.prefix
    /// The first watchable revision for which no work is left.
    private var swept: Int64 = 0

    /// A compaction drops the bookmarks of absent watches, so it waits for inherited ones to return.
    init(history: Duration?, inheritsBookmarks: Bool) {
        self.history = history
        start = inheritsBookmarks ? Self.reconnectMax : .zero
    }

    /// A step reads the stored log, and so waits for a journal.
    func hasWork(_ head: HeadRow) -> Bool { swept < head.firstWatchable && head.journalParts == 0 }

    /// Compacts the revisions that were replaced longer ago than the history.
    mutating func compactOld(_ head: inout HeadRow, now: Duration) {
        guard let history, now + history >= start else { return }
        if samples.last.map({ now - $0.time >= history / 10 }) ?? true {
            samples.append((now, head.revision))
        }
        while let first = samples.first, now - first.time >= history {
            head.compacted = max(head.compacted, samples.removeFirst().revision)
        }
    }

    /// Stages the next deletions, and returns how many changes go. None may wait for its commit.
    mutating func step(_ store: RevisionStore) async throws -> Int {
        let (view, kept) = (store.view, store.head.firstWatchable)
        let page = try await view.store.scan(
            from: position, to: RowKey.log.end, limit: Self.stepRows, at: view.version)
        if page.next == nil { swept = kept }
        var (deletions, count): ([KeyChange], Int) = ([], 0)
        for (key, row) in page.rows {
            let changes = try KeyChange.list(in: row)
            guard changes.allSatisfy({ $0.revision < kept }) else {
                swept = kept
                break
            }
            for value in changes.compactMap({ $0.previous?.valueRow }) {
                view.stage(value, Bytes())
            }
            deletions += changes.filter { !$0.record.isLive }
            view.stage(key, Bytes())
            (position, count) = (key.successor, count + changes.count)
        }
        let keys = deletions.map { RowKey.record.key(name: $0.key) }
        for (index, row) in try await view.rows(keys).enumerated()
        where row == deletions[index].record.encoded() {
            view.stage(keys[index], Bytes())
        }
        return count
    }
}
