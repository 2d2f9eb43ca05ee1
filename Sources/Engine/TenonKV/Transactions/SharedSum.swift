internal import TenonCore

/// A number whose lock open transactions share. They form a *pool*, which lasts from the first
/// vote until no holder is left (Rule S14).
///
///     vote ──▶ holder ──commit──▶ waiting amount ──no vote at or below its version──▶ written
///
/// - Invariant: Each holder finds a number within its bounds, whichever holders commit before it.
/// - Invariant: An amount waits only if a holder's vote is not above its version.
struct SharedSum {
    private struct Holder {
        let id: TransactionID
        let vote: Timestamp
        let spread: Spread
    }

    /// The changes that undecided shares may cause, and the numbers that all of them allow.
    private struct Spread {
        var debits: Int128 = 0
        var credits: Int128 = 0
        /// The lowest allowed number after all debits, and the highest after all credits.
        var floor = Int128.min
        var ceiling = Int128.max
        /// The numbers of shares that have exactly this floor, and this ceiling.
        private var atFloor = 0
        private var atCeiling = 0

        init() {}

        init(_ share: Share) {
            (debits, credits) = (min(share.amount, 0), max(share.amount, 0))
            (floor, ceiling) = (share.lowest + debits, share.highest + credits)
            (atFloor, atCeiling) = (1, 1)
        }

        mutating func include(_ other: Spread) {
            debits += other.debits
            credits += other.credits
            if other.floor > floor { (floor, atFloor) = (other.floor, 0) }
            if other.floor == floor { atFloor += other.atFloor }
            if other.ceiling < ceiling { (ceiling, atCeiling) = (other.ceiling, 0) }
            if other.ceiling == ceiling { atCeiling += other.atCeiling }
        }

        /// Takes a share out. Returns false if the floor or the ceiling is unknown now.
        mutating func exclude(_ other: Spread) -> Bool {
            debits -= other.debits
            credits -= other.credits
            if other.floor == floor { atFloor -= 1 }
            if other.ceiling == ceiling { atCeiling -= 1 }
            return atFloor > 0 && atCeiling > 0
        }
    }

    /// The largest number of holders. A change needs a new cluster version (Rule S6).
    private static let holdersMax = 1_024

    /// The holder with the lowest vote. Most pools have no other holder, and allocate nothing.
    private var oldest: Holder?
    /// The other holders, in the order of their votes.
    private var later: [Holder] = []
    private var spread = Spread()
    /// The committed amounts that the store lacks, in the order of their distinct versions.
    private var waiting: [(version: Timestamp, amount: Int128)] = []
    private var waitingTotal: Int128 = 0
    /// The number in the store; nil if the value is no number. All additions fail then.
    private var stored: Int128?
    private(set) var pool: SharedPool

    init(stored: Int64?, since: Timestamp) {
        self.stored = stored.map { Int128($0) }
        pool = SharedPool(since: since)
    }

    /// The holder with the lowest vote; nil at the end of the pool.
    var first: (id: TransactionID, vote: Timestamp)? { oldest.map { ($0.id, $0.vote) } }
    /// The number of holders and waiting amounts.
    var count: Int { (oldest == nil ? 0 : 1) + later.count + waiting.count }

    func addHolders(to all: inout Set<TransactionID>) {
        if let oldest { all.insert(oldest.id) }
        for holder in later { all.insert(holder.id) }
    }

    /// Decides the additions of a new transaction, which follows all committed amounts.
    ///
    /// - Parameter share: becomes the share to hold.
    /// - Returns: whether the additions succeed. Nil if the transaction must wait, because its
    ///   outcome depends on the holders, or could change theirs.
    func decide(_ share: inout Share) -> Bool? {
        guard later.count + 1 < SharedSum.holdersMax else { return nil }
        let settled = stored.map { $0 + waitingTotal }
        let succeeds = share.decide(on: settled)
        var all = Spread(share)
        if !isPlanted(.shareIgnoresHolders) { all.include(spread) }
        if let settled, settled + all.debits < all.floor || settled + all.credits > all.ceiling {
            return nil
        }
        return succeeds
    }

    mutating func hold(_ share: Share, for id: TransactionID, vote: Timestamp) {
        var holder = Holder(id: id, vote: vote, spread: Spread(share))
        spread.include(holder.spread)
        guard let first = oldest else { return oldest = holder }
        if vote < first.vote { (oldest, holder) = (holder, first) }
        later.insert(holder, at: later.firstPlace { $0.vote > holder.vote })
    }

    /// Visits all holders only if the last holder with the strictest bound leaves.
    mutating func release(_ id: TransactionID) {
        let leaving: Holder? =
            if oldest?.id == id {
                exchange(&oldest, with: later.isEmpty ? nil : later.removeFirst())
            } else {
                later.firstIndex { $0.id == id }.map { later.remove(at: $0) }
            }
        guard let leaving, !spread.exclude(leaving.spread) else { return }
        spread = later.reduce(into: oldest?.spread ?? Spread()) { $0.include($1.spread) }
    }

    /// Takes a committed amount. Two transactions can get the same version from different tablets.
    private mutating func commit(_ amount: Int128, at version: Timestamp) {
        let place = waiting.firstPlace { $0.version >= version }
        if place < waiting.count, waiting[place].version == version {
            waiting[place].amount += amount
        } else {
            waiting.insert((version, amount), at: place)
        }
        waitingTotal += amount
    }

    /// Commits `amount` unless `version` is nil. Then removes the amounts that no holder can
    /// precede, and passes on their sums in order.
    mutating func settle(
        adding amount: Int128, at version: Timestamp?, _ write: (Int64, Timestamp) -> Void
    ) {
        let limit = isPlanted(.sumWrittenEarly) ? .newest : oldest?.vote ?? .newest
        if let version {
            if waiting.isEmpty, version < limit { return write(add(amount, at: version), version) }
            commit(amount, at: version)
        }
        let count = waiting.firstPlace { $0.version >= limit }
        for place in 0..<count {
            let (version, amount) = waiting[place]
            waitingTotal -= amount
            write(add(amount, at: version), version)
        }
        waiting.removeFirst(count)
    }

    /// Adds to the stored number, and returns the sum.
    private mutating func add(_ amount: Int128, at version: Timestamp) -> Int64 {
        guard let sum = stored.flatMap({ Int64(exactly: $0 + amount) }) else {
            preconditionFailure("the addition at \(version) has a vote, but no sum")
        }
        (stored, pool.hasWritten) = (Int128(sum), true)
        return sum
    }

    /// Layout: (flag 1, stored number 16) · count 4 · (version 8 · amount 16)…
    func encodeAmounts(to writer: inout ByteWriter) {
        writer.flag(stored != nil)
        if let stored { writer.amount(stored) }
        let waiting = isPlanted(.waitingAmountsNotFlushed) ? [] : waiting
        writer.uint32(UInt32(waiting.count))
        for (version, amount) in waiting {
            writer.identifier(version)
            writer.amount(amount)
        }
    }

    mutating func restoreAmounts(from reader: inout ByteReader) throws(DecodingError) {
        stored = try reader.flag("number") ? reader.amount() : nil
        for _ in 0..<(try reader.count("amounts", itemBytes: 24)) {
            let version = try reader.identifier(Timestamp.self)
            commit(try reader.amount(), at: version)
        }
    }
}
