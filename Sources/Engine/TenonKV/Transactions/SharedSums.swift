package import TenonCore

/// The facts about the pool of a shared lock that reads need. No outcome depends on them.
package struct SharedPool: Hashable, Sendable {
    /// The first vote of the pool; zero if the replica has restored the pool from its store.
    package let since: Timestamp
    /// Whether the store has a sum of this pool.
    package internal(set) var hasWritten = false
}

/// The decision about all shares of a transaction.
struct ShareVerdict {
    /// The shares, in the order of their keys.
    var shares: ShareList = []
    var succeeds = true

    /// Whether a share stands for the additions to `key`.
    func covers(_ key: Bytes) -> Bool { shares.contains(key: key) }
}

/// The numbers of a tablet whose locks are shared (Rule S14).
///
/// The table depends only on the applied entries. The row of each open transaction has its shares,
/// and the row of a number's first holder also has the amounts.
struct SharedSums {
    /// Gives the store a final sum.
    typealias Writer = (_ key: Bytes, _ number: Int64, _ version: Timestamp) -> Void

    /// The stored value with which a pool begins.
    struct Start {
        /// Nil if the value is no number.
        let number: Int64?
    }

    /// The size of all holders and waiting amounts from which no transaction joins a pool. One
    /// command may have to write all amounts. A change needs a new cluster version (Rule S6).
    private static let bytesMax = 2 << 20
    /// The bytes that count for a holder or an amount, besides its key.
    private static let overheadBytes = 64

    private var sums = SlotTable<Bytes, SharedSum>()
    private var bytes = 0

    var isEmpty: Bool { sums.isEmpty }
    /// The number of pools.
    var count: Int { sums.count }

    func pool(of key: Bytes) -> SharedPool? { sums.slot(of: key).map { sums[$0].pool } }

    /// Returns the holder of `key` with the lowest vote; nil if the key has no pool.
    func firstHolder(of key: Bytes) -> (id: TransactionID, vote: Timestamp)? {
        sums.slot(of: key).flatMap { sums[$0].first }
    }

    func addHolders(of key: Bytes, to all: inout Set<TransactionID>) {
        if let slot = sums.slot(of: key) { sums[slot].addHolders(to: &all) }
    }

    /// - Complexity: O(pools).
    func addHolders(to all: inout Set<TransactionID>, where isWanted: (Bytes) -> Bool) {
        for slot in sums.slots where isWanted(sums.key(at: slot)) {
            sums[slot].addHolders(to: &all)
        }
    }

    /// Whether `share` must wait for the present holders of its key.
    func excludes(_ share: Share) -> Bool {
        guard let slot = sums.slot(of: share.key) else { return false }
        var share = share
        return bytes >= SharedSums.bytesMax || sums[slot].decide(&share) == nil
    }

    /// Decides the shares of a transaction. Returns nil if the transaction must wait.
    ///
    /// - Parameter begin: returns the value of a key without holders; nil to leave the key out.
    func decide(_ shares: ShareList, begin: (Bytes) -> Start?) -> ShareVerdict? {
        var verdict = ShareVerdict()
        for var share in shares {
            if let slot = sums.slot(of: share.key) {
                guard bytes < SharedSums.bytesMax, let succeeds = sums[slot].decide(&share) else {
                    reached(.shareWaited)
                    return nil
                }
                if !succeeds { verdict.succeeds = false }
                share.key = sums.key(at: slot)
            } else {
                guard let start = begin(share.key) else { continue }
                if !share.decide(on: start.number.map { Int128($0) }) { verdict.succeeds = false }
                share.key = share.key.compacted()
                share.stored = start.number
            }
            verdict.shares.append(share)
        }
        return verdict
    }

    /// Adds decided shares to their pools, and begins the missing pools at `since`.
    mutating func hold(
        _ shares: ShareList, for id: TransactionID, vote: Timestamp, since: Timestamp
    ) {
        for share in shares {
            let slot = sums.findOrAdd(share.key, SharedSum(stored: share.stored, since: since))
            sums[slot].hold(share, for: id, vote: vote)
            bytes += SharedSums.overheadBytes + share.key.count
        }
    }

    /// Ends the shares of a transaction, and writes the sums that are final now.
    ///
    /// - Parameters:
    ///   - id: nil for a transaction on one tablet, which never holds its shares.
    ///   - version: nil if the transaction adds nothing.
    mutating func end(
        _ shares: ShareList, of id: TransactionID?, at version: Timestamp?, write: Writer
    ) {
        for share in shares {
            change(share.key) { sum in
                if let id { sum.release(id) }
                sum.settle(adding: share.amount, at: version) { write(share.key, $0, $1) }
            }
        }
        precondition(bytes == 0 || !sums.isEmpty, "no number is shared, but \(bytes) B")
    }

    private mutating func change<Failure>(
        _ key: Bytes, _ body: (inout SharedSum) throws(Failure) -> Void
    ) throws(Failure) {
        guard let slot = sums.slot(of: key) else {
            preconditionFailure("a share is in none of \(sums.count) pools")
        }
        let before = sums[slot].count
        try body(&sums[slot])
        let after = sums[slot].count
        bytes += (after - before) * (SharedSums.overheadBytes + key.count)
        if after == 0 { sums.remove(at: slot) }
    }

    // MARK: Rows

    /// Layout for each share: flag 1 · the number's amounts if `id` is its first holder.
    func encodeAmounts(of shares: ShareList, for id: TransactionID, to writer: inout ByteWriter) {
        for sum in shares.map({ sums.slot(of: $0.key).map { sums[$0] } }) {
            writer.flag(sum?.first?.id == id)
            if sum?.first?.id == id { sum?.encodeAmounts(to: &writer) }
        }
    }

    /// Restores the amounts of held shares. The holders may come in any order.
    mutating func restoreAmounts(of shares: ShareList, from reader: inout ByteReader)
        throws(DecodingError)
    {
        for share in shares {
            guard try reader.flag("first holder") else { continue }
            try change(share.key) { (sum) throws(DecodingError) in
                try sum.restoreAmounts(from: &reader)
            }
        }
    }
}
