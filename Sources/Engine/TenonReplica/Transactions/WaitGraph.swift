import TenonCore
import TenonKV

/// Waiting writes in their order, and the earlier writes for which they wait.
///
/// A write sleeps behind the nearest earlier write that wants one of its keys, until that write
/// leaves. So a check visits only the heads of the lines, however many writes want a hot key.
///
/// - Invariant: The rank of each write is in `awake`, or among the sleepers of an earlier write.
struct WaitGraph<Write> {
    /// The place of a write. No two writes have the same rank.
    private struct Rank: HeapElement {
        let turn: Int
        let seniority: Seniority
        let number: Int

        func precedes(_ other: Rank) -> Bool {
            (turn, seniority, other.number) < (other.turn, other.seniority, number)
        }
    }

    private final class Waiter {
        let write: Write
        let request: LockRequest
        let rank: Rank
        /// The writes that wake when this write leaves. Some may have left before.
        var sleepers: [Rank] = []

        init(_ write: Write, _ request: LockRequest, _ rank: Rank) {
            self.write = write
            self.request = request
            self.rank = rank
        }
    }

    /// Waiters in the order of their ranks.
    private struct Line {
        private(set) var waiters: [Waiter] = []

        func count(before rank: Rank) -> Int {
            var low = 0
            var high = waiters.count
            while low < high {
                let middle = (low + high) / 2
                if waiters[middle].rank.precedes(rank) { low = middle + 1 } else { high = middle }
            }
            return low
        }

        func all(before rank: Rank) -> ArraySlice<Waiter> { waiters[..<count(before: rank)] }

        func waiter(with rank: Rank) -> Waiter? {
            let place = count(before: rank)
            return place < waiters.count && waiters[place].rank.number == rank.number
                ? waiters[place] : nil
        }

        mutating func insert(_ new: Waiter) { waiters.insert(new, at: count(before: new.rank)) }
        mutating func remove(_ old: Waiter) { waiters.remove(at: count(before: old.rank)) }
    }

    private var all = Line()
    /// The line of each key, for each ``LockMode``. Empty until the first write.
    private var lines: [SlotTable<Bytes, Line>] = []
    private var awake = Heap<Rank>()
    private var additions = 0
    /// The claims that no line shows: ranges, shares that wait like writers, and the prepares that
    /// the last check has released.
    private var claims = KeyClaims()
    /// The number of writes that checks have visited.
    private(set) var visits = 0

    var count: Int { all.waiters.count }
    var isEmpty: Bool { all.waiters.isEmpty }
    /// All writes in their order. - Complexity: O(writes).
    var writes: [Write] { all.waiters.map(\.write) }

    /// Whether a waiting write conflicts with `request`.
    func isClaimed(_ request: LockRequest) -> Bool {
        !isEmpty && (claims.conflicts(with: request) || rival(of: request, before: nil) != nil)
    }

    /// - Parameter hasTurn: whether the write follows only the writes that got their turn before.
    mutating func add(_ write: Write, wanting request: LockRequest, _ age: Seniority, hasTurn: Bool)
    {
        additions += 1
        let rank = Rank(turn: hasTurn ? additions : .max, seniority: age, number: additions)
        let waiter = Waiter(write, request, rank)
        if lines.isEmpty { lines = LockMode.allCases.map { _ in SlotTable() } }
        request.forEachKey { key, mode in
            let slot = lines[mode.rawValue].findOrAdd(key.compacted(), Line())
            lines[mode.rawValue][slot].insert(waiter)
        }
        claims.addRanges(of: request)
        all.insert(waiter)
        awake.insert(rank)
    }

    /// Removes and returns the writes that may run: no earlier write wants their keys, and they
    /// wait for no lock.
    ///
    /// - Parameters:
    ///   - takesLocks: whether later writes must wait for a write although it leaves.
    ///   - awaited: returns the locks for which a write waits; nil if the write may run.
    mutating func release(
        claimingRanges: Bool, takesLocks: (Write) -> Bool, awaited: (Write) -> LockRequest?
    ) -> [Write] {
        var released = [Write]()
        var staying = Heap<Rank>()
        var earlier = KeyClaims()
        while awake.count > 0 {
            guard let waiter = all.waiter(with: awake.removeFirst()) else { continue }
            visits += 1
            let request = waiter.request
            let rival = rival(of: request, before: waiter.rank)
            // A write with ranges stays awake, because only its visit claims them.
            if let rival, !request.hasRanges {
                rival.sleepers.append(waiter.rank)
                continue
            }
            let isBehind = rival != nil || earlier.conflicts(with: request)
            let wanted = isBehind ? request : awaited(waiter.write)
            if wanted != nil || takesLocks(waiter.write) {
                earlier.addKeys(of: wanted ?? request)
                if claimingRanges { earlier.addRanges(of: request) }
            }
            if wanted == nil { released.append(take(waiter)) } else { staying.insert(waiter.rank) }
        }
        awake = staying
        claims = isEmpty ? KeyClaims() : earlier
        return released
    }

    /// Removes and returns the writes for which `isLeaving` holds, in their order.
    mutating func remove(where isLeaving: (Write) -> Bool) -> [Write] {
        guard !isEmpty else { return [] }
        // A removal from the end of a line moves no other write.
        let leaving = all.waiters.filter { isLeaving($0.write) }.reversed().map { take($0) }
        if isEmpty {
            awake = Heap()
            claims = KeyClaims()
        }
        return leaving.reversed()
    }

    private mutating func take(_ waiter: Waiter) -> Write {
        waiter.request.forEachKey { key, mode in
            guard let slot = lines[mode.rawValue].slot(of: key) else {
                preconditionFailure("write \(waiter.rank.number) is not in the line of its key")
            }
            lines[mode.rawValue][slot].remove(waiter)
            if lines[mode.rawValue][slot].waiters.isEmpty { lines[mode.rawValue].remove(at: slot) }
        }
        all.remove(waiter)
        for rank in waiter.sleepers { awake.insert(rank) }
        return waiter.write
    }

    /// Returns the last write before `rank` whose keys conflict with `request`. A request with
    /// ranges visits all lines.
    private func rival(of request: LockRequest, before rank: Rank?) -> Waiter? {
        var last: Waiter?
        func meet(_ line: Line) {
            let found = if let rank { line.all(before: rank).last } else { line.waiters.last }
            if let found, last?.rank.precedes(found.rank) ?? true { last = found }
        }
        for other in LockMode.allCases where !lines[other.rawValue].isEmpty {
            let table = lines[other.rawValue]
            request.forEachKey { key, mode in
                if mode.excludes(other), let slot = table.slot(of: key) { meet(table[slot]) }
            }
            guard request.hasRanges else { continue }
            for slot in table.slots where request.rangesExclude(table.key(at: slot), in: other) {
                meet(table[slot])
            }
        }
        return last
    }
}
