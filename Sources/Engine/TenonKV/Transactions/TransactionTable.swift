internal import TenonCore
internal import TenonStore

/// The transactions over tablets in which a tablet takes part, and their locks (Rule S10).
///
///     prepare ──▶ open ──commit──▶ remembered ──forget──▶ gone
///                   └────────────abort──────────────────────▲
///
/// The table depends only on the applied entries. A flush writes its changes as system keys:
///
///     key  3 · tablet 8 · id 24     value  1 · open transaction, or 2 · header · decision,
///                                   or 3 · count 4 · shares · length 4 · amounts · open transaction
///                                   or 4 · deletions · the fields of 3
///
/// - Invariant: A transaction is open or remembered, never both. Only open transactions hold locks.
struct TransactionTable {
    typealias Commit = (header: TransactionHeader, decision: Decision)

    /// The bounds for open transactions. A change needs a new cluster version (Rule S6).
    private static let openMax = 10_000
    private static let openBytesMax = 64 << 20
    private static let openRangesMax = 1_024
    private static let tag: UInt8 = 3

    private let tablet: TabletID
    private(set) var open = SlotTable<TransactionID, OpenTransaction>()
    private(set) var commits = SlotTable<TransactionID, Commit>()
    private(set) var locks = LockTable()
    private(set) var forgotten = ForgottenCommits()
    /// Whether a flush record has had ``forgotten``, which proves cluster version 7.
    private var hasStoredForgotten = false
    private var openBytes = 0
    /// The transactions whose rows in the store the next flush replaces or deletes.
    private var outdated: Set<TransactionID> = []
    /// The transactions that have a row in the store.
    private var stored = SlotTable<TransactionID, Void>()
    /// Rows that came with a copy of another tablet's store, at a split.
    private var foreignRows: [Bytes] = []

    init(tablet: TabletID) { self.tablet = tablet }

    /// Whether another transaction may open. The last transaction may exceed the bounds of bytes
    /// and ranges.
    var hasSpace: Bool {
        open.count < TransactionTable.openMax && openBytes < TransactionTable.openBytesMax
            && locks.rangeCount < TransactionTable.openRangesMax
    }

    var sums: SharedSums { locks.sums }

    func contains(_ id: TransactionID) -> Bool { open.contains(id) || commits.contains(id) }

    /// Returns the version of an open transaction's vote.
    func vote(of id: TransactionID) -> Timestamp? {
        open.slot(of: id).map { open[$0].vote.version }
    }

    /// Decides the shares of a new transaction. Returns nil if the transaction must wait. The
    /// method is mutating, because the compiler would otherwise copy the table for the call.
    mutating func decide(
        _ shares: ShareList, of id: TransactionID, begin: (Bytes) -> SharedSums.Start
    ) -> ShareVerdict? {
        // A client can name the same write with a later first issue, after its session has expired.
        guard hasSpace, !contains(id) else { return nil }
        return locks.sums.decide(shares, begin: begin)
    }

    /// - Parameter since: the start of the pools that the transaction begins.
    mutating func add(_ transaction: OpenTransaction, since: Timestamp) {
        let (id, next) = (transaction.header.id, open.count)
        let slot = open.findOrAdd(id, transaction)
        precondition(
            slot == next && !commits.contains(id),
            "tablet \(tablet) votes twice for write \(id.sequence)")
        openBytes += transaction.byteCount
        if let plan = transaction.plan { locks.lock(plan.locks, for: id) }
        locks.appends.add(transaction)
        locks.sums.hold(transaction.shares, for: id, vote: transaction.vote.version, since: since)
        noteChange(of: id)
    }

    /// Ends the transaction in a slot of ``open``, and writes the shared sums that are final now.
    ///
    /// - Parameter decision: the commit, which the table remembers; nil for an abort.
    mutating func end(at slot: Int, with decision: Decision?, write: SharedSums.Writer) {
        let transaction = open.remove(at: slot)
        let id = transaction.header.id
        openBytes -= transaction.byteCount
        precondition(openBytes >= 0, "open transactions of \(openBytes) B")
        if let plan = transaction.plan { locks.unlock(plan.locks, of: id) }
        locks.appends.remove(transaction)
        if let decision { commits.findOrAdd(id, (transaction.header, decision)) }
        noteChange(of: id)
        let version = decision?.succeeded == true ? decision?.version : nil
        end(transaction.shares, of: id, at: version, write: write)
    }

    /// Ends shares like ``SharedSums/end(_:of:at:write:)``, and notes the rows that have their
    /// amounts.
    mutating func end(
        _ shares: ShareList, of id: TransactionID?, at version: Timestamp?, write: SharedSums.Writer
    ) {
        locks.sums.end(shares, of: id, at: version, write: write)
        guard !stored.isEmpty else { return }
        for share in shares {
            if let first = sums.firstHolder(of: share.key) { noteChange(of: first.id) }
        }
    }

    mutating func forget(_ id: TransactionID) {
        guard let slot = commits.slot(of: id) else { return }
        forgotten.note(commits.remove(at: slot), in: tablet)
        noteChange(of: id)
    }

    /// Returns the forgotten commits for a flush record; nil below cluster version 7.
    func forgottenToStore(under logic: ClusterVersion) -> ForgottenCommits? {
        hasStoredForgotten || logic >= .safeDefaults ? forgotten : nil
    }

