import TenonCore
import TenonKV
import TenonRaft
import TenonWaiting
import TenonWire

/// The progress of a read of the newest values that has met a lock.
struct LockWait {
    /// The tablet's last version when the read first met a lock, or when its pause began.
    var metAt: Timestamp
    /// The replica had every write that was acknowledged before this time, or its yes vote.
    let closedSince: Instant?
    /// The version at which the read is answered; nil until the first locks are released.
    var version: Timestamp?
    /// The number of pauses that the read has begun, up to a small bound.
    var pauseCount: UInt8 = 0
}

/// Reads that meet the lock of an open transaction (Rule S10).
///
/// A read at a version waits for the transactions whose vote is not above this version. A read of
/// the newest values has up to two waits, so it ends although transactions never stop:
///
/// 1. The read waits for the transactions that were open when it first met a lock. Their clients
///    may have been told of a commit.
/// 2. If new transactions lock its keys now, the read continues at the tablet's present version.
///
/// The versions within a pool of a shared lock need not follow real time. So a linearizable read
/// of one key closes the pool, and returns the number between two pools (Rule S14).
///
/// A linearizable read of several keys cannot take the second step. Another tablet's clock may lift
/// an open transaction above the present version, so that the read would miss the transaction, but
/// see a write that it has caused. Instead, new writes of the keys pause until no transaction is
/// open (Rule S16).
extension Tablet {
    /// Whether no open transaction stands in the way of a read. May choose the read's version.
    func isClearOfLocks(_ read: inout PendingRead) -> Bool {
        guard machine.hasOpenTransactions || read.lockWait != nil, !isPlanted(.readPassesLock)
        else { return true }
        let lowest = lowestVote(against: read.question)
        if let version = read.fixedVersion { return lowest.map { $0 > version } ?? true }
        if let keys = read.severalLinearizableKeys, !isPlanted(.readSplitsRealTime) {
            return isClearOfLocks(&read, on: keys, lowestVote: lowest)
        }
        guard let lowest else {
            read.lockWait = nil
            return true
        }
        if read.staleness == .any, lowest.previous >= machine.readFloor(in: machine.bounds) {
            read.lockWait = LockWait(metAt: lowest, closedSince: nil, version: lowest.previous)
            return true
        }
        var wait =
            read.lockWait
            ?? LockWait(
                metAt: machine.lastVersion,
                closedSince: raft.closedSince(applied: machine.appliedIndex))
        if let key = read.linearizableKey, let pool = machine.sharedPool(of: key),
            !isPlanted(.readInsidePool)
        {
            let isClear = pool.since > wait.metAt && !pool.hasWritten
            wait.version = isClear ? lowest.previous : nil
            if !isClear {
                reached(.poolClosedForRead)
                transactions.closing.close(pool, of: key, now: times.lastTurn)
            }
        } else if lowest > wait.metAt,
            wait.version.map({ $0 < machine.readFloor(in: machine.bounds) }) ?? true
        {
            wait.version = machine.lastVersion
        }
        read.lockWait = wait
        return wait.version.map { lowest > $0 } ?? false
    }

    private func isClearOfLocks(
        _ read: inout PendingRead, on keys: LockRequest, lowestVote lowest: Timestamp?
    ) -> Bool {
        // The read has had its moment, and has loaded blocks since.
        if let version = read.lockWait?.version, version >= machine.readFloor(in: machine.bounds) {
            return true
        }
        let owner = WritePauses.Owner.request(read.waiter.client.id, read.waiter.request)
        guard let lowest else {
            endPause(of: owner)
            read.lockWait?.version = machine.lastVersion
            return true
        }
        var wait = read.lockWait ?? LockWait(metAt: machine.lastVersion, closedSince: nil)
        wait.version = nil
        // Other participants can be farther away than any replica, so each pause is longer.
        let span =
            (LockQueue.turnTime + raft.roundTrips.longestLag * 3) * (1 << Int(wait.pauseCount))
        // A transaction that stays open causes only one pause.
        if lowest > wait.metAt, beginPause(of: owner, for: keys, lasting: span) {
            wait.pauseCount = min(wait.pauseCount + 1, 4)
        }
        if transactions.pauses.contains(owner) {
            wait.metAt = machine.lastVersion
            let awaited = machine.locks.holders(against: keys).sorted()
            transactions.pauses.note(awaited: awaited, by: owner)
            transactions.queue.locksChanged()
        }
        read.lockWait = wait
        return false
    }

    private func lowestVote(against question: PendingRead.Question) -> Timestamp? {
        switch question {
        case .get(let key, _), .lifetime(let key, _): machine.lowestVote(writing: [key])
        case .getMany(let keys, _): machine.lowestVote(writing: keys)
        // Each get with a locked key leaves its batch at the look-up.
        case .batch, .cut: nil
        case .scan(let scan):
            machine.lowestVote(writingIn: KeyInterval(lower: scan.from, upper: scan.to))
        // A watch reports only closed versions, so it waits only if it must reach a version.
        case .watch(let watch):
            watch.reaching == nil ? nil : machine.lowestVote(writingIn: watch.interval)
        case .backup(let backup):
            backup.subject == .present ? nil : machine.lowestVote(writingIn: backup.keys)
        }
    }
}

extension PendingRead {
    /// The key of a read of one key that accepts no stale value; nil for all other reads.
    fileprivate var linearizableKey: Bytes? {
        guard staleness == .none else { return nil }
        return switch question {
        case .get(let key, _), .lifetime(let key, _): key
        case .getMany(let keys, _): keys.count == 1 ? keys[0] : nil
        case .scan, .cut, .watch, .backup, .batch: nil
        }
    }

    /// The keys of a read of several keys that accepts no stale value; nil for all other reads.
    fileprivate var severalLinearizableKeys: LockRequest? {
        guard staleness == .none else { return nil }
        return switch question {
        case .getMany(let keys, _): keys.count > 1 ? LockRequest(reads: keys, writes: []) : nil
        case .scan(let scan):
            LockRequest(
                reads: [], writes: [], scanned: [KeyInterval(lower: scan.from, upper: scan.to)])
        case .get, .lifetime, .cut, .watch, .backup, .batch: nil
        }
    }
}
