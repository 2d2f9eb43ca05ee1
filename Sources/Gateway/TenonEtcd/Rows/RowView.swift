import TenonCore

/// The rows of a keyspace at one version, with the writes that are not committed yet.
///
/// An empty value stands for an absent row.
final class RowView {
    let store: any RowStore
    /// The version at which missing rows are read.
    var version: Timestamp
    /// The sorted rows of a committed journal, which the cluster may lack at ``version``.
    var journal: [(key: Bytes, value: Bytes)] = []
    private(set) var staged: [Bytes: Bytes] = [:]
    private(set) var stagedBytes = 0
    /// The staged values that later writes have replaced, the newest last.
    private var undo: [(key: Bytes, value: Bytes?)] = []
    private var cache: RowCache
    private var filter: RecordFilter

    init(_ store: any RowStore, at version: Timestamp, cacheBytesMax: Int = 0) {
        self.store = store
        self.version = version
        cache = RowCache(bytesMax: cacheBytesMax)
        filter = RecordFilter(bytes: min(cacheBytesMax / 32, 256 << 20))
    }

    /// Lets the filter learn a few more of the stored records, if it lacks some.
    func extendFilter() async throws {
        filter.clearIfCrowded()
        guard let from = filter.unknownFrom else { return }
        let page = try await committedPage(from: from, to: RowKey.record.end, limit: 500)
        filter.learn(page)
    }

    /// Returns a row of ``journal``.
    func journaled(_ key: Bytes) -> Bytes? {
        let place = journal.firstPlace { $0.key >= key }
        return place < journal.count && journal[place].key == key ? journal[place].value : nil
    }

    private func remembered(_ key: Bytes) -> Bytes? {
        staged[key] ?? journaled(key) ?? (filter.excludes(key) ? Bytes() : cache.use(key))
    }

    /// Reads the first rows of a range, without the staged ones. The page can be empty.
    func committedPage(from: Bytes, to: Bytes, limit: Int) async throws -> RowPage {
        var page = try await store.scan(from: from, to: to, limit: limit, at: version)
        let end = page.next ?? to
        page.overlay(journal[journal.firstPlace { $0.key >= from }...].prefix { $0.key < end })
        return page
    }

    /// Returns one row.
    func row(_ key: Bytes) async throws -> Bytes {
        if let known = remembered(key) { return known }
        return try await rows([key])[0]
    }

    /// Returns rows, and reads all missing ones together.
    @discardableResult
    func rows(_ keys: [Bytes]) async throws -> [Bytes] {
        var missing: [Int] = []
        var values: [Bytes] = []
        values.reserveCapacity(keys.count)
        for key in keys {
            let known = remembered(key)
            if known == nil { missing.append(values.count) }
            values.append(known ?? Bytes())
        }
        guard !missing.isEmpty else { return values }
        let found = try await store.read(missing.map { keys[$0] }, at: version).values
        for (place, stored) in zip(missing, found) {
            values[place] = stored?.bytes ?? Bytes()
            cache.insert(keys[place], values[place])
        }
        return values
    }

    /// Passes the pages of a range to `body` while it returns true. A page can be empty.
    func scan(
        from: Bytes, to: Bytes, pageRows: Int = 2_000,
        _ body: ([(key: Bytes, value: Bytes)]) async throws -> Bool
    ) async throws {
        var own = staged.filter { $0.key >= from && $0.key < to }.sorted { $0.key < $1.key }[...]
        var position = from
        while position < to {
            var page = try await committedPage(from: position, to: to, limit: pageRows)
            position = page.next ?? to
            let newer = own.prefix { $0.key < position }
            own = own.dropFirst(newer.count)
            page.overlay(newer)
            guard try await body(page.rows) else { return }
        }
    }

    /// Sets a row in the next commit.
    func stage(_ key: Bytes, _ value: Bytes) {
        undo.append((key, staged.updateValue(value, forKey: key)))
        stagedBytes += key.count + value.count
    }

    /// The number of writes since the last commit.
    var writeCount: Int { undo.count }

    /// Takes back all but the first `count` writes.
    func keepWrites(_ count: Int) {
        while undo.count > count, let (key, value) = undo.popLast() {
            stagedBytes -= key.count + (staged[key]?.count ?? 0)
            staged[key] = value
        }
    }

    /// Notes that the cluster has all staged rows.
    func committed(at version: Timestamp) {
        self.version = version
        for (key, value) in staged {
            cache.insert(key, value)
            filter.insert(key)
        }
        // The next batch is likely to be as large, and each growth hashes all keys again.
        (staged, undo, stagedBytes) = (.init(minimumCapacity: min(staged.count, 4_096)), [], 0)
    }
}

extension RowPage {
    fileprivate mutating func overlay(_ newer: ArraySlice<(key: Bytes, value: Bytes)>) {
        guard !newer.isEmpty else { return }
        let replaced = Set(newer.map(\.key))
        rows.removeAll { replaced.contains($0.key) }
        rows += newer.filter { !$0.value.isEmpty }
        rows.sort { $0.key < $1.key }
    }
}

/// Records and values in two generations. When the new one is full, it replaces the old one.
private struct RowCache {
    /// The memory of a row besides its bytes.
    private static let overheadBytes = 192

    private let bytesMax: Int
    private var new: [Bytes: Bytes] = [:]
    private var old: [Bytes: Bytes] = [:]
    private var newBytes = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    mutating func use(_ key: Bytes) -> Bytes? {
        if let value = new[key] { return value }
        guard let value = old.removeValue(forKey: key) else { return nil }
        insert(key, value)
        return value
    }

    mutating func insert(_ key: Bytes, _ value: Bytes) {
        guard bytesMax > 0, RowKey.record.matches(key) || RowKey.value.matches(key) else { return }
        let replaced = new.updateValue(value, forKey: key)
        newBytes += value.count + (replaced.map { -$0.count } ?? key.count + Self.overheadBytes)
        if newBytes > bytesMax / 2 { (old, new, newBytes) = (new, [:], 0) }
    }
}
