internal import TenonCore

/// The conflicts of open appends, whose keys are not known yet (Rule S15).
///
/// An append conflicts with each use of a key that differs from its template only in the version,
/// and with each range that overlaps its sequence. Appends with other templates never conflict.
struct AppendLocks {
    /// The open transaction that appends with each template.
    private var appenders = SlotTable<Bytes, (id: TransactionID, sequence: KeyInterval)>()
    /// The open transactions that lock a key which an append with this template could get.
    private var lockers = SlotTable<Bytes, Set<TransactionID>>()

    var count: Int { appenders.count }

    mutating func add(_ transaction: OpenTransaction) {
        let id = transaction.header.id
        for key in transaction.plan?.locks.appends ?? [] {
            appenders.findOrAdd(key.template, (id, key.sequence))
        }
        transaction.forEachRivalAppend { lockers[lockers.findOrAdd($0.template, [])].insert(id) }
    }

    mutating func remove(_ transaction: OpenTransaction) {
        for key in transaction.plan?.locks.appends ?? [] { appenders.remove(key.template) }
        guard !lockers.isEmpty else { return }
        transaction.forEachRivalAppend {
            guard let slot = lockers.slot(of: $0.template) else { return }
            lockers[slot].remove(transaction.header.id)
            if lockers[slot].isEmpty { lockers.remove(at: slot) }
        }
    }

    /// Returns the open transaction whose append could get `key`.
    func appender(of key: Bytes) -> TransactionID? {
        guard !appenders.isEmpty, let rival = AppendedKey(completedAs: key) else { return nil }
        return appenders.slot(of: rival.template).map { appenders[$0].id }
    }

    /// Returns the open transactions that append to one of `sequences`, a normal list.
    ///
    /// - Complexity: O(open appends).
    func appenders(to sequences: [KeyInterval]) -> [TransactionID] {
        appenders.slots.map { appenders[$0] }.filter { sequences.overlaps($0.sequence) }
            .map(\.id).sorted()
    }

    /// Adds the transactions that conflict with `request`, unless by their ranges.
    ///
    /// - Complexity: O(1) for each key. A request with ranges visits all open appends.
    func addHolders(against request: LockRequest, to holders: inout Set<TransactionID>) {
        for key in request.appends {
            if let slot = lockers.slot(of: key.template) { holders.formUnion(lockers[slot]) }
        }
        guard !appenders.isEmpty else { return }
        request.forEachKey { key, _ in if let id = appender(of: key) { holders.insert(id) } }
        guard request.hasRanges else { return }
        for slot in appenders.slots {
            let (id, sequence) = appenders[slot]
            if request.ranges.overlaps(sequence) || request.scanned.overlaps(sequence) {
                holders.insert(id)
            }
        }
    }
}

extension OpenTransaction {
    /// Calls `body` with the append that could get each locked key.
    fileprivate func forEachRivalAppend(_ body: (AppendedKey) -> Void) {
        for share in shares { AppendedKey(completedAs: share.key).map(body) }
        plan?.locks.forEachKey { key, _ in AppendedKey(completedAs: key).map(body) }
    }
}
