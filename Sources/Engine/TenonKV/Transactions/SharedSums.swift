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
    var shares: [Share] = []
    var succeeds = true
    /// The pools that a yes vote begins.
    var begun: [(key: Bytes, sum: SharedSum)] = []

    /// Whether a share stands for the additions to `key`.
    func covers(_ key: Bytes) -> Bool {
        let place = shares.firstPlace { $0.key >= key }
        return place < shares.count && shares[place].key == key
    }
}

/// The numbers of a tablet whose locks are shared (Rule S14).
///
/// The table depends only on the applied entries. The row of each open transaction has its shares,
/// and the row of a number's first holder also has the amounts.
struct SharedSums {
    /// A sum that the store must get.
    typealias Write = (key: Bytes, value: Bytes, version: Timestamp)

    /// The size of all holders and waiting amounts from which no transaction joins a pool. One
    /// command may have to write all amounts. A change needs a new logic version (Rule S6).
    private static let bytesMax = 2 << 20
    /// The bytes that count for a holder or an amount, besides its key.
    private static let overheadBytes = 64

    private var sums: [Bytes: SharedSum] = [:]
    private var bytes = 0

    var isEmpty: Bool { sums.isEmpty }

    subscript(key: Bytes) -> SharedSum? { sums[key] }

    /// Whether `share` must wait for the present holders of its key.
    func excludes(_ share: Share) -> Bool {
        sums[share.key].map { bytes >= SharedSums.bytesMax || $0.decide(share) == nil } ?? false
    }

    /// Decides the shares of a transaction. Returns nil if the transaction must wait.
    ///
    /// - Parameter begin: returns a new pool for a key without holders; nil to leave the key out.
    func decide(_ wanted: [Share], begin: (Bytes) -> SharedSum?) -> ShareVerdict? {
        var verdict = ShareVerdict()
        for var share in wanted {
            let running = sums[share.key]
            guard let sum = running ?? begin(share.key) else { continue }
            share.key = share.key.compacted()
            guard running == nil || bytes < SharedSums.bytesMax, let decided = sum.decide(share)
            else {
                reached(.shareWaited)
                return nil
            }
            if running == nil { verdict.begun.append((share.key, sum)) }
            verdict.shares.append(decided.share)
            if !decided.succeeds { verdict.succeeds = false }
        }
        return verdict
    }

    mutating func hold(_ verdict: ShareVerdict, for id: TransactionID, vote: Timestamp) {
        for (key, sum) in verdict.begun { sums[key] = sum }
        for share in verdict.shares { change(share.key) { $0.hold(share, for: id, vote: vote) } }
    }

    /// Ends the shares of a transaction, and returns the sums that are final now.
    ///
    /// - Parameters:
    ///   - id: nil for a transaction on one tablet, which never holds its shares.
    ///   - version: nil if the transaction adds nothing.
    mutating func end(_ shares: [Share], of id: TransactionID?, at version: Timestamp?) -> [Write] {
        var writes: [Write] = []
        for share in shares {
            change(share.key) { sum in
                if let id { sum.release(id) }
                if let version { sum.commit(share.amount, at: version) }
                sum.settle { writes.append((share.key, $0, $1)) }
            }
        }
        precondition(bytes == 0 || !sums.isEmpty, "no number is shared, but \(bytes) B")
        return writes
    }

    private mutating func change(_ key: Bytes, _ body: (inout SharedSum) -> Void) {
        guard let place = sums.index(forKey: key) else {
            preconditionFailure("a share is in none of \(sums.count) pools")
        }
        let before = sums.values[place].count
        body(&sums.values[place])
        let after = sums.values[place].count
        bytes += (after - before) * (SharedSums.overheadBytes + key.count)
        if after == 0 { sums.remove(at: place) }
    }

    // MARK: Rows

    /// Layout for each share: flag 1 · the number's amounts if `id` is its first holder.
    func encodeAmounts(of shares: [Share], for id: TransactionID, to writer: inout ByteWriter) {
        for sum in shares.map({ sums[$0.key] }) {
            writer.flag(sum?.first?.id == id)
            if sum?.first?.id == id { sum?.encodeAmounts(to: &writer) }
        }
    }

    /// Restores the shares of an open transaction. The holders may come in any order.
    mutating func restore(_ open: OpenTransaction, amounts reader: inout ByteReader)
        throws(DecodingError)
    {
        for share in open.locks.shares {
            var sum = sums.removeValue(forKey: share.key) ?? SharedSum(stored: nil, since: .zero)
            let before = sum.count
            sum.hold(share, for: open.header.id, vote: open.vote.version)
            if try reader.flag("first holder") { try sum.restoreAmounts(from: &reader) }
            bytes += (sum.count - before) * (SharedSums.overheadBytes + share.key.count)
            sums[share.key] = sum
        }
    }
}
