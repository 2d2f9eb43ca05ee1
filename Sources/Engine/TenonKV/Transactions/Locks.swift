package import TenonCore

/// The keys that a command reads and writes. No open transaction may lock them when it runs.
package struct LockRequest: Hashable, Sendable {
    /// The keys that the command only reads.
    package private(set) var reads: [Bytes] = []
    package private(set) var writes: [Bytes] = []
    /// The keys that the command only adjusts, and only in its list `then` (Rule S14).
    var shares: [Share] = []
    /// The ranges that the command deletes. They are sorted, and do not overlap.
    package private(set) var ranges: [KeyInterval] = []
    /// The ranges that the command has scanned. They are sorted, and do not overlap.
    package private(set) var scanned: [KeyInterval] = []

    /// The number of keys that scans count for, because their check visits all written keys.
    private static let scanWeight = 64

    /// The number of keys and ranges, as a measure of the work of a check.
    package var count: Int {
        reads.count + writes.count + shares.count + ranges.count
            + (scanned.isEmpty ? 0 : scanned.count + LockRequest.scanWeight)
    }

    package var sharedKeys: [Bytes] { shares.map(\.key) }
    package var hasRanges: Bool { !ranges.isEmpty || !scanned.isEmpty }

    /// Collects the keys of `operation`. Both lists of a transaction count.
    package init(_ operation: Operation) {
        guard let transaction = operation.steps else {
            add(operation)
            return
        }
        reads = transaction.conditions.map(\.key)
        var adjustments: [Addition] = []
        for step in transaction.then {
            if case .add(let addition) = step, addition.isShared, !addition.mayExpire {
                adjustments.append(addition)
            } else {
                add(step)
            }
        }
        for step in transaction.else { add(step) }
        LockRequest.sortDistinct(&writes, without: [])
        LockRequest.sortDistinct(&reads, without: writes)
        if !ranges.isEmpty { ranges = ranges.merged() }
        scanned = transaction.scanned
        guard !adjustments.isEmpty else { return }
        shares = Share.all(of: adjustments)
        guard count > shares.count else { return }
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
        reads: [Bytes], writes: [Bytes], scanned: [KeyInterval] = [], ranges: [KeyInterval] = []
    ) {
        self.ranges = ranges
        self.scanned = scanned
        self.reads = reads
        self.writes = writes
    }

    private mutating func add(_ operation: Operation) {
        switch operation {
        case .get(let key): reads.append(key)
        case .deleteRange(let from, let to): ranges.append(KeyInterval(lower: from, upper: to))
        default: if let key = operation.key { writes.append(key) }
        }
    }
}

/// The locks of transactions on keys. Many transactions may read a key, or many may adjust it. A
/// writer excludes all other transactions.
package struct LockTable {
    /// The bytes that take as long to write as the visit of one lock.
    private static let visitBytes = 16

    private var writers: [Bytes: TransactionID] = [:]
    private var readers: [Bytes: LockHolders] = [:]
    private var sharers: [Bytes: LockHolders] = [:]
    private var scanners = RangeLocks()
    private var deleters = RangeLocks()

    /// The number of locks on ranges.
    var rangeCount: Int { scanners.count + deleters.count }

    /// Locks the keys and the ranges of `request`, against which there are no holders.
    mutating func lock(_ request: LockRequest, for id: TransactionID) {
        for key in request.writes { writers[key] = id }
        for key in request.reads { readers[key, default: LockHolders()].insert(id) }
        for share in request.shares { sharers[share.key, default: LockHolders()].insert(id) }
        if !request.scanned.isEmpty { scanners.lock(request.scanned, for: id) }
        if !request.ranges.isEmpty { deleters.lock(request.ranges, for: id) }
    }

    mutating func unlock(_ request: LockRequest, of id: TransactionID) {
        if !request.scanned.isEmpty { scanners.unlock(id) }
        if !request.ranges.isEmpty { deleters.unlock(id) }
        for key in request.writes {
            let holder = writers.removeValue(forKey: key)
            precondition(holder == id, "a transaction releases a lock that it does not hold")
        }
        for key in request.reads { LockHolders.remove(id, from: &readers[key]) }
        for share in request.shares { LockHolders.remove(id, from: &sharers[share.key]) }
    }

    /// Returns the transactions whose locks stand in the way of `request`.
    ///
    /// - Complexity: O(1) for each key. A request with ranges visits all locks once.
    package func holders(against request: LockRequest) -> Set<TransactionID> {
        var holders: Set<TransactionID> = []
        for key in request.reads {
            if let id = writers[key] { holders.insert(id) }
            if let ids = sharers[key] { ids.add(to: &holders) }
        }
        for share in request.shares {
            if let id = writers[share.key] { holders.insert(id) }
            if let ids = readers[share.key] { ids.add(to: &holders) }
        }
        for key in request.writes {
            if let ids = sharers[key] { ids.add(to: &holders) }
            if let id = writers[key] { holders.insert(id) }
            if let ids = readers[key] { ids.add(to: &holders) }
        }
        if rangeCount > 0 { holders.formUnion(rangeHolders(against: request)) }
        guard request.hasRanges else { return holders }
        // Tidy: the result is a set.
        for (key, ids) in sharers where request.scanned.covers(key) || request.ranges.covers(key) {
            ids.add(to: &holders)
        }
        if !request.scanned.isEmpty {
            // Tidy: the result is a set.
            for (key, id) in writers where request.scanned.covers(key) { holders.insert(id) }
        }
        guard !request.ranges.isEmpty else { return holders }
        // Tidy: the result is a set.
        for (key, id) in writers where request.ranges.covers(key) { holders.insert(id) }
        // Tidy: the result is a set.
        for (key, ids) in readers where request.ranges.covers(key) { ids.add(to: &holders) }
        return holders
    }

    /// A scanned range excludes writers, and a deleted range also readers.
    private func rangeHolders(against request: LockRequest) -> [TransactionID] {
        let written = request.writes + request.sharedKeys
        let holders = scanners.holders(of: written, or: request.ranges)
        guard deleters.count > 0 else { return holders }
        let ranges = (request.ranges + request.scanned).merged()
        return holders + deleters.holders(of: written + request.reads, or: ranges)
    }

    /// Returns the work of checking the ranges of `operation`, as bytes that take as long to write.
    func workBytes(of operation: Operation) -> Int {
        let count = writers.count + readers.count + sharers.count + rangeCount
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
        writers[key] != nil || readers[key] != nil || sharers[key] != nil || scanners.contains(key)
            || deleters.contains(key)
    }

    func writer(of key: Bytes) -> TransactionID? { writers[key] }

    /// Returns the transactions that delete a range with one of `keys`.
    func rangeDeleters(of keys: [Bytes]) -> [TransactionID] {
        deleters.count > 0 ? deleters.holders(of: keys, or: []) : []
    }
}

/// The transactions that hold the same lock. Most locks have one holder, which needs no allocation.
private struct LockHolders {
    private var one: TransactionID?
    private var others: Set<TransactionID> = []

    /// Adds a transaction that does not hold the lock yet.
    mutating func insert(_ id: TransactionID) {
        if one == nil { one = id } else { others.insert(id) }
    }

    /// Removes a holder, and leaves nil after the last holder.
    static func remove(_ id: TransactionID, from slot: inout LockHolders?) {
        guard var holders = slot.take() else { return }
        if holders.one == id { holders.one = nil } else { holders.others.remove(id) }
        if holders.one != nil || !holders.others.isEmpty { slot = holders }
    }

    func add(to all: inout Set<TransactionID>) {
        if let one { all.insert(one) }
        all.formUnion(others)
    }
}
