package import TenonCore

/// The keys and ranges that writes want, but do not lock yet. Unlike locks, claims may conflict
/// with each other. They exist only in a leader's memory.
package struct KeyClaims {
    /// The numbers of claims on a key.
    private struct Counts: Equatable {
        var reads = 0
        var shares = 0
        var writes = 0
    }

    /// The number of ranges from which further ranges stay unclaimed (Rule S9).
    private static let rangesMax = 256

    private var counts = SlotTable<Bytes, Counts>()
    /// The claimed ranges, as normal lists.
    private var scanned: [KeyInterval] = []
    private var deleted: [KeyInterval] = []
    private var rangeCount = 0

    package init() {}

    package mutating func addKeys(of request: LockRequest) { count(request, by: 1) }
    package mutating func removeKeys(of request: LockRequest) { count(request, by: -1) }

    private mutating func count(_ request: LockRequest, by step: Int) {
        for key in request.reads { change(key) { $0.reads += step } }
        for share in request.shares { change(share.key) { $0.shares += step } }
        for key in request.writes { change(key) { $0.writes += step } }
    }

    private mutating func change(_ key: Bytes, _ body: (inout Counts) -> Void) {
        let slot = counts.findOrAdd(key, Counts())
        body(&counts[slot])
        if counts[slot] == Counts() { counts.remove(at: slot) }
    }

    package mutating func addRanges(of request: LockRequest) {
        guard request.hasRanges, rangeCount < KeyClaims.rangesMax else { return }
        rangeCount += request.scanned.count + request.ranges.count
        scanned = (scanned + request.scanned).merged()
        deleted = (deleted + request.ranges).merged()
    }

    package mutating func removeAllRanges() { (scanned, deleted, rangeCount) = ([], [], 0) }

    /// Whether a claim conflicts with `request`.
    ///
    /// - Complexity: O(log ranges) for each key. A request with ranges visits all claims once.
    package func conflicts(with request: LockRequest) -> Bool {
        guard !counts.isEmpty || rangeCount > 0 else { return false }
        return request.reads.contains { excludes($0, in: .read) }
            || request.shares.contains { excludes($0.key, in: .share) }
            || request.writes.contains { excludes($0, in: .write) }
            || request.hasRanges && conflicts(withRangesOf: request)
            || rangeCount > 0
                && request.sequences.contains { scanned.overlaps($0) || deleted.overlaps($0) }
    }

    /// Whether a claim conflicts with this use of `key`.
    @inline(__always)
    package func excludes(_ key: Bytes, in mode: LockMode) -> Bool {
        switch mode {
        case .read: isClaimed(key) { $0.writes + $0.shares > 0 }
        case .share: isClaimed(key) { $0.writes + $0.reads > 0 }
        case .write: isClaimed(key) { $0 != Counts() }
        }
    }

    private func isClaimed(_ key: Bytes, where isConflict: (Counts) -> Bool) -> Bool {
        var found = counts.slot(of: key).map { counts[$0] } ?? Counts()
        guard rangeCount > 0 else { return isConflict(found) }
        if scanned.covers(key) { found.reads += 1 }
        if deleted.covers(key) { found.writes += 1 }
        return isConflict(found)
    }

    private func conflicts(withRangesOf request: LockRequest) -> Bool {
        request.scanned.contains(where: deleted.overlaps)
            || request.ranges.contains(where: scanned.overlaps)
            || request.ranges.contains(where: deleted.overlaps)
            || counts.slots.contains { slot in
                let (key, found) = (counts.key(at: slot), counts[slot])
                return request.ranges.covers(key)
                    || found.writes + found.shares > 0 && request.scanned.covers(key)
            }
    }
}
