package import TenonCore
package import TenonWire

/// The answers that a replica returns, and the other changes of its waiting requests. The gate
/// delivers them.
package struct Replies {
    /// The answer to a request.
    package struct Reply {
        package fileprivate(set) var waiter: RequestWaiter
        package let answer: Answer
        /// The bytes of ``frames`` that encode the answer; nil if the gate must encode it.
        package let frame: Range<Int>?
    }

    /// A key on which a write has collided with another one.
    package struct Conflict {
        package let key: Bytes
        package let keyspace: KeyspaceID
        package let tablet: TabletID
    }

    /// The number of answers, and the bytes of frames, up to which an emptied list keeps its
    /// memory.
    private static let keptCountMax = 1_024
    private static let keptBytesMax = 256 << 10

    package private(set) var answers: [Reply] = []
    /// The answers that a worker has encoded, so that the event loop only copies them.
    package private(set) var frames = ByteWriter()
    /// Reads that wait until their clients have read other answers.
    package private(set) var held: [HeldRead] = []
    /// The places in the admission window of requests that now wait without a cost to the node.
    package private(set) var freedTickets: [AdmissionTicket] = []
    /// The applied entries, for the meter.
    package private(set) var applied: [AppliedEntry] = []
    package private(set) var conflicts: [Conflict] = []

    /// Whether the outcome of a write has values, for which the gate needs memory.
    package var hasOutcomeValues = false

    /// Creates an empty list.
    package init() {}

    package var isEmpty: Bool {
        answers.isEmpty && applied.isEmpty && held.isEmpty && freedTickets.isEmpty
            && conflicts.isEmpty
    }

    /// Adds an answer.
    ///
    /// - Parameter frame: the result of ``encode(_:to:)``, if the answer is encoded.
    package mutating func add(
        _ answer: consuming Answer, to waiter: consuming RequestWaiter, frame: Range<Int>? = nil
    ) {
        answers.append(Reply(waiter: waiter, answer: answer, frame: frame))
    }

    /// Encodes an answer, and returns its bytes in ``frames``; nil if the gate may still replace
    /// it.
    package mutating func encode(_ answer: Answer, to waiter: RequestWaiter) -> Range<Int>? {
        guard waiter.attachment == nil, !waiter.isBatch else { return nil }
        let start = frames.count
        let excess = frames.frameIfFits(.answer, id: waiter.request) { answer.encode(to: &$0) }
        return excess == nil ? start..<frames.count : nil
    }

    /// Leaves a read to the gate, until its client has read other answers.
    package mutating func hold(_ read: HeldRead) { held.append(read) }

    /// Frees the place of a request in the admission window.
    package mutating func leaveWindow(_ waiter: inout RequestWaiter) {
        if waiter.ticket.isHeld { freedTickets.append(waiter.ticket) }
        waiter.ticket = AdmissionTicket()
    }

    /// Notes the times of an applied entry, whose first write is `first`.
    package mutating func note(applied times: ProposalTimes, first: RequestWaiter) {
        applied.append(AppliedEntry(times: times, row: first.row, arrivedAt: first.arrivedAt))
    }

    package mutating func note(conflictOn key: Bytes, in keyspace: KeyspaceID, tablet: TabletID) {
        conflicts.append(Conflict(key: key, keyspace: keyspace, tablet: tablet))
    }

    /// Prepares the delivery. The gate withholds an outcome from a client without memory, and the
    /// reads behind the outcome must not cause that. So their answers no longer count.
    package mutating func finish() {
        guard exchange(&hasOutcomeValues, with: false) else { return }
        for index in answers.indices {
            let client = answers[index].waiter.client
            client.uncountLoading(for: &answers[index].waiter)
        }
    }

    /// Moves all replies of `other`, which has no frames, to the end of this list.
    package mutating func take(from other: inout Replies) {
        precondition(other.frames.count == 0, "\(other.frames.count) B of frames would be lost")
        let taken = exchange(&other, with: Replies())
        answers += taken.answers
        held += taken.held
        freedTickets += taken.freedTickets
        applied += taken.applied
        conflicts += taken.conflicts
    }

    /// Empties the list. A list of a usual size keeps its memory for the next visit.
    package mutating func removeAll() {
        if !answers.isEmpty {
            answers.removeAll(keepingCapacity: answers.count <= Self.keptCountMax)
        }
        if !applied.isEmpty {
            applied.removeAll(keepingCapacity: applied.count <= Self.keptCountMax)
        }
        if !held.isEmpty { held = [] }
        if !conflicts.isEmpty { conflicts = [] }
        if !freedTickets.isEmpty { freedTickets = [] }
        guard frames.count > 0 else { return }
        if frames.count <= Self.keptBytesMax { frames.removeAll() } else { frames = ByteWriter() }
    }
}

/// A read that waits until its client has read other answers.
///
/// The read needs no further confirmation. The tablet may answer from the state at which the read
/// was held, or from any newer state.
package struct HeldRead {
    package let waiter: RequestWaiter
    /// Gives the read back to its tablet. Returns a refusal if the tablet cannot serve it any more.
    package let resume: (_ now: Instant) -> Refusal?

    /// Whether the read was held before, so that it comes first.
    package let isAgain: Bool

    /// Creates a held read.
    package init(_ waiter: RequestWaiter, isAgain: Bool, resume: @escaping (Instant) -> Refusal?) {
        self.waiter = waiter
        self.isAgain = isAgain
        self.resume = resume
    }
}
