package import TenonCore
import TenonWaiting
package import TenonWire

/// The work that the answer to a request causes: an event for the audit log, and the end of a
/// scan's reservation. Most requests have none.
package final class FollowUp {
    private let event: AuditEvent?
    private let queue: AuditQueue
    /// The end of the answer's wait for the audit log; nil if the answer does not wait.
    private let deadline: Instant?
    private let scan: ScanBudgets.Reservation?
    /// Whether a document in the answer is a `LifetimeAnswer`.
    private let readsLifetime: Bool
    /// The operation of a signed write; nil for any other request.
    private let signed: Operation?

    /// The space in the queue that is kept for the event of a strict request.
    private var reservedBytes = 0

    package init(
        _ event: AuditEvent?, in queue: AuditQueue, holdingAnswerUntil deadline: Instant? = nil,
        scan: ScanBudgets.Reservation? = nil, readsLifetime: Bool = false, signed: Operation? = nil
    ) {
        self.event = event
        self.queue = queue
        self.deadline = deadline
        self.scan = scan
        self.signed = signed
        self.readsLifetime = readsLifetime
        if deadline != nil { reservedBytes = event?.byteCount ?? 0 }
        queue.reserve(reservedBytes)
    }

    deinit { queue.release(reservedBytes) }

    /// Ends the work for a read that gets no answer, because its client is gone.
    func abandon() { scan?.settle(returned: 0) }

    /// Does the work for `answer`.
    ///
    /// - Returns: the answer to send now; nil if the answer waits for the audit log.
    func finish(_ waiter: RequestWaiter, _ answer: Answer) -> Answer? {
        scan?.settle(returned: answer.itemCount)

        queue.release(exchange(&reservedBytes, with: 0))
        guard var event, let outcome = answer.auditOutcome else { return answer }
        event.outcome = outcome
        event.number = auditNumber(of: answer)
        if let signed, case .outcome(let result, _) = answer {
            event.evidence?.note(result, of: signed)
        }
        let position = queue.append(event)
        guard let deadline else { return answer }
        guard let position else { return .refusal(AuditQueue.notRecorded) }
        var held = waiter
        held.followUp = nil
        if held.client.isOpen {
            held.client.countLoading(upTo: answer.valueBytes, for: &held)
        }
        queue.hold(answer, to: held, for: position, until: deadline)
        return nil
    }

    private func auditNumber(of answer: Answer) -> UInt64 {
        guard readsLifetime, case .document(let bytes) = answer else { return answer.auditNumber }
        return (try? LifetimeAnswer(decoding: bytes))?.value == nil ? 0 : 1
    }
}

extension Answer {
    /// The outcome for the audit log; nil if the request has not run, and has revealed nothing.
    fileprivate var auditOutcome: AuditEvent.Outcome? {
        switch self {
        case .refusal(let refusal): refusal.isOutcomeUnknown ? .unknown : nil
        case .outcome(.conditionFailed, _), .outcome(.refused, _), .outcome(.notRun, _),
            .outcome(.declined, _):
            .failed
        // A tablet knows only its own vote when it answers.
        case .outcome(.voted, _): .unknown
        case .changes(let batch) where batch.changes.isEmpty: nil
        case .outcome(.transaction(_, false, let results), _) where results.isEmpty: .failed
        case .outcome(.sessionExpired, _), .outcome(.duplicate, _): .unknown
        default: .done
        }
    }

    /// The version of a write, or the number of items of a read.
    fileprivate var auditNumber: UInt64 {
        switch self {
        case .outcome(.written(let version), _), .outcome(.deleted(let version, _), _),
            .outcome(.transaction(let version, _, _), _):
            version.rawValue
        case .outcome(.voted(let vote), _): vote.decision.version.rawValue
        default: UInt64(itemCount)
        }
    }

    fileprivate var itemCount: Int {
        switch self {
        case .value(let value, _): value == nil ? 0 : 1
        case .values(let values, _): values.count { $0 != nil }
        case .page(let items, _, _): items.count
        case .changes(let batch): batch.changes.count
        default: 0
        }
    }
}

extension RequestWaiter {
    /// The work that the answer causes for the audit log or a scan limit; nil for none.
    package var followUp: FollowUp? {
        get { attachment as? FollowUp }
        set { attachment = newValue }
    }
}
