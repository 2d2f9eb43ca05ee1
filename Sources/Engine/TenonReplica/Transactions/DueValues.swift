import TenonCore
import TenonKV

/// The due values that writes have met, and whose deletion the leader has not proposed yet.
///
/// Each deletion waits for the open transactions on its key, and goes before all waiting writes
/// (Rule S12). A value that finds no space here is left to the ``ExpirySearch``.
struct DueValues {
    /// The largest size of all keys, in bytes. All values then fit into one command.
    private static let bytesMax = 512 << 10

    private var expiries: [Bytes: Expiry] = [:]

    var isEmpty: Bool { expiries.isEmpty }

    mutating func add(_ met: [Expiry]) {
        // Tidy: a sum has no order.
        var bytes = expiries.keys.reduce(0) { $0 + $1.count }
        for var expiry in met where expiries.count < Expiry.countMax && bytes < DueValues.bytesMax {
            expiry.key = expiry.key.compacted()
            if expiries.updateValue(expiry, forKey: expiry.key) == nil { bytes += expiry.key.count }
        }
    }

    /// Returns the locks of the deletions that go before `request`, although it only reads or
    /// adjusts their keys; nil if no value is due.
    func deletions(before request: LockRequest) -> LockRequest? {
        guard !expiries.isEmpty else { return nil }
        return LockRequest(
            reads: [], writes: (request.reads + request.sharedKeys).filter { expiries[$0] != nil })
    }

    /// Removes and returns the values whose keys are free, in the order of keys.
    mutating func take(where isFree: (LockRequest) -> Bool) -> [Expiry] {
        let free = expiries.keys.sorted().filter { isFree(LockRequest(reads: [], writes: [$0])) }
        return free.compactMap { expiries.removeValue(forKey: $0) }
    }
}
