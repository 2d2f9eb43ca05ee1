internal import TenonCore

/// The keyspace as one run of a transaction's closure sees it: its reads, with its own writes on
/// top.
///
/// - Invariant: The first read of a key counts, also if a scan has passed the key without finding
///   it. So ``premise`` vouches for every value that the closure has seen.
struct TransactionView {
    /// The largest size of the keys and values that scans may keep, in bytes.
    private static let scannedBytesMax = 128 << 20

    /// The keys that a run must read before it can continue.
    struct Unread: Error { let keys: [Bytes] }

    private(set) var writes: [Operation] = []
    private var writesOfKey: [Bytes: [Operation]] = [:]
    private var reads: [Bytes: StoredValue?] = [:]
    /// The ranges in which ``reads`` has every key with a value, as a normal list.
    private var scanned: [KeyInterval] = []
    private var scannedBytes = 0
    /// The number of single keys and of pages that were read.
    private(set) var readCount = 0
    /// Whether a read has had no quorum round, so that it may be outdated (Rule S18).
    private(set) var hasUnconfirmedReads = false
    /// The key of the first request for a single key.
    private var firstKey: Bytes?
    /// Whether a write must not get a default lifetime.
    var needsLastingValues = false

    init() {}

    /// Creates the view of a transaction that another program has begun.
    init(_ open: OpenTransaction) {
        reads = open.reads
        scanned = open.scanned.merged()
        for operation in open.writes { write(operation) }
    }

    /// Returns the reads and writes since ``init(_:)``, with all scanned ranges.
    func additions(to open: OpenTransaction) -> OpenTransaction {
        OpenTransaction(
            reads: reads.filter { open.reads[$0.key] == nil }, scanned: scanned,
            writes: Array(writes.dropFirst(open.writes.count)))
    }

    /// A transaction without steps, which succeeds if all reads would have the same results.
    var premise: Transaction {
        let conditions = reads.sorted { $0.key < $1.key }.map {
            KeyCondition(key: $0.key, condition: $0.value.map { .version($0.version) } ?? .absent)
        }
        return Transaction(conditions: conditions, scanned: scanned, then: [])
    }

    /// Whether a commit has space to read all read keys again.
    var isSmall: Bool {
        reads.count <= 64
            && reads.reduce(0) { $0 + $1.key.count + ($1.value?.bytes.count ?? 0) } <= 64 << 10
            && writes.count <= Limits.transactionOperationsMax - 2 * reads.count
    }

    /// The keys of the additions, in order.
    var addedKeys: [Bytes] {
        Set(writes.compactMap { if case .add = $0 { $0.key } else { nil } }).sorted()
    }

    /// Whether the stored value of `key`, or its absence, is known.
    func knows(_ key: Bytes) -> Bool { reads[key] != nil || scanned.covers(key) }

    /// Whether all keys and ranges that `other` has read are known.
    func knowsReads(of other: TransactionView) -> Bool {
        other.reads.keys.allSatisfy(knows)
            && other.scanned.allSatisfy { scanned.gaps(in: $0).isEmpty }
    }

    /// Returns the value of a known key, with the effect of the writes so far.
    /// A failed addition leaves the value unchanged.
    func value(of key: Bytes) -> StoredValue? {
        (writesOfKey[key] ?? []).reduce(reads[key] ?? nil) { current, write in
            switch write {
            case .put(_, let value, _), .putExpiring(_, let value, _):
                StoredValue(bytes: value, version: .zero)
            case .add(let addition):
                addition.sum(with: current).map { StoredValue(bytes: $0, version: .zero) }
                    ?? current
            default: nil
            }
        }
    }

    /// Returns the values of keys like ``value(of:)``.
    ///
    /// - Throws: ``Unread`` if some keys are not known.
    func values(of keys: [Bytes]) throws(Unread) -> [StoredValue?] {
        let missing = Set(keys).filter { !knows($0) }
        guard missing.isEmpty else { throw Unread(keys: missing.sorted()) }
        return keys.map(value)
    }

    mutating func write(_ operation: Operation) {
        writes.append(operation)
        if let key = operation.key { writesOfKey[key, default: []].append(operation) }
    }

    /// Notes a request for unknown keys. Returns whether the run then has several reads, so that
    /// it ends with a check, even without a write.
    mutating func request(_ keys: [Bytes]) -> Bool {
        if firstKey == nil { firstKey = keys.first }
        return readCount > 0 || keys.contains { $0 != firstKey }
    }

    /// Takes the stored value of a key, unless another task of the closure was faster.
    mutating func read(_ key: Bytes, _ value: StoredValue?, isConfirmed: Bool) {
        guard !knows(key) else { return }
        reads[key] = .some(value)
        countRead(isConfirmed: isConfirmed)
    }

    private mutating func countRead(isConfirmed: Bool) {
        readCount += 1
        if !isConfirmed, !isPlanted(.unconfirmedReadTrusted) { hasUnconfirmedReads = true }
    }

    /// Takes all stored keys of `range`, and returns the first `limit` items as the closure sees
    /// them. If the limit is reached, the transaction does not depend on the keys after the last
    /// item.
    ///
    /// - Throws: `tooLarge` if no commit could confirm all reads.
    mutating func read(
        _ stored: [Item], in range: KeyInterval, isReversed: Bool, limit: Int, isConfirmed: Bool
    ) throws(TenonError) -> [Item] {
        var found: [Bytes: StoredValue] = [:]
        for item in stored where !knows(item.key) { found[item.key] = item.value }
        var keys = Set(found.keys).union(reads.keys.filter(range.contains))
            .union(writesOfKey.keys.filter(range.contains)).sorted()
        if isReversed { keys.reverse() }
        var (items, passed): ([Item], KeyInterval) = ([], range)
        for key in keys where items.count < limit {
            let key = key.compacted()
            if let value = found[key] {
                reads[key] = value.compacted()
                scannedBytes += key.count + value.bytes.count
            }
            if let value = value(of: key) { items.append(Item(key: key, value: value)) }
        }
        if items.count == limit, let last = items.last?.key {
            if isReversed { passed.lower = last } else { passed.upper = last.successor }
        }
        scanned = (scanned + [passed]).merged()
        countRead(isConfirmed: isConfirmed)
        try checkSize()
        return items
    }

    private func checkSize() throws(TenonError) {
        guard reads.count <= Limits.transactionOperationsMax,
            scanned.count <= Limits.transactionRangesMax,
            scannedBytes <= TransactionView.scannedBytesMax
        else {
            throw TenonError(
                .tooLarge, .notApplied,
                "a transaction can scan \(Limits.transactionOperationsMax) keys, "
                    + "\(Limits.transactionRangesMax) separate ranges and "
                    + "\(TransactionView.scannedBytesMax >> 20) MiB: pass a limit, or scan outside "
                    + "of the transaction at the version of holdNewestVersion")
        }
    }
}
