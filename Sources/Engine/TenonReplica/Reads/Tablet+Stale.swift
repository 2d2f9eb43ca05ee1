import TenonCore
import TenonKV
import TenonRaft
import TenonWaiting
import TenonWire

/// Reads from a replica that may be behind the leader (Rule S8).
///
/// A stale read sees the data at the last version that this replica has applied, the *closed
/// version*. Versions rise with the log, so no later entry commits at or below the closed version.
/// Only open transactions can still write there, and reads wait for them (Rule S10).
///
/// Raft knows the age of this data (``Raft/closedSince(applied:)``), because leaders report it with
/// their heartbeats. In two cases, the replica must ask the leader:
///
/// - The group is idle, so the leader sends no heartbeats.
/// - The client accepts only data that is younger than the last heartbeat.
///
/// One answer of the leader serves all reads that arrive until the data is too old.
extension Tablet {
    /// Accepts a stale read that this replica can serve from its own data, or refuses the read.
    ///
    /// - Returns: false if this replica leads, and must confirm its leadership before it serves the
    ///   read.
    func takeStale(
        _ read: PendingRead, now: Instant, into output: inout TabletOutput
    ) -> Bool {
        guard problem == nil else {
            answer(read.waiter, .refusal(notServing), into: &output)
            return true
        }
        guard !refusesAsWitness else {
            reached(.witnessAskedForData)
            answer(read.waiter, .refusal(witnessHasNoData), into: &output)
            return true
        }
        guard !applying.isPaused else {
            answer(read.waiter, .refusal(Tablet.takesSnapshot), into: &output)
            return true
        }
        if let version = read.fixedVersion {
            guard version > machine.lastVersion else {
                reads.enqueue(read)
                return true
            }
            guard raft.role != .leader else { return false }
            reached(.staleReadRefused)
            answer(read.waiter, .refusal(notClosed(at: version)), into: &output)
            return true
        }
        if contentAge(now: now).isWithin(read.staleness) {
            reads.enqueue(read)
        } else if raft.role == .leader {
            return false
        } else if raft.leader != nil {
            // The leader answers with the entry that this replica must apply before it serves the
            // read.
            reached(.staleReadAskedLeader)
            reads.gather(read)
        } else {
            reached(.staleReadRefused)
            answer(read.waiter, .refusal(tooOld(for: read.staleness, now: now)), into: &output)
        }
        return true
    }

    /// The time for which a stale read waits for a follower to catch up.
    private static let catchUpWaitMax = TimeSpan.seconds(2)

    /// Sends stale reads to another replica if this follower stays far behind. A new replica on a
    /// slow line can need longer than any client waits.
    func refuseReadsWhileBehind(now: Instant, into output: inout TabletOutput) {
        guard !isLeader else { return }
        let late = reads.removeAwaiting(after: machine.appliedIndex) {
            !$0.isPatient && now.since($0.waiter.arrivedAt) >= Tablet.catchUpWaitMax
        }
        for read in late { answer(read.waiter, .refusal(Tablet.catchesUp), into: &output) }
    }

    private static let catchesUp = Refusal(
        .unavailable, "this copy is still catching up: ask another replica",
        retryAfterMilliseconds: 50)

    private static let takesSnapshot = Refusal(
        .unavailable, "this copy is being replaced by a newer one: ask another replica",
        retryAfterMilliseconds: 50)

    /// Returns the greatest possible age of this replica's data at `now`.
    func contentAge(now: Instant) -> ReadAge {
        Tablet.age(closedSince: raft.closedSince(applied: machine.appliedIndex), now: now)
    }

    private static func age(closedSince: Instant?, now: Instant) -> ReadAge {
        closedSince.map { .within(milliseconds: milliseconds(now.since($0))) } ?? .unknown
    }

    /// Converts `span` to milliseconds, as an upper bound for all clocks. The clocks of two nodes
    /// differ in pace by less than a hundredth.
    private static func milliseconds(_ span: TimeSpan) -> UInt32 {
        let nanoseconds = span.nanoseconds + span.nanoseconds / 100
        return UInt32(clamping: nanoseconds / 1_000_000 + 1)
    }

    /// Returns the age of the data if `read` is answered in this turn. If the data is older than
    /// the client accepts, refuses the read and returns nil.
    func checkAge(of read: PendingRead, into output: inout TabletOutput) -> ReadAge? {
        // All replicas have equal data at a closed version, so the age does not matter.
        guard read.staleness != .none else { return .newest }
        // A standby has chosen its mark for the client, and lags behind the primary.
        if let version = read.fixedVersion { return version.isMark ? .unknown : .newest }
        // A read that was confirmed after its arrival sees every write that was acknowledged before
        // its arrival.
        if read.isConfirmed { return .within(milliseconds: 0) }
        // A watch was accepted for the replica's age at its arrival.
        if case .watch = read.question { return .unknown }
        let age =
            read.lockWait.map { Tablet.age(closedSince: $0.closedSince, now: times.lastTurn) }
            ?? contentAge(now: times.lastTurn)
        if age.isWithin(read.staleness) {
            reached(.staleReadServed)
            return age
        }
        reached(.staleReadRefused)
        answer(
            read.waiter, .refusal(tooOld(for: read.staleness, now: times.lastTurn)), into: &output)
        return nil
    }

    private func tooOld(for staleness: Staleness, now: Instant) -> Refusal {
        let age =
            switch contentAge(now: now) {
            case .within(let milliseconds): "may be \(milliseconds) ms old"
            case .unknown, .newest: "is of unknown age"
            }
        let asked =
            if case .within(let milliseconds) = staleness {
                " (asked for: \(milliseconds) ms)"
            } else {
                ""
            }
        return Refusal(
            .unavailable,
            "this copy of tablet \(id) \(age)\(asked) and hears no leader: ask another replica, or "
                + "read at any age", retryAfterMilliseconds: 50)
    }

    private func notClosed(at version: Timestamp) -> Refusal {
        Refusal(
            .unavailable,
            "this copy of tablet \(id) is at version \(machine.lastVersion.rawValue), not at "
                + "\(version.rawValue) yet: ask the leader", retryAfterMilliseconds: 50,
            leader: leaderNode)
    }
}

extension ReadAge {
    /// Whether a client that accepts `staleness` accepts data of this age.
    fileprivate func isWithin(_ staleness: Staleness) -> Bool {
        switch (staleness, self) {
        case (.any, _): true
        case (.within(let bound), .within(let age)): age <= bound
        case (.within, _), (.none, _): false
        }
    }
}

extension PendingRead {
    /// The version that the client or the previous page has chosen; nil for the newest version. All
    /// replicas that have applied this version return equal data.
    var fixedVersion: Timestamp? {
        guard case .scan(let request) = question, let page = request.page else { return version }
        do throws(DecodingError) {
            return try PageToken(page).version ?? version
        } catch {
            // The state machine refuses the damaged token later.
            return version
        }
    }
}
