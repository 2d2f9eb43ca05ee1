import TenonCore
import TenonKV
import TenonWaiting

/// The age of a write. Of two writes that want the same key, the older write goes first.
struct Seniority: Comparable {
    var time: Timestamp
    var id: TransactionID

    static func < (left: Seniority, right: Seniority) -> Bool {
        (left.time, left.id) < (right.time, right.id)
    }
}

/// A write that waits for the locks of open transactions.
struct LockedWrite {
    var write: ArrivingWrite
    let request: LockRequest
    let seniority: Seniority
    /// The header of a prepare; nil for every other write.
    let header: TransactionHeader?
    /// The transactions that had open appends to the write's sequences when it arrived. A client
    /// may have seen their commit, so their versions must come first (Rule S15).
    var earlierAppends: [TransactionID] = []
    /// Whether the write goes first whatever its age, because it is its principal's turn.
    fileprivate(set) var hasTurn = false

    /// - Precondition: The command of `write` is a valid command of a client.
    init(_ write: ArrivingWrite) {
        self.write = write
        do throws(DecodingError) {
            var reader = ByteReader(write.command)
            let command = try CommandHeader(from: &reader)
            guard let session = command.session else { throw .malformed("no session") }
            if let prepare = AdjustingPrepare.read(reader, after: command) {
                header = prepare.header
                request = prepare.locks
            } else {
                let operation = try Operation(kind: command.kind, from: &reader)
                header =
                    if case .step(.prepare(let part)) = operation { part.header(session) } else {
                        nil
                    }
                request = LockRequest(operation)
            }
            seniority = Seniority(
                time: header?.age ?? session.firstIssue, id: TransactionID(session))
        } catch {
            preconditionFailure("a checked command cannot be read: \(error)")
        }
    }
}

/// The writes that wait in the leader's memory until their keys are free, the oldest first.
///
/// The queue only saves log entries and keeps the order fair. The state machine enforces the locks.
struct LockQueue {
    /// The longest wait of a request. Its client then sends the write again.
    static let waitMax = TimeSpan.milliseconds(500)
    private static let writesMax = 4_096
    private static let bytesMax = 64 << 20
    /// The largest number of keys of all writes. A check may visit all of them (Rule S9).
    private static let keysMax = 32_768

    /// The wait after which principals take turns, because clients state their own ages (Rule Q6).
    static let turnTime = TimeSpan.milliseconds(100)
    /// The time for which a principal counts as a rival after a request for locks.
    private static let rivalTime = TimeSpan.seconds(5)

    private var lockers = RecentPrincipals()
    /// The waiting writes. Younger writes do not overtake them.
    private var writes = WaitGraph<LockedWrite>()
    /// Bytes of the commands of all waiting writes.
    private(set) var bytes = 0
    private var keyCount = 0
    /// The principal with the largest part of the full queue.
    private var filler: String?
    /// Whether a lock or the queue has changed since the last call of ``release(claimingRanges:awaited:)``.
    private(set) var needsCheck = false

    var isEmpty: Bool { writes.isEmpty }

    /// Whether a waiting write wants a key of `request`.
    func isClaimed(_ request: LockRequest) -> Bool { writes.isClaimed(request) }

    /// Adds a write. Returns false if the queue is full.
    mutating func add(_ locked: LockedWrite) -> Bool {
        guard hasSpace(for: locked.write.waiter) else { return false }
        writes.add(locked, wanting: locked.request, locked.seniority, hasTurn: false)
        bytes += locked.write.command.count
        keyCount += locked.request.count
        needsCheck = true
        return true
    }

    /// A full queue takes a quarter more, but not from the principal that fills most of it.
    private mutating func hasSpace(for waiter: RequestWaiter) -> Bool {
        let use = max(
            writes.count * 4 / Self.writesMax, bytes * 4 / Self.bytesMax,
            keyCount * 4 / Self.keysMax)
        if use < 4 {
            filler = nil
        } else if filler == nil {
            var weights: [String: Int] = [:]
            for locked in writes.writes {
                weights[locked.write.waiter.principal, default: 0] += max(
                    Self.bytesMax / Self.writesMax, locked.write.command.count,
                    Self.bytesMax / Self.keysMax * locked.request.count)
            }
            // Tidy: a maximum does not depend on the order.
            filler = weights.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key
        }
        return use < 4 || use == 4 && filler != waiter.principal
    }

    /// Notes a principal that asks for locks.
    mutating func noteLocker(_ name: String, now: Instant) { lockers.note(name, now: now) }

    /// Moves writes to the front that have waited for `patience` beside the transactions of another
    /// principal. Each principal has one such prepare at a time. Other writes take no locks.
    mutating func giveTurns(after patience: TimeSpan, now: Instant) {
        guard !writes.isEmpty, !isPlanted(.locksUnshared) else { return }
        var served: Set<String> = []
        var hasTurns = false
        let lockers = lockers
        let moving = writes.remove { locked in
            let name = locked.write.waiter.principal
            guard now >= locked.write.waiter.arrivedAt + patience,
                lockers.hasRival(of: name, within: Self.rivalTime, now: now),
                locked.header == nil || served.insert(name).inserted
            else { return false }
            hasTurns = true
            return !locked.hasTurn
        }
        for var locked in moving {
            locked.hasTurn = true
            writes.add(locked, wanting: locked.request, locked.seniority, hasTurn: true)
        }
        if hasTurns { needsCheck = true }
    }

    mutating func locksChanged() { needsCheck = !writes.isEmpty }

    /// Removes and returns the writes that may run: no older write wants their keys, and they wait
    /// for no lock.
    ///
    /// - Parameter awaited: returns the locks for which a write waits; nil if the write may run.
    mutating func release(claimingRanges: Bool, awaited: (LockedWrite) -> LockRequest?)
        -> [LockedWrite]
    {
        let released = writes.release(
            claimingRanges: claimingRanges, takesLocks: { $0.header != nil }, awaited: awaited)
        discount(released)
        needsCheck = false
        return released
    }

    /// Removes and returns the writes for which `isLeaving` holds, the oldest first.
    mutating func remove(where isLeaving: (LockedWrite) -> Bool) -> [ArrivingWrite] {
        let leaving = writes.remove(where: isLeaving)
        discount(leaving)
        return leaving.map(\.write)
    }

    private mutating func discount(_ leaving: [LockedWrite]) {
        keyCount -= leaving.reduce(0) { $0 + $1.request.count }
        bytes -= leaving.reduce(0) { $0 + $1.write.command.count }
        precondition(bytes == 0 || !writes.isEmpty, "no write waits for a lock, but \(bytes) B")
        needsCheck = !writes.isEmpty && (needsCheck || !leaving.isEmpty)
    }
}
