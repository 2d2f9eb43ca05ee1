internal import TenonCore

/// The progress of the log and the hard state on their way to stable storage (Rule L4).
///
/// Each write has a *ticket*, which covers everything that was handed out with this ticket or an
/// earlier ticket. A late ticket must not confirm entries that were overwritten after the ticket
/// was issued. So a truncation also lowers the last index of every open ticket.
///
/// - Invariant: tickets increase. `durable` and the last index of each ticket are below
///   `nextUnwritten`.
struct WriteTracker: Sendable {
    /// A write in flight.
    struct Write: Sendable {
        var ticket: WriteTicket
        /// The log is durable through this index when the write has ended.
        var through: LogIndex
        var issuedAt: Instant
    }

    /// The writes in flight, oldest first.
    private(set) var pending: [Write] = []
    private(set) var lastIssued = WriteTicket.zero
    private(set) var lastPersisted = WriteTicket.zero
    /// The time at which a ticket was last completed.
    private var completedAt = Instant.zero
    /// The log is durable through this index.
    private(set) var durable: LogIndex
    /// The index of the first entry that no ``Ready`` has contained yet.
    private(set) var nextUnwritten: LogIndex

    init(durable: LogIndex) {
        self.durable = durable
        nextUnwritten = durable.next
    }

    /// Issues a ticket for all entries before `end`, the index after the log's last entry.
    mutating func issue(end: LogIndex, now: Instant) -> WriteTicket {
        precondition(end >= nextUnwritten, "writing up to \(end) after \(nextUnwritten)")
        lastIssued = lastIssued.next
        nextUnwritten = end
        pending.append(Write(ticket: lastIssued, through: end.previous, issuedAt: now))
        return lastIssued
    }

    /// Completes `ticket` and all earlier tickets. Completing a ticket again does not change
    /// ``durable``.
    mutating func complete(_ ticket: WriteTicket, now: Instant) {
        precondition(ticket <= lastIssued, "ticket \(ticket) persisted of \(lastIssued) issued")
        lastPersisted = max(lastPersisted, ticket)
        completedAt = now
        let count = pending.firstIndex { $0.ticket > ticket } ?? pending.count
        if count > 0 { durable = max(durable, pending[count - 1].through) }
        pending.removeFirst(count)
    }

    /// The time since which writes are in flight and none has ended; nil if no write is in flight.
    /// A long queue does not count as waiting while the disk finishes writes.
    var waitingSince: Instant? { pending.first.map { max($0.issuedAt, completedAt) } }

    /// Records that the entries before `end` are no longer lost. The next ticket does not write
    /// them as ordinary entries: they are on disk, or among the repaired entries of the same
    /// ``Ready``.
    mutating func noteRepaired(end: LogIndex) { nextUnwritten = max(nextUnwritten, end) }

    /// Records that the entries at `index` and after it were removed from the log.
    mutating func truncate(from index: LogIndex) {
        durable = min(durable, index.previous)
        nextUnwritten = min(nextUnwritten, index)
        if isPlanted(.lateTicketMarksOverwritten) { return }
        for position in pending.indices {
            pending[position].through = min(pending[position].through, index.previous)
        }
    }

    /// Records that the log was replaced, and starts after `index`. Nothing in the new log counts
    /// as durable until a ticket that is issued from now on is complete.
    mutating func reset(to index: LogIndex) {
        durable = .zero
        nextUnwritten = index.next
        for position in pending.indices { pending[position].through = .zero }
    }
}
