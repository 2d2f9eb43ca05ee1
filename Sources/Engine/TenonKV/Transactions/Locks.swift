package import TenonCore

/// The way in which a command uses a key.
package enum LockMode: Int, CaseIterable, Sendable {
    case read, share, write

    package func excludes(_ other: LockMode) -> Bool { self != other || self == .write }
}

/// The keys that a command reads and writes. No open transaction may lock them when it runs.
package struct LockRequest: Hashable, Sendable {
    /// The keys that the command only reads.
    package private(set) var reads: [Bytes] = []
    package private(set) var writes: [Bytes] = []
    /// The keys that the command only adjusts, and only in its list `then` (Rule S14).
    var shares: ShareList = []
    /// The ranges that the command deletes. They are sorted, and do not overlap.
    package private(set) var ranges: [KeyInterval] = []
    /// The ranges that the command has scanned. They are sorted, and do not overlap.
    package private(set) var scanned: [KeyInterval] = []
    /// The appends of the command. Their templates are among ``writes`` (Rule S15).
    private(set) var appends: [AppendedKey] = []

    /// The number of keys that scans count for, because their check visits all written keys.
    private static let scanWeight = 64

    /// The number of keys and ranges, as a measure of the work of a check.
    package var count: Int {
        reads.count + writes.count + shares.count + ranges.count
            + (scanned.isEmpty ? 0 : scanned.count + LockRequest.scanWeight)
    }

    package var sharedKeys: [Bytes] { shares.map(\.key) }
    package var hasAppends: Bool { !appends.isEmpty }
    package var hasRanges: Bool { !ranges.isEmpty || !scanned.isEmpty }

    /// The sequences of the appends, as a normal list.
    var sequences: [KeyInterval] { appends.isEmpty ? [] : appends.map(\.sequence).merged() }

    /// Calls `body` once for each key.
    package func forEachKey(_ body: (Bytes, LockMode) -> Void) {
        for key in reads { body(key, .read) }
        for share in shares { body(share.key, .share) }
        for key in writes { body(key, .write) }
    }

    /// Whether the ranges conflict with another command's use of `key`.
    package func rangesExclude(_ key: Bytes, in mode: LockMode) -> Bool {
        ranges.covers(key) || mode != .read && scanned.covers(key)
    }

    /// Collects the keys of `operation`. Both lists of a transaction count.
    package init(_ operation: Operation) {
        guard let transaction = operation.steps else {
            self.init(reads: [], writes: [])
            add(operation)
            return
        }
        self.init(of: transaction)
    }

    init(adjusting shares: ShareList) {
        self.shares = shares
    }

    init(of transaction: Transaction) {
        for step in transaction.then {
            if case .add(let addition) = step, addition.isShared, !addition.mayExpire {
                shares.append(.of(addition))
            } else {
                add(step)
            }
        }
        let onlyAdjusts = shares.count == transaction.operationCount && transaction.scanned.isEmpty
        shares.join()
        if onlyAdjusts { return }
        for condition in transaction.conditions { reads.append(condition.key) }
        for step in transaction.else { add(step) }
        LockRequest.sortDistinct(&writes, without: [])
        LockRequest.sortDistinct(&reads, without: writes)
        if !ranges.isEmpty { ranges = ranges.merged() }
        scanned = transaction.scanned
        guard !shares.isEmpty, count > shares.count else { return }
        let (used, covered) = (Set(reads + writes), (ranges + scanned).merged())
        stopSharing { used.contains($0.key) || covered.covers($0.key) }
    }

    /// Asks for exclusive locks instead of the shares for which `isExclusive` holds.
    mutating func stopSharing(where isExclusive: (Share) -> Bool) {
        guard shares.contains(where: isExclusive) else { return }
        for share in exchange(&shares, with: []) {
            if isExclusive(share) { writes.append(share.key) } else { shares.append(share) }
        }
        LockRequest.sortDistinct(&writes, without: [])
        LockRequest.sortDistinct(&reads, without: writes)
    }

    /// Sorts `keys` in place, and removes repetitions and the sorted keys `others`.
    private static func sortDistinct(_ keys: inout [Bytes], without others: [Bytes]) {
        if keys.count > 1 { keys.sort() }
        var (kept, other) = (0, 0)
        for place in keys.indices {
            while other < others.count, others[other] < keys[place] { other += 1 }
            if other < others.count, others[other] == keys[place] { continue }
            if kept > 0, keys[kept - 1] == keys[place] { continue }
            keys.swapAt(kept, place)
            kept += 1
        }
        keys.removeLast(keys.count - kept)
    }

    package init(
        reads: [Bytes], writes: [Bytes], scanned: [KeyInterval] = [], ranges: [KeyInterval] = [],
        appends: [AppendedKey] = []
    ) {
        self.appends = appends
        self.ranges = ranges
        self.scanned = scanned
        self.reads = reads
        self.writes = writes
    }

    private mutating func add(_ operation: Operation) {
        switch operation {
        case .get(let key): reads.append(key)
        case .deleteRange(let from, let to): ranges.append(KeyInterval(lower: from, upper: to))
        case .append(let key, _):
            appends.append(key)
            writes.append(key.template)
        default: if let key = operation.key { writes.append(key) }
        }
    }
}

