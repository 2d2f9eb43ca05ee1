import TenonCore
import TenonKV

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

    /// - Precondition: The command of `write` is a valid command of a client.
    init(_ write: ArrivingWrite) {
        self.write = write
        do throws(DecodingError) {
            var reader = ByteReader(write.command)
            let command = try Command(from: &reader)
            guard let session = command.session else { throw .malformed("no session") }
            if case .step(.prepare(let prepare)) = command.operation {
                header = prepare.header(session)
            } else {
                header = nil
            }
            request = LockRequest(command.operation)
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
    /// The largest number of keys of all writes. Each check visits all of them (Rule S9).
    private static let keysMax = 32_768

    private var writes: [LockedWrite] = []
    /// The keys and ranges of the waiting writes. Younger writes do not overtake them.
    private var claims = KeyClaims()
    /// Bytes of the commands of all waiting writes.
    private(set) var bytes = 0
    private var keyCount = 0
    /// Whether a lock or the queue has changed since the last call of ``release(claimingRanges:awaited:)``.
    private(set) var needsCheck = false

    var isEmpty: Bool { writes.isEmpty }

    /// Whether a waiting write wants a key of `request`.
    func isClaimed(_ request: LockRequest) -> Bool {
        !writes.isEmpty && claims.conflicts(with: request)
    }

    /// Adds a write. Returns false if the queue is full.
    mutating func add(_ locked: LockedWrite) -> Bool {
        guard writes.count < LockQueue.writesMax, bytes < LockQueue.bytesMax,
            keyCount < LockQueue.keysMax
        else { return false }
        let place = writes.lastIndex { $0.seniority < locked.seniority }.map { $0 + 1 } ?? 0
        writes.insert(locked, at: place)
        bytes += locked.write.command.count
        keyCount += locked.request.count
        claims.addKeys(of: locked.request)
        claims.addRanges(of: locked.request)
        needsCheck = true
        return true
    }

    mutating func locksChanged() { needsCheck = !writes.isEmpty }

    /// Removes and returns the writes that may run: no older write wants their keys, and they wait
    /// for no lock.
    ///
    /// - Parameter awaited: returns the locks for which a write waits; nil if the write may run.
    /// - Complexity: O(keys of all writes).
    mutating func release(claimingRanges: Bool, awaited: (LockedWrite) -> LockRequest?)
        -> [LockedWrite]
    {
        var older = KeyClaims()
        let released = take { locked in
            let wanted = older.conflicts(with: locked.request) ? locked.request : awaited(locked)
            // A write that leaves takes no lock, unless it is a prepare.
            if wanted != nil || locked.header != nil {
                older.addKeys(of: wanted ?? locked.request)
                if claimingRanges { older.addRanges(of: locked.request) }
            }
            return wanted == nil
        }
        (claims, needsCheck) = (writes.isEmpty ? KeyClaims() : older, false)
        return released
    }

    /// Removes and returns the writes for which `isLeaving` holds, the oldest first.
    mutating func remove(where isLeaving: (LockedWrite) -> Bool) -> [ArrivingWrite] {
        take(where: isLeaving).map(\.write)
    }

    private mutating func take(where isLeaving: (LockedWrite) -> Bool) -> [LockedWrite] {
        var leaving: [LockedWrite] = []
        writes = writes.filter { locked in
            guard isLeaving(locked) else { return true }
            leaving.append(locked)
            return false
        }
        keyCount = writes.reduce(0) { $0 + $1.request.count }
        bytes -= leaving.reduce(0) { $0 + $1.write.command.count }
        precondition(bytes == 0 || !writes.isEmpty, "no write waits for a lock, but \(bytes) B")
        needsCheck = !writes.isEmpty && (needsCheck || !leaving.isEmpty)
        if writes.isEmpty { claims = KeyClaims() }
        return leaving
    }
}
