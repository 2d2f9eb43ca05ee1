package import TenonCore
import TenonNodeBase
package import TenonWire

/// The node's state of a client connection: requests without an answer, answers that the client has
/// not read, and reads that wait for memory.
///
/// This type is a class, so that a waiting request refers to its connection without a look-up.
package final class ClientConnection {
    package let id: ConnectionID
    package let caller: Caller
    private let memory: ClientMemory
    private let admission: RequestAdmission
    let meter: RequestMeter
    /// The frames of this turn for the client.
    private(set) var output = ByteWriter()
    /// The first allocation of ``output``: the size of the previous output, within a bound.
    private var expectedBytes = 0
    private static let expectedBytesMax = 16 << 10
    /// The number of requests without an answer.
    private(set) var waiting = 0
    /// Bytes of the requests without an answer.
    private var requestBytes = 0
    /// Bytes of answers that the server still holds, because the client's socket takes no more.
    private(set) var unreadBytes = 0
    /// Bytes of blocks that are loaded for this client's reads.
    private var loadingBytes = 0
    /// Whether the client is connected. Answers to a closed connection are dropped.
    package private(set) var isOpen = true
    /// Whether the client was sent a goodbye. The node ignores every later request of the client.
    package private(set) var isDismissed = false
    /// The protocol version that both ends use; 0 if they have no common version.
    var version: UInt16 = 0
    /// Whether the client keeps the positions of its reads in a merge (Rule M8).
    package internal(set) var followsMerges = false
    /// Whether the client has received the cluster's time (Rule S3).
    var isTimeTold = false
    var streak = ExcessStreak()

    /// Reads that wait until the client has read other answers.
    private var held = FIFO<HeldRead>()
    /// Held reads that were tried again, and again found no memory. They come before ``held``.
    private var heldAgain = FIFO<HeldRead>()

    /// Bytes of answers that the server has taken since the client connected.
    private var handedBytes: UInt64 = 0
    /// The part of ``handedBytes`` that had left the node at ``lastProgress``.
    private var sentBytes: UInt64 = 0
    /// The time of the client's last progress: the client had taken another ``progressBytes``, or
    /// all of its answers.
    private(set) var lastProgress: Instant

    /// Bytes that count as progress. A client that takes less in seconds occupies memory that other
    /// clients need.
    private static let progressBytes: UInt64 = 64 << 10

    init(
        id: ConnectionID, as credential: Credential, memory: ClientMemory,
        admission: RequestAdmission, meter: RequestMeter, now: Instant
    ) {
        self.meter = meter
        caller = Caller(credential)
        self.id = id
        self.memory = memory
        self.admission = admission
        lastProgress = now
    }

    // MARK: Requests

    /// Whether the memory for waiting requests has space for another request of `bytes`.
    func admitsRequest(of bytes: Int) -> Bool {
        memory.admitsRequest(of: bytes, beside: requestBytes)
    }

    /// Adds `count` requests, which count `bytes` until they are answered. Returns their waiter.
    package func began(_ request: RequestID, count: Int = 1, bytes: Int, now: Instant)
        -> RequestWaiter
    {
        waiting += count
        streak.noteArrival()
        memory.requestCount += count
        requestBytes += bytes
        memory.requestBytes += bytes
        return RequestWaiter(
            connection: self, request: request, requestBytes: Int32(clamping: bytes),
            arrivedAt: now)
    }

    private func ended(_ waiter: RequestWaiter, with answer: Answer) {
        let count = waiter.count
        precondition(
            waiting >= count, "an answer to request \(waiter.request) that nobody waits for")
        waiting -= count
        if waiter.ticket.isHeld {
            let isServed = if case .refusal = answer { false } else { true }
            admission.finish(waiter.ticket, isServed: isServed)
        }
        guard isOpen else { return }
        memory.requestCount -= count
        requestBytes -= Int(waiter.requestBytes)
        memory.requestBytes -= Int(waiter.requestBytes)
        if waiter.loadingBytes > 0 { uncountLoading(Int(waiter.loadingBytes)) }
        precondition(
            waiting > 0 || requestBytes == 0 && loadingBytes == 0,
            "connection \(id) has no request, but \(requestBytes) B of requests and "
                + "\(loadingBytes) B of blocks")
    }

    /// Frees the place of a request that has no answer yet.
    func release(_ ticket: AdmissionTicket) {
        if ticket.isHeld { admission.finish(ticket, isServed: false) }
    }

    // MARK: Answers

    /// Bytes of answers that the client has not read, and of blocks loaded for further answers.
    private var answerBytes: Int { output.count + unreadBytes + loadingBytes }

    /// Whether the client may get another answer of unknown size.
    package var takesAnswers: Bool { isOpen && memory.admitsAnswer(beside: answerBytes) }

    /// Whether `waiter` may get an answer of unknown size. The blocks that are already loaded for
    /// this answer do not count.
    package func takesAnswer(to waiter: RequestWaiter) -> Bool {
        isOpen && memory.admitsAnswer(beside: answerBytes, own: Int(waiter.loadingBytes))
    }

    /// Appends the answer to a request, unless the answer must wait for the audit log.
    /// - Returns: whether this is the connection's first output of this turn.
    package func answer(_ waiter: RequestWaiter, _ answer: Answer) -> Bool {
        if waiter.isBatch { return send(answer, toBatch: waiter) }
        guard let followUp = waiter.followUp else { return send(answer, to: waiter) }
        return followUp.finish(waiter, answer).map { send($0, to: waiter) } ?? false
    }

    /// Sends a document as the ``AnswerBatch`` of all requests, or a refusal to each request.
    private func send(_ answer: Answer, toBatch waiter: RequestWaiter) -> Bool {
        guard case .document(let body) = answer else {
            return waiter.singles.reduce(false) { send(answer, to: $1) || $0 }
        }
        ended(waiter, with: answer)
        meter.answered(waiter, with: answer, bytes: isOpen ? Frame.headerBytes + body.count : 0)
        return send(.answerBatch) { $0.raw(body) }
    }

    private func send(_ answer: Answer, to waiter: RequestWaiter) -> Bool {
        ended(waiter, with: answer)
        // The write has run, so its answer cannot wait for memory. To get the outcome, the client
        // repeats the write with its session.
        let isWithheld = answer.outcomeValueBytes > Self.outcomeValueBytesMax && !takesAnswers
        let before = output.count
        defer { meter.answered(waiter, with: answer, bytes: output.count - before) }
        return append {
            if isWithheld { return $0.answer(waiter, .refusal(Self.outcomeWithheld)) }
            guard let bytes = $0.answer(waiter, answer) else { return nil }
            return $0.answer(waiter, .refusal(Self.tooLarge(bytes)))
        }
    }

    /// The refusal that replaces an answer over the size limit of a frame. Every kind of answer has
    /// a smaller limit of its own, but an error in such a limit must not end the node.
    private static func tooLarge(_ bytes: Int) -> Refusal {
        Refusal(
            .tooLarge, "the answer has \(bytes) B, over the bound of \(Limits.frameBytesMax) B",
            isOutcomeUnknown: true)
    }

    /// Bytes of values up to which a write's outcome is sent in any case, even if the client has
    /// too many unread answers.
    private static let outcomeValueBytesMax = 1_024
    private static let outcomeWithheld = Refusal(
        .overloaded,
        "the write has run, but its outcome does not fit beside the unread answers of this "
            + "connection: read them, then repeat the write with its session",
        isOutcomeUnknown: true, retryAfterMilliseconds: 100)

    /// Appends an answer that is already encoded, and needs no follow-up.
    /// - Returns: whether this is the connection's first output of this turn.
    package func send(frame: Bytes, of answer: Answer, to waiter: RequestWaiter) -> Bool {
        ended(waiter, with: answer)
        meter.answered(waiter, with: answer, bytes: isOpen ? frame.count : 0)
        return append { $0.raw(frame) }
    }

    /// Appends a frame that answers no request.
    /// - Returns: whether this is the connection's first output of this turn.
    func send(_ kind: FrameKind, _ write: (inout ByteWriter) -> Void) -> Bool {
        append { $0.frame(kind, write) }
    }

    /// Sends the client a goodbye with the reason for which its connection will be closed.
    /// - Returns: whether this is the connection's first output of this turn.
    func dismiss(_ reason: String) -> Bool {
        isDismissed = true
        return send(.goodbye) { Goodbye(reason: reason).encode(to: &$0) }
    }

    private func append<Result>(_ write: (inout ByteWriter) -> Result) -> Bool {
        guard isOpen else { return false }
        let before = output.count
        if before == 0 { output.reserve(expectedBytes) }
        _ = write(&output)
        memory.answerBytes += output.count - before
        return before == 0
    }

    /// Removes and returns the frames of this turn. They count as read unless ``unread(_:now:)``
    /// reports otherwise.
    func takeOutput() -> [UInt8] {
        memory.answerBytes -= output.count
        handedBytes += UInt64(output.count)
        expectedBytes = min(output.count, Self.expectedBytesMax)
        return output.take()
    }

    /// Notes that the server still holds `bytes` of answers, because the client's socket takes no
    /// more.
    package func unread(_ bytes: Int, now: Instant) {
        guard isOpen else { return }
        memory.answerBytes += bytes - unreadBytes
        unreadBytes = bytes
        let sent = handedBytes - min(handedBytes, UInt64(bytes))
        guard bytes == 0 || sent >= sentBytes + ClientConnection.progressBytes else { return }
        lastProgress = now
        sentBytes = sent
    }

    // MARK: Reads that wait for memory

    /// Raises the count of the memory that is loaded to answer `waiter` to `bytes`.
    package func countLoading(upTo bytes: Int, for waiter: inout RequestWaiter) {
        precondition(isOpen, "\(bytes) B of blocks are loaded for the closed connection \(id)")
        let count = max(0, Int32(clamping: bytes) - waiter.loadingBytes)
        waiter.loadingBytes += count
        loadingBytes += Int(count)
        memory.answerBytes += Int(count)
    }

    private func uncountLoading(_ bytes: Int) {
        loadingBytes -= bytes
        memory.answerBytes -= bytes
        precondition(loadingBytes >= 0, "connection \(id) has \(loadingBytes) B of loaded blocks")
    }

    /// Releases what a read has taken, before the read waits for its client.
    ///
    /// - Returns: false if the client is gone, so that the read ends here.
    package func prepareHold(of waiter: inout RequestWaiter) -> Bool {
        // A client that reads nothing must not take the turns of its principal's other clients.
        waiter.leaveWindow()
        guard isOpen else {
            waiter.followUp?.abandon()
            return false
        }
        reached(.readHeldForClient)
        if waiter.loadingBytes > 0 { uncountLoading(Int(waiter.loadingBytes)) }
        waiter.loadingBytes = 0
        return true
    }

    /// Keeps a read until the client has read other answers.
    ///
    /// - Parameter isAgain: whether the read was held before, so that it comes first.
    package func hold(_ read: HeldRead, isAgain: Bool) {
        precondition(
            isOpen && read.waiter.loadingBytes == 0 && !read.waiter.ticket.isHeld,
            "request \(read.waiter.request) is held, but still has memory or a place")
        if !holdsReads { memory.add(holding: self) }
        if isAgain { heldAgain.append(read) } else { held.append(read) }
    }

    /// Whether reads wait until the client has read other answers.
    var holdsReads: Bool { !held.isEmpty || !heldAgain.isEmpty }

    /// The number of held reads of a connection that are tried together. The number is small,
    /// because the answers can be large.
    private static let readsTriedAtOnce = 16

    /// Removes and returns the next held reads.
    func takeHeldReads() -> [HeldRead] {
        var taken: [HeldRead] = []
        while taken.count < ClientConnection.readsTriedAtOnce, holdsReads {
            taken.append(heldAgain.isEmpty ? held.removeFirst() : heldAgain.removeFirst())
        }
        return taken
    }

    // MARK: Closing

    func close() {
        precondition(isOpen, "connection \(id) was closed twice")
        memory.answerBytes -= answerBytes
        memory.requestBytes -= requestBytes
        memory.requestCount -= waiting
        isOpen = false
        output.removeAll()
        for kept in held.removeAll() + heldAgain.removeAll() {
            kept.waiter.followUp?.abandon()
        }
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

    /// Creates a held read.
    package init(_ waiter: RequestWaiter, resume: @escaping (Instant) -> Refusal?) {
        (self.waiter, self.resume) = (waiter, resume)
    }
}

extension ByteWriter {
    /// Appends an answer. If the answer is too large for a frame, appends nothing.
    /// - Returns: the size of an answer that is too large, in bytes; nil if the answer was
    ///   appended.
    fileprivate mutating func answer(_ waiter: RequestWaiter, _ answer: Answer) -> Int? {
        frameIfFits(.answer, id: waiter.request) { answer.encode(to: &$0) }
    }
}

extension Answer {
    /// Bytes of the values in the outcome of a write; 0 for every other answer.
    package var outcomeValueBytes: Int {
        guard case .outcome(let outcome, _) = self else { return 0 }
        switch outcome {
        case .conditionFailed(let current): return current?.bytes.count ?? 0
        case .transaction(_, _, let results):
            return results.reduce(0) { $0 + ($1.storedValue?.bytes.count ?? 0) }
        case .voted(let vote):
            return vote.results.reduce(0) { $0 + ($1.result.storedValue?.bytes.count ?? 0) }
        case .written, .deleted, .sessionExpired, .duplicate, .upkeep, .refused, .notRun, .declined,
            .rangesDeleted:
            return 0
        }
    }
}