    /// Takes the forgotten commits of a flush record. An older record tells nothing about them.
    mutating func restore(_ stored: ForgottenCommits?, flushedAt version: Timestamp) {
        forgotten = stored ?? ForgottenCommits(floor: version)
        hasStoredForgotten = stored != nil
    }

    /// Most transactions are gone before the next flush, and never get a row.
    private mutating func noteChange(of id: TransactionID) {
        if stored.contains(id) { outdated.insert(id) }
    }

    // MARK: Rows

    /// The key range of all rows.
    static func storedRange(itemsMax: Int) -> StoreRange {
        StoreRange(from: .system([tag]), to: .system([tag + 1]), itemsMax: itemsMax)
    }

    static func isRow(_ key: Bytes) -> Bool { key.starts(with: [tag]) }

    private func key(of id: TransactionID) -> StoreKey {
        var writer = ByteWriter(capacity: 33)
        writer.uint8(TransactionTable.tag)
        writer.identifier(tablet)
        id.encode(to: &writer)
        return .system(Bytes(writer.take()))
    }

    /// Writes the changes since the last call into the memtable.
    ///
    /// - Complexity: O(transactions), besides the sort of the changes.
    mutating func writeChanges(to store: Store, at version: Timestamp) {
        for key in foreignRows { store.delete(.system(key), at: version) }
        let all = open.slots.map(open.key) + commits.slots.map(commits.key)
        for id in (all.filter { !stored.contains($0) } + outdated).sorted() {
            if let row = row(of: id) {
                store.put(key(of: id), row, at: version)
                stored.findOrAdd(id, ())
            } else {
                store.delete(key(of: id), at: version)
                stored.remove(id)
            }
        }
        (foreignRows, outdated) = ([], [])
    }

    private func row(of id: TransactionID) -> Bytes? {
        var writer = ByteWriter()
        if let transaction = open.slot(of: id).map({ open[$0] }) {
            let (shares, deletions) = (transaction.shares, (transaction.plan ?? .empty).deletions)
            let kind: UInt8 = !deletions.isEmpty ? 4 : shares.isEmpty ? 1 : 3
            writer.uint8(kind)
            if kind == 4 { deletions.encode(to: &writer) }
            if kind != 1 {
                writer.uint32(UInt32(shares.count))
                for share in shares { share.encode(to: &writer) }
                var amounts = ByteWriter()
                sums.encodeAmounts(of: shares, for: id, to: &amounts)
                writer.lengthPrefixed(Bytes(amounts.take()))
            }
            transaction.encode(to: &writer)
        } else if let commit = commits.slot(of: id).map({ commits[$0] }) {
            writer.uint8(2)
            commit.header.encode(to: &writer)
            commit.decision.encode(to: &writer)
        }
        return writer.isEmpty ? nil : Bytes(writer.take())
    }

    /// Restores a transaction from a row of ``writeChanges(to:at:)``.
    mutating func restore(key: Bytes, value: Bytes) throws(DecodingError) {
        var keyReader = ByteReader(key)
        try keyReader.skip(1)
        guard try keyReader.identifier(TabletID.self) == tablet else {
            return foreignRows.append(key.compacted())
        }
        let id = try TransactionID(from: &keyReader)
        var reader = ByteReader(value)
        switch try reader.uint8() {
        case 1: try restoreOpen(id, hasShares: false, from: &reader)
        case 3: try restoreOpen(id, hasShares: true, from: &reader)
        case 4:
            let deletions = try PlannedDeletions.read(from: &reader)
            try restoreOpen(id, hasShares: true, deletions, from: &reader)
        case 2:
            let commit = (try TransactionHeader(from: &reader), try Decision(from: &reader))
            commits.findOrAdd(id, commit)
        case let kind: throw .unknownKind(field: "transaction", value: UInt64(kind))
        }
        try reader.finish()
        stored.findOrAdd(id, ())
    }

    private mutating func restoreOpen(
        _ id: TransactionID, hasShares: Bool, _ deletions: PlannedDeletions = PlannedDeletions(),
        from reader: inout ByteReader
    ) throws(DecodingError) {
        var shares: ShareList = []
        var amounts = ByteReader(Bytes())
        if hasShares {
            for _ in 0..<(try reader.count("shares", itemBytes: 52)) {
                shares.append(try Share.read(from: &reader))
            }
            amounts = ByteReader(
                try reader.lengthPrefixedBytes("amounts", atMost: reader.remaining))
        }
        let transaction = try OpenTransaction.read(
            from: &reader, shares: shares, deletions: deletions)
        var wanted = (transaction.plan ?? .empty).locks
        wanted.shares = shares
        guard transaction.header.id == id, locks.holders(against: wanted).isEmpty
        else { throw .malformed("locks of write \(id.sequence) of client \(id.client)") }
        add(transaction, since: .zero)
        try locks.sums.restoreAmounts(of: shares, from: &amounts)
        try amounts.finish()
    }
}

extension ForgottenCommits {
    /// Notes a commit of `tablet` with all its other participants.
    mutating func note(_ commit: TransactionTable.Commit, in tablet: TabletID) {
        for other in commit.header.participants where other.tablet != tablet {
            note(commit.decision.version, with: other.tablet)
        }
    }
}
