import TenonCore
import TenonNodeSettings
import TenonWaiting
package import TenonWire

/// The events of a node that the audit log does not have yet.
///
///     append() ──────────▶ events ────┬─ takeBatch() ─▶ server ─▶ batchRecorded() ─▶ held answers
///     appendUntrusted() ─▶ untrusted ─┘
///
/// One batch is under way at a time. If the audit log is not writable, the node keeps serving: it
/// queues events up to a bound, then counts them, and later records the gap.
package final class AuditQueue {
    /// The longest wait of a request in a keyspace with the mode `strict`.
    static let strictWaitMax = TimeSpan.seconds(2)
    /// The refusal that replaces the answer if its event is not recorded in time.
    static let notRecorded = Refusal(
        .unavailable, "the audit log is not writable, and the keyspace's audit mode is strict",
        isOutcomeUnknown: true, retryAfterMilliseconds: 100)

    /// The refusal of a strict request whose event has no space. The request has not run.
    static let full = Refusal(
        .overloaded, "too many events wait for the audit log, and the audit mode is strict",
        retryAfterMilliseconds: 100)

    /// The time for which events gather, unless an answer waits for one of them.
    private static let batchInterval = TimeSpan.milliseconds(250)
    /// The time within which equal untrusted events become one event.
    private static let untrustedInterval = TimeSpan.seconds(1)
    /// The longest time between two records of a node. Each record also protects the earlier
    /// records of the other nodes.
    private static let silenceMax = TimeSpan.seconds(60)
    /// The size at which a batch is full, by ``AuditEvent/byteCount``.
    private static let batchBytesMax = 1 << 20
    /// The bound for untrusted events, by ``AuditEvent/byteCount``.
    private static let untrustedBytesMax = 1 << 20

    private struct HeldAnswer {
        var waiter: RequestWaiter
        var answer: Answer
        var position: UInt64
        var deadline: Instant
    }

    package let isEnabled: Bool
    private let node: NodeID
    private let bytesMax: Int
    private var events = FIFO<AuditEvent>()
    /// Bytes of the events that no batch has taken.
    private(set) var bytes = 0

    /// Bytes that are kept for the events of strict requests under way.
    private var reservedBytes = 0
    /// Denials and other events that strangers can cause. They cannot displace other events.
    private var untrusted: [AuditEvent] = []
    /// The index in ``untrusted`` of each event, without its time and its repeats.
    private var untrustedIndexes: [AuditEvent: Int] = [:]
    private var untrustedBytes = 0
    private var held = FIFO<HeldAnswer>()
    /// The position of the last appended event, counted from 1.
    private var lastPosition: UInt64 = 0
    /// The position of the last event in the batch under way; nil without a batch.
    private var batchPosition: UInt64?
    /// The position through which all events are in the audit log.
    package private(set) var recordedPosition: UInt64 = 0
    /// The number of dropped events since the node's start.
    private(set) var lostCount: UInt64 = 0
    private var lostCountRecorded: UInt64 = 0
    private var lastBatchAt = Instant.zero
    private var lastUntrustedAt = Instant.zero

    init(of node: NodeID, _ configuration: NodeConfiguration) {
        self.node = node
        isEnabled = configuration.auditSecret != nil
        bytesMax = configuration.auditBytesMax
    }

    /// Whether all events are in the audit log.
    package var isDrained: Bool {
        recordedPosition == lastPosition && batchPosition == nil && untrusted.isEmpty
    }

    /// Returns the time for which the current batch has been under way; zero without a batch.
    func delay(now: Instant) -> TimeSpan { batchPosition == nil ? .zero : now.since(lastBatchAt) }

    // MARK: Events

    package func hasSpace(for event: AuditEvent) -> Bool {
        bytes + reservedBytes + event.byteCount <= bytesMax
    }

    func reserve(_ count: Int) { reservedBytes += count }

    func release(_ count: Int) {
        reservedBytes -= count
        precondition(reservedBytes >= 0, "\(reservedBytes) B are reserved for events")
    }

    /// Queues an event. Returns its position; nil if the event is dropped.
    @discardableResult
    package func append(_ event: AuditEvent) -> UInt64? {
        guard isEnabled else { return nil }
        guard hasSpace(for: event) else {
            lostCount += 1
            // The event of the gap names nobody, so a short event shows who has acted.
            var summary = event
            summary.keys = []
            summary.number = 0
            summary.detail = "details lost"
            summary.evidence = nil
            _ = merge(summary)
            return nil
        }
        bytes += event.byteCount
        events.append(event)
        lastPosition += 1
        return lastPosition
    }

    /// Queues an event that needs no right, or counts it in an equal event that still waits.
    func appendUntrusted(_ event: AuditEvent) {
        guard isEnabled else { return }
        var event = event
        // Without this, a few denials with long keys would hide the names in all further denials.
        if untrustedBytes + event.byteCount > AuditQueue.untrustedBytesMax / 2 { event.keys = [] }
        if !merge(event) { lostCount += UInt64(event.repeats) }
    }

    /// Adds an event to ``untrusted``. Returns false if there is no space.
    private func merge(_ event: AuditEvent) -> Bool {
        var key = event
        key.time = .never
        key.repeats = 0
        if let index = untrustedIndexes[key] {
            untrusted[index].repeats = UInt32(
                clamping: UInt64(untrusted[index].repeats) + UInt64(event.repeats))
            return true
        }
        guard untrustedBytes + event.byteCount <= AuditQueue.untrustedBytesMax else { return false }
        untrustedIndexes[key] = untrusted.count
        untrusted.append(event)
        untrustedBytes += event.byteCount
        return true
    }

    // MARK: Batches

    /// Returns the events of the next record; nil if no record is due.
    ///
    /// - Parameter isUrgent: whether events must not wait, because the node stops.
    func takeBatch(now: Instant, time: WallTime, isUrgent: Bool) -> [AuditEvent]? {
        guard isBatchDue(now: now, isUrgent: isUrgent) else { return nil }
        let areUntrustedDue = self.areUntrustedDue(now: now, isUrgent: isUrgent)
        let batch =
            takeEvents() + (areUntrustedDue ? takeUntrusted(now: now) : []) + takeGap(at: time)
        lastBatchAt = now
        batchPosition = lastPosition - UInt64(events.count)
        return batch
    }

    /// Whether ``takeBatch(now:time:isUrgent:)`` would return a record.
    func isBatchDue(now: Instant, isUrgent: Bool) -> Bool {
        guard isEnabled, batchPosition == nil else { return false }
        let pause = now.since(lastBatchAt)
        let areEventsDue =
            !events.isEmpty
            && (isUrgent || !held.isEmpty || pause >= AuditQueue.batchInterval
                || bytes >= AuditQueue.batchBytesMax)
        return areEventsDue || areUntrustedDue(now: now, isUrgent: isUrgent)
            || pause >= AuditQueue.silenceMax
    }

    private func areUntrustedDue(now: Instant, isUrgent: Bool) -> Bool {
        !untrusted.isEmpty
            && (isUrgent || now.since(lastUntrustedAt) >= AuditQueue.untrustedInterval)
    }

    private func takeEvents() -> [AuditEvent] {
        var taken: [AuditEvent] = []
        let before = bytes
        while let event = events.first, before - bytes < AuditQueue.batchBytesMax {
            bytes -= event.byteCount
            taken.append(events.removeFirst())
        }
        precondition(events.isEmpty == (bytes == 0), "\(events.count) events have \(bytes) B")
        return taken
    }

    private func takeUntrusted(now: Instant) -> [AuditEvent] {
        defer {
            untrusted = []
            untrustedIndexes = [:]
            untrustedBytes = 0
            lastUntrustedAt = now
        }
        return untrusted
    }

    private func takeGap(at time: WallTime) -> [AuditEvent] {
        guard lostCount > lostCountRecorded else { return [] }
        var gap = AuditEvent(AuditEvent.gapVerb, by: "\(Holder.node(node))", at: time)
        gap.outcome = .failed
        gap.number = lostCount - lostCountRecorded
        lostCountRecorded = lostCount
        return [gap]
    }

    /// Notes that the audit log has the last batch.
    package func batchRecorded() {
        guard let position = batchPosition else {
            preconditionFailure("a batch after position \(recordedPosition) was recorded twice")
        }
        recordedPosition = position
        batchPosition = nil
    }

    // MARK: Answers of strict keyspaces

    /// Keeps an answer until the event at `position` is recorded, or until the deadline.
    func hold(
        _ answer: Answer, to waiter: RequestWaiter, for position: UInt64, until deadline: Instant
    ) {
        held.append(
            HeldAnswer(waiter: waiter, answer: answer, position: position, deadline: deadline))
    }

    /// Removes and returns the next answer whose wait has ended; nil if there is none.
    func takeAnswer(now: Instant) -> (waiter: RequestWaiter, answer: Answer)? {
        guard let first = held.first, first.position <= recordedPosition || now >= first.deadline
        else { return nil }
        let isRecorded = held.removeFirst().position <= recordedPosition
        return (first.waiter, isRecorded ? first.answer : .refusal(AuditQueue.notRecorded))
    }
}