/// The locks of transactions on keys. Many transactions may read a key, or many may adjust it. A
/// writer excludes all other transactions.
package struct LockTable {
    /// The bytes that take as long to write as the visit of one lock.
    private static let visitBytes = 16

    private var keys = SlotTable<Bytes, KeyLock>()
    /// The shared locks, with their numbers.
    var sums = SharedSums()
    var appends = AppendLocks()
    private var scanners = RangeLocks()
    private var deleters = RangeLocks()

    /// The number of locks on ranges.
    var rangeCount: Int { scanners.count + deleters.count }

    /// Locks the keys and the ranges of `request`, but not its shares. No holder is in the way.
    mutating func lock(_ request: LockRequest, for id: TransactionID) {
        for key in request.writes { keys[keys.findOrAdd(key, KeyLock(isWritten: true))].insert(id) }
        for key in request.reads { keys[keys.findOrAdd(key, KeyLock(isWritten: false))].insert(id) }
        if !request.scanned.isEmpty { scanners.lock(request.scanned, for: id) }
        if !request.ranges.isEmpty { deleters.lock(request.ranges, for: id) }
    }

    mutating func unlock(_ request: LockRequest, of id: TransactionID) {
        if !request.scanned.isEmpty { scanners.unlock(id) }
        if !request.ranges.isEmpty { deleters.unlock(id) }
        for key in request.writes { unlock(key: key, of: id) }
        for key in request.reads { unlock(key: key, of: id) }
    }

    private mutating func unlock(key: Bytes, of id: TransactionID) {
        guard let slot = keys.slot(of: key), keys[slot].remove(id) else {
            preconditionFailure("write \(id.sequence) releases a lock that it does not hold")
        }
        if keys[slot].isFree { keys.remove(at: slot) }
    }

    /// Whether all locks are shared locks, which never stand in the way of a share.
    var hasOnlyShares: Bool { keys.isEmpty && rangeCount == 0 }

    /// Returns the transactions whose locks stand in the way of `request`.
    ///
    /// - Complexity: O(1) for each key. A request with ranges visits all locks once.
    package func holders(against request: LockRequest) -> Set<TransactionID> {
        var holders: Set<TransactionID> = []
        for key in request.reads {
            if let id = writer(of: key) { holders.insert(id) }
            sums.addHolders(of: key, to: &holders)
        }
        for share in request.shares {
            if let slot = keys.slot(of: share.key) { keys[slot].add(to: &holders) }
        }
        for key in request.writes {
            if let slot = keys.slot(of: key) { keys[slot].add(to: &holders) }
            sums.addHolders(of: key, to: &holders)
        }
        if rangeCount > 0 { holders.formUnion(rangeHolders(against: request)) }
        appends.addHolders(against: request, to: &holders)
        guard request.hasRanges else { return holders }
        sums.addHolders(to: &holders) { request.rangesExclude($0, in: .share) }
        for slot in keys.slots {
            let key = keys.key(at: slot)
            if request.rangesExclude(key, in: keys[slot].isWritten ? .write : .read) {
                keys[slot].add(to: &holders)
            }
        }
        return holders
    }

    /// Whether an open transaction has locked `key` itself against this use.
    package func excludes(_ key: Bytes, in mode: LockMode) -> Bool {
        if mode == .read ? writer(of: key) != nil : keys.slot(of: key) != nil { return true }
        var holders: Set<TransactionID> = []
        if mode != .share { sums.addHolders(of: key, to: &holders) }
        return !holders.isEmpty
    }

    /// Returns the open transactions that append to a sequence of `request`.
    package func appenders(beside request: LockRequest) -> [TransactionID] {
        appends.appenders(to: request.sequences)
    }

    /// A scanned range excludes writers, and a deleted range also readers.
    private func rangeHolders(against request: LockRequest) -> [TransactionID] {
        let written = request.writes + request.sharedKeys
        let changed = (request.ranges + request.sequences).merged()
        let holders = scanners.holders(of: written, or: changed)
        guard deleters.count > 0 else { return holders }
        let ranges = (changed + request.scanned).merged()
        return holders + deleters.holders(of: written + request.reads, or: ranges)
    }

    /// Returns the work of checking the ranges of `operation`, as bytes that take as long to write.
    func workBytes(of operation: Operation) -> Int {
        let count = keys.count + sums.count + appends.count + rangeCount
        guard count > 0 else { return 0 }
        func deletesRange(_ step: Operation) -> Bool {
            if case .deleteRange = step { true } else { false }
        }
        let hasRanges = operation.steps.map {
            !$0.scanned.isEmpty || $0.allSteps.contains(where: deletesRange)
        }
        return hasRanges ?? deletesRange(operation) ? LockTable.visitBytes * count : leastWorkBytes
    }

    /// The same work for a command without ranges.
    var leastWorkBytes: Int { LockTable.visitBytes * rangeCount }

    func isLocked(_ key: Bytes) -> Bool {
        keys.contains(key) || sums.pool(of: key) != nil || scanners.contains(key)
            || deleters.contains(key) || appends.appender(of: key) != nil
    }

    func writer(of key: Bytes) -> TransactionID? {
        keys.slot(of: key).flatMap { keys[$0].isWritten ? keys[$0].one : nil }
    }

    /// Returns the transactions that delete a range with one of `keys`.
    func rangeDeleters(of keys: [Bytes]) -> [TransactionID] {
        deleters.count > 0 ? deleters.holders(of: keys, or: []) : []
    }
}

/// The writer or the readers of a key. Most locks have one holder, which needs no allocation.
private struct KeyLock {
    let isWritten: Bool
    private(set) var one: TransactionID?
    private var others: Set<TransactionID>?

    init(isWritten: Bool) { self.isWritten = isWritten }

    var isFree: Bool { one == nil && others?.isEmpty != false }

    /// Adds a transaction that does not hold the lock yet.
    mutating func insert(_ id: TransactionID) {
        if one == nil { one = id } else if others?.insert(id) == nil { others = [id] }
    }

    /// Returns whether the transaction was a holder.
    mutating func remove(_ id: TransactionID) -> Bool {
        (one == id ? one.take() : others?.remove(id)) != nil
    }

    func add(to all: inout Set<TransactionID>) {
        if let one { all.insert(one) }
        if let others { all.formUnion(others) }
    }
}
