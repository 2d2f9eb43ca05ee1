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

        init() {}

        init(_ share: Share) {
            (debits, credits) = (min(share.amount, 0), max(share.amount, 0))
            (floor, ceiling) = (share.lowest + debits, share.highest + credits)
        }

        mutating func include(_ other: Spread) {
            debits += other.debits
            credits += other.credits
            (floor, ceiling) = (max(floor, other.floor), min(ceiling, other.ceiling))
        }
    }

    /// The largest number of holders. A change needs a new logic version (Rule S6).
    private static let holdersMax = 1_024

    /// The holders, in the order of their votes.
    private var holders: [Holder] = []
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
    var first: (id: TransactionID, vote: Timestamp)? { holders.first.map { ($0.id, $0.vote) } }
    /// The number of holders and waiting amounts.
    var count: Int { holders.count + waiting.count }

    /// Decides the additions of a new transaction, which follows all committed amounts.
    ///
    /// - Returns: the share to hold, and whether the additions succeed. Nil if the transaction must
    ///   wait, because its outcome depends on the holders, or could change theirs.
    func decide(_ wanted: Share) -> (share: Share, succeeds: Bool)? {
        guard holders.count < SharedSum.holdersMax else { return nil }
        let settled = stored.map { $0 + waitingTotal }
        let failure = wanted.failure(on: settled)
        var all = Spread(failure ?? wanted)
        if !isPlanted(.shareIgnoresHolders) { all.include(spread) }
        if let settled, settled + all.debits < all.floor || settled + all.credits > all.ceiling {
            return nil
        }
        return (failure ?? wanted, failure == nil)
    }

    mutating func hold(_ share: Share, for id: TransactionID, vote: Timestamp) {
        let place = holders.firstPlace { $0.vote > vote }
        holders.insert(Holder(id: id, vote: vote, spread: Spread(share)), at: place)
        spread.include(holders[place].spread)
    }

    /// - Complexity: O(holders).
    mutating func release(_ id: TransactionID) {
        holders.removeAll { $0.id == id }
        spread = holders.reduce(into: Spread()) { $0.include($1.spread) }
    }

    /// Takes a committed amount. Two transactions can get the same version from different tablets.
    mutating func commit(_ amount: Int128, at version: Timestamp) {
        let place = waiting.firstPlace { $0.version >= version }
        if place < waiting.count, waiting[place].version == version {
            waiting[place].amount += amount
        } else {
            waiting.insert((version, amount), at: place)
        }
        waitingTotal += amount
    }

    /// Removes the amounts that no holder can precede, and passes on their sums in order.
    mutating func settle(_ write: (Bytes, Timestamp) -> Void) {
        let limit = isPlanted(.sumWrittenEarly) ? .newest : first?.vote ?? .newest
        let count = waiting.firstPlace { $0.version >= limit }
        for (version, amount) in waiting[..<count] {
            guard let sum = stored.flatMap({ Int64(exactly: $0 + amount) }) else {
                preconditionFailure("the addition at \(version) has a vote, but no sum")
            }
            (stored, pool.hasWritten) = (Int128(sum), true)
            waitingTotal -= amount
            write(Bytes(String(sum)), version)
        }
        waiting.removeFirst(count)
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
