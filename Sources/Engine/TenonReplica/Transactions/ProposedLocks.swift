import TenonCore
import TenonKV

/// The locks that prepares will take when their entries are applied.
///
/// A write that conflicts with them waits in the ``LockQueue``. Otherwise, all replicas would log
/// the write only to find its keys locked. A wrong claim costs time, but never changes an outcome.
struct ProposedLocks {
    private var claims = KeyClaims()
    /// The prepares in the draft of the next entry.
    private var drafted: [LockRequest] = []
    private var entries = FIFO<(index: LogIndex, requests: [LockRequest])>()

    var isEmpty: Bool { drafted.isEmpty && entries.isEmpty }

    func conflicts(with request: LockRequest) -> Bool { claims.conflicts(with: request) }

    func excludes(_ key: Bytes, in mode: LockMode) -> Bool { claims.excludes(key, in: mode) }

    mutating func add(_ request: LockRequest) {
        drafted.append(request)
        claims.addKeys(of: request)
        claims.addRanges(of: request)
    }

    /// Notes that the draft has become the entry at `index`.
    mutating func proposed(at index: LogIndex) {
        if !drafted.isEmpty { entries.append((index, exchange(&drafted, with: []))) }
    }

    /// Ends the claims of applied entries. Returns whether a claim has ended.
    ///
    /// - Parameter hasDraft: false if the remaining prepares were refused, or wait for the disk.
    mutating func release(through applied: LogIndex, hasDraft: Bool) -> Bool {
        var hasEnded = false
        var hadRanges = false
        while let ended = takeEnded(through: applied, hasDraft: hasDraft) {
            hasEnded = true
            for request in ended {
                claims.removeKeys(of: request)
                if request.hasRanges { hadRanges = true }
            }
        }
        if hadRanges {
            claims.removeAllRanges()
            let left = (0..<entries.count).flatMap { entries[$0].requests } + drafted
            for request in left { claims.addRanges(of: request) }
        }
        return hasEnded
    }

    private mutating func takeEnded(through applied: LogIndex, hasDraft: Bool) -> [LockRequest]? {
        if !hasDraft, !drafted.isEmpty { return exchange(&drafted, with: []) }
        guard let index = entries.first?.index, index <= applied else { return nil }
        return entries.removeFirst().requests
    }
}
