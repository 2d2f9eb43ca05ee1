import TenonCore
import TenonEtcdMessages

/// The changes of consecutive revisions. One scan of the log serves all watches that lag there.
struct LogSection: Sendable {
    /// The place of a watch in the log. Watches with the same cursor share their events.
    struct Cursor: Hashable {
        var filter: EventFilter
        var next: Int64
    }

    /// The events of whole revisions and the revision after them; no events if they are too large.
    typealias Reading = (events: [EtcdEvent]?, next: Int64)

    /// The memory of changes after which a section ends with its revision.
    private static let bytesMax = 4 << 20
    /// The memory of events after which further cursors wait for the next read.
    private static let eventBytesMax = 8 << 20

    let revisions: Range<Int64>
    private let changes: [KeyChange]

    /// Reads the committed log from a revision that exists.
    init(from first: Int64, in store: RevisionStore) async throws {
        var found: [KeyChange] = []
        var (end, bytes) = (store.head.revision + 1, 0)
        let start = LogPlace(revision: first, serial: 0).row
        try await store.view.scan(from: start, to: RowKey.log.end, pageRows: 256) { rows in
            for row in rows {
                for change in try KeyChange.list(in: row.value) where change.revision >= first {
                    bytes += change.footprint
                    found.append(change)
                }
            }
            guard bytes >= Self.bytesMax, let last = found.last?.revision, last > found[0].revision
            else { return true }
            // The last revision may continue on the next page.
            found.removeSubrange(found.firstPlace { $0.revision == last }...)
            end = last
            return false
        }
        (revisions, changes) = (first..<end, found)
    }

    /// Returns the next message of the first cursors that lie within the section.
    func read(_ all: [Cursor], in store: RevisionStore) async throws -> [Cursor: Reading] {
        let cursors = all.filter { revisions.contains($0.next) }
        let finder = ChangeFinder(changes[...], searches: cursors.count)
        var (due, bytes): ([Cursor: [KeyChange]], Int) = ([:], 0)
        var readings: [Cursor: Reading] = [:]
        for cursor in cursors where bytes < Self.eventBytesMax && readings[cursor] == nil {
            let message = message(of: cursor, among: finder.places(in: cursor.filter.span))
            readings[cursor] = (nil, message.next)
            guard message.bytes <= EtcdLimits.answerBytesMax else { continue }
            (due[cursor], bytes) = (message.changes, bytes + message.bytes)
        }
        let source = due.count > 1 ? try await Self.loadValues(of: due, from: store) : store
        for (cursor, changes) in due {
            readings[cursor]?.events = try await cursor.filter.events(
                of: changes, compacted: store.head.compacted, in: source)
        }
        return readings
    }

    private func message(of cursor: Cursor, among places: [Int])
        -> (changes: [KeyChange], bytes: Int, next: Int64)
    {
        var (found, bytes): ([KeyChange], Int) = ([], 0)
        for place in places where changes[place].revision >= cursor.next {
            let change = changes[place]
            guard cursor.filter.matches(change) else { continue }
            if bytes >= EventFilter.messageBytes, change.revision != found.last?.revision {
                return (found, bytes, change.revision)
            }
            bytes += cursor.filter.size(of: change)
            found.append(change)
        }
        return (found, bytes, revisions.upperBound)
    }

    /// Returns a store that has read the values of all cursors together.
    private static func loadValues(of due: [Cursor: [KeyChange]], from store: RevisionStore)
        async throws -> RevisionStore
    {
        var rows: Set<Bytes> = []
        for (cursor, changes) in due {
            rows.formUnion(changes.compactMap(\.record.valueRow))
            guard cursor.filter.wantsPrevious else { continue }
            rows.formUnion(changes.compactMap(\.previous?.valueRow))
        }
        guard !rows.isEmpty else { return store }
        let view = RowView(
            store.view.store, at: store.view.version, cacheBytesMax: 4 * eventBytesMax)
        view.journal = store.view.journal
        try await view.rows(Array(rows))
        return RevisionStore(view, store.head)
    }
}

/// Finds the changes of ranges. For many searches, it sorts the keys once.
struct ChangeFinder {
    /// The number of plain searches that cost as much as the sorting.
    private static let searchesPerSort = 12

    private let changes: ArraySlice<KeyChange>
    private let order: [(key: Bytes, place: Int)]?

    init(_ changes: ArraySlice<KeyChange>, searches: Int) {
        self.changes = changes
        order =
            searches < Self.searchesPerSort
            ? nil : changes.indices.map { (changes[$0].key, $0) }.sorted { $0.key < $1.key }
    }

    /// Returns the rising places of the changes within `span`.
    func places(in span: KeySpan) -> [Int] {
        guard let order else { return changes.indices.filter { span.contains(changes[$0].key) } }
        return order[order.firstPlace { $0.key >= span.lower }...]
            .prefix { span.contains($0.key) }.map(\.place).sorted()
    }
}
