package import TenonCore
package import TenonNodeLoop
package import TenonRaft
import TenonWaiting

/// The state that ``TabletTable`` keeps with a tablet.
struct TabletAgenda {
    /// Whether the next turn visits the tablet.
    var isTouched = false
    /// Whether the next visit also looks at timers, the store's jobs, the members and the like. A
    /// visit that only moves requests and entries on skips these *chores*, which would cost as much
    /// again.
    var hasChores = false
    /// Whether only gets and their confirmations have touched the tablet.
    var hasOnlyGets = false
    /// False after the replica was removed from its node.
    var isInTable = false
    /// The slot of the tablet in ``TabletTimers``; -1 if the tablet has none.
    var slot = -1
}

/// The tablets of a node, and the schedule by which turns visit them.
///
/// A turn visits only the tablets that an event has touched, and the tablets whose deadline has
/// passed. The other tablets cost nothing, however many there are.
///
/// Code that changes a tablet must touch the tablet, so that the next turn visits it.
/// ``schedule(_:)`` finds a tablet and touches it. `prepare` also gives it the time for new
/// entries. ``peek(_:)`` finds a tablet without touching it.
package final class TabletTable {
    /// All tablets, in rising order of their IDs.
    package private(set) var all: [Tablet] = []
    private var byID: [TabletID: Tablet] = [:]
    /// The tablets that the next turn visits, in the order in which they were touched.
    private var touched: [Tablet] = []
    private var timers = TabletTimers()
    private var largeEntries = LargeEntries()
    private var renewal = Renewal()
    private let clock: NodeClock
    /// Idle groups that may have to wake (Rule C9). The loss of a node affects thousands of groups
    /// at once, so each turn checks only some of them.
    package var restChecks = FIFO<TabletID>()

    /// Creates an empty table, whose replicas get their time from `clock`.
    package init(clock: NodeClock) { self.clock = clock }
    /// The largest number of tablets that one turn visits because their deadline has passed. After
    /// the loss of a node, thousands of tablets can be due at once. The bound lets other work
    /// continue (rules S9 and C9).
    static let duePerTurnMax = 1_024
    /// The largest number of tablets that one turn visits: a few milliseconds of work. The others
    /// keep their order, and heartbeats pass in between.
    static let visitsPerTurnMax = 256

    var isEmpty: Bool { all.isEmpty }
    package var count: Int { all.count }

    /// Whether tablets wait for a visit.
    package var hasTouched: Bool { !touched.isEmpty }

    /// The latest time for the next turn, even if no event arrives; nil if no tablet has a
    /// deadline.
    package var nextDeadline: Instant? { timers.first }

    /// Adds a tablet, and lets the next turn visit it.
    ///
    /// - Precondition: the table has no tablet with this ID.
    /// - Complexity: O(tablets with a higher ID).
    package func insert(_ tablet: Tablet) {
        precondition(byID[tablet.id] == nil, "tablet \(tablet.id) is here already")
        precondition(
            !tablet.agenda.isTouched && tablet.agenda.slot < 0,
            "tablet \(tablet.id) is in another table")
        byID[tablet.id] = tablet
        tablet.agenda.isInTable = true
        let index = all.lastIndex { $0.id < tablet.id }.map { $0 + 1 } ?? 0
        all.insert(tablet, at: index)
        renewal.add(tablet)
        touch(tablet)
    }

    /// Removes a tablet, with its deadline. Returns nil if the table does not contain the tablet.
    ///
    /// - Complexity: O(tablets).
    @discardableResult
    package func remove(_ id: TabletID) -> Tablet? {
        guard let tablet = byID.removeValue(forKey: id) else { return nil }
        all.removeAll { $0 === tablet }
        touched.removeAll { $0 === tablet }
        timers.remove(tablet)
        largeEntries.remove(tablet)
        tablet.agenda = TabletAgenda()
        precondition(
            all.count == byID.count,
            "without tablet \(id), \(all.count) tablets are listed, but \(byID.count) can be found")
        return tablet
    }

    /// Returns the tablet for a change, and lets the next turn visit it. - Complexity: O(1).
    package func schedule(_ id: TabletID) -> Tablet? {
        guard let tablet = byID[id] else { return nil }
        touch(tablet)
        return tablet
    }

    /// Returns the tablet for a change that may propose an entry, and schedules it.
    /// - Complexity: O(1).
    package func prepare(_ id: TabletID) -> Tablet? {
        guard let tablet = byID[id] else { return nil }
        prepare(tablet)
        return tablet
    }

    /// Gives a tablet the node's time, and lets the next turn visit it.
    package func prepare(_ tablet: Tablet) {
        prepareForTraffic(tablet)
        tablet.agenda.hasChores = true
    }

    /// Does the same for a request for data, or for the messages that replicate it. The visit skips
    /// the chores, unless it finds a reason for them.
    package func prepareForTraffic(_ tablet: Tablet) {
        if renewal.isUnderWay, !isPlanted(.renewalAwaited) { renew(tablet) }
        enlist(tablet)
        tablet.times.agreed = clock.time
        tablet.times.newestAcceptable = clock.newestAcceptable
    }

    /// Does the same for a get, or for its confirmation.
    package func prepareForGet(_ tablet: Tablet) {
        let hasOnlyGets = !tablet.agenda.isTouched || tablet.agenda.hasOnlyGets
        prepareForTraffic(tablet)
        tablet.agenda.hasOnlyGets = hasOnlyGets
    }

    /// Notes that the node's log has the records of a tablet's `ticket` on disk (Rule L4).
    ///
    /// - Parameter send: sends the acknowledgement of an idle follower, which then needs no visit.
    package func persisted(
        _ ticket: WriteTicket, of id: TabletID, now: Instant, send: (RaftMessage, NodeID) -> Void
    ) {
        guard let tablet = byID[id] else { return }
        tablet.raft.note(now: now)
        tablet.raft.persisted(ticket)
        guard tablet.onlyOwesAcknowledgement, let message = tablet.raft.takeAcknowledgement() else {
            return noteCopy(of: tablet, now: now)
        }
        if let node = tablet.node(of: message.to) { send(message, node) }
        if tablet.raft.hasReady { prepareForTraffic(tablet) }
    }

    /// Follows the news that a disk has written entries of a tablet. Of the disks of a group, only
    /// the one that completes the quorum costs the leader a visit.
    package func noteCopy(of tablet: Tablet, now: Instant) {
        guard !tablet.agenda.isTouched, tablet.onlyAwaitsCopies else {
            return prepareForTraffic(tablet)
        }
        tablet.proposals.note(
            durable: tablet.raft.durableIndex, commit: tablet.raft.commit, now: now)
        timers.require(tablet, by: tablet.raft.nextDeadline)
    }

    /// Passes a follower's confirmation to a leader. Only a quorum costs the leader a visit.
    package func confirmed(
        _ round: Raft.SharedRound, of id: TabletID, by follower: ReplicaID, sentAt: Instant
    ) {
        guard let tablet = byID[id] else { return }
        tablet.raft.confirmed(round, by: follower, sentAt: sentAt)
        if tablet.raft.hasReady { prepareForGet(tablet) }
    }

    /// Begins to pass the directory of `loop` and the node's election priority to all replicas.
    package func renewSettings(from loop: NodeLoop, priority: LeaderPriority) {
        renewal.begin(of: count, from: loop, priority: priority)
        _ = continueRenewal()
    }

    /// Renews the settings of the next replicas. Returns whether further replicas are left.
    package func continueRenewal() -> Bool {
        guard renewal.isUnderWay else { return false }
        for tablet in renewal.takeSlice(of: all) { renew(tablet) }
        return renewal.isUnderWay
    }

    private func renew(_ tablet: Tablet) {
        if renewal.renew(tablet) { touch(tablet) }
    }

    /// Schedules a check of all idle groups that are led here.
    func checkLedRests() {
        for tablet in all where tablet.isResting && tablet.isLeader { restChecks.append(tablet.id) }
    }

    /// Returns the tablet without letting the next turn visit it. - Complexity: O(1).
    package func peek(_ id: TabletID) -> Tablet? { byID[id] }

    /// Lets the next turn visit `tablet`.
    package func touch(_ tablet: Tablet) {
        tablet.agenda.hasChores = true
        enlist(tablet)
    }

    private func enlist(_ tablet: Tablet) {
        tablet.agenda.hasOnlyGets = false
        guard !tablet.agenda.isTouched else { return }
        tablet.agenda.isTouched = true
        touched.append(tablet)
    }

    /// Lets the next turn visit all tablets.
    package func touchAll() {
        for tablet in all { touch(tablet) }
    }

    /// Removes and returns the tablets that a turn at `now` visits.
    ///
    /// - Complexity: O(returned tablets · log tablets).
    package func takeTouched(now: Instant) -> [Tablet] {
        for _ in 0..<TabletTable.duePerTurnMax {
            guard let tablet = timers.takeDue(now: now) else { break }
            // With shared heartbeats, most deadlines have moved on before they are due.
            let next = tablet.raft.sharesHeartbeats ? tablet.nextDeadline : now
            if next > now { timers.require(tablet, by: next) } else { touch(tablet) }
        }
        guard !touched.isEmpty else { return [] }
        // A timer that this turn has not reached may belong to any of these tablets.
        if timers.first ?? .distantFuture <= now { for tablet in touched { touch(tablet) } }
        var taken = exchange(&touched, with: [])
        if taken.count > TabletTable.visitsPerTurnMax {
            touched = Array(taken[TabletTable.visitsPerTurnMax...])
            taken.removeLast(touched.count)
        }
        if renewal.isUnderWay { for tablet in taken { renew(tablet) } }
        for tablet in taken { tablet.agenda.isTouched = false }
        return taken
    }

    /// Lets the next turn begin with tablets that this turn has taken, but not visited.
    package func postpone(_ skipped: ArraySlice<Tablet>) {
        for tablet in skipped where tablet.agenda.isTouched {
            // A get may have touched the tablet again, whose earlier work is still undone.
            tablet.agenda.hasOnlyGets = false
            tablet.agenda.isTouched = false
        }
        let others = touched.filter(\.agenda.isTouched)
        for tablet in skipped { tablet.agenda.isTouched = true }
        touched = skipped + others
    }

    /// Takes back the result of ``takeTouched(now:)``, so that the next turn can use its memory.
    package func recycle(_ taken: consuming [Tablet]) {
        guard touched.isEmpty, !taken.isEmpty else { return }
        taken.removeAll(keepingCapacity: true)
        touched = taken
    }

    /// Schedules the next visit of a tablet. This is the last step of a visit.
    package func endVisit(of tablet: Tablet) {
        if !tablet.keepsDeadlines { setTimer(of: tablet) }
        // A due flush waits for the log, whose progress is traffic.
        if tablet.agenda.hasChores, !tablet.agenda.isTouched {
            tablet.agenda.hasChores = tablet.isFlushDue
        }
        largeEntries.note(tablet)
    }

    /// Lets the next tablet apply its large entry, if no other does. Returns whether there is one.
    package func grantLargeEntry() -> Bool {
        guard let holder = largeEntries.grant() else { return false }
        touch(holder)
        return true
    }

    /// Lets a turn visit `tablet` at its ``Tablet/nextDeadline`` or earlier.
    func setTimer(of tablet: Tablet) {
        timers.require(tablet, by: tablet.nextDeadline(horizon: timers.due(of: tablet)))
    }

    /// Stops the process if a tablet has work, but the next turn would not visit it. Some code has
    /// then changed the tablet without touching it. Also stops the process if the next turn would
    /// visit a tablet that was removed.
    ///
    /// Runs after every turn in debug builds, and under the package trait `InvariantChecks`.
    package func checkUntouched() {
        #if INVARIANT_CHECKS
            let touchedCount = all.count { $0.agenda.isTouched }
            precondition(
                touched.count == touchedCount,
                "the next turn visits \(touched.count) tablets, but \(touchedCount) are touched")
            for tablet in all where !tablet.agenda.isTouched {
                precondition(
                    tablet.agenda.hasChores || !tablet.isFlushDue,
                    "no visit of tablet \(tablet.id) would begin its flush")
                precondition(!tablet.hasWork, "tablet \(tablet.id) has work and nobody touched it")
                precondition(
                    tablet.requestOutput.replies.isEmpty && tablet.requestOutput.jobs.isEmpty,
                    "tablet \(tablet.id) has answers or jobs that no visit would take")
                precondition(
                    timers.due(of: tablet) <= tablet.nextDeadline,
                    "tablet \(tablet.id) is looked at by \(timers.due(of: tablet)), not by "
                        + "\(tablet.nextDeadline)")
            }
        #endif
    }
}
