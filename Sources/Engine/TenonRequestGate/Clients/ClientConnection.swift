package import TenonCore
package import TenonWaiting
import TenonWire

/// The node's state of a client connection: the frames for the client, and the reads that wait
/// until it has read them.
package final class ClientConnection {
    package let account: ClientAccount

    /// The frames of this turn for the client.
    private(set) var output = ByteWriter()
    /// The first allocation of ``output``: the size of the previous output, within a bound.
    private var expectedBytes = 0
    private static let expectedBytesMax = 16 << 10
    /// Bytes of answers that the server still holds, because the client's socket takes no more.
    private(set) var unreadBytes = 0
    /// Whether the client was sent a goodbye. The node ignores every later request of the client.
    package private(set) var isDismissed = false
    /// The protocol version that both ends use; 0 if they have no common version.
    var version: UInt16 = 0
    /// Whether the client has received the cluster's time (Rule S3).
    var isTimeTold = false
    /// The ``Pairing/term`` of the last welcome.
    package internal(set) var toldTerm: UInt32 = 0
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

    init(_ account: ClientAccount, now: Instant) {
        self.account = account
        lastProgress = now
    }

    package var id: ConnectionID { account.id }
    package var caller: Caller { account.caller }
    var isOpen: Bool { account.isOpen }

    /// Adds `count` requests, which count `bytes` until they are answered. Returns their waiter.
    package func began(_ request: RequestID, count: Int = 1, bytes: Int, now: Instant)
        -> RequestWaiter
    {
        streak.noteArrival()
        return account.began(request, count: count, bytes: bytes, now: now)
    }

    // MARK: Answers

    /// The bytes of the frames of this turn.
    var outputBytes: Int { output.count }

    /// Appends the answer to a single request.
    /// - Returns: whether this is the connection's first output of this turn.
    func send(_ answer: Answer, to waiter: RequestWaiter) -> Bool {
        // The write has run, so its answer cannot wait for memory. To get the outcome, the client
        // repeats the write with its session.
        let isWithheld =
            answer.outcomeValueBytes > Self.outcomeValueBytesMax && !account.takesAnswers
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

    /// Appends an answer that is already encoded.
    /// - Returns: whether this is the connection's first output of this turn.
    func send(frame: Bytes) -> Bool { append { $0.raw(frame) } }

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
        account.addUnsent(output.count - before)
        return before == 0
    }

    /// Removes and returns the frames of this turn. They count as read unless ``unread(_:now:)``
    /// reports otherwise.
    func takeOutput() -> [UInt8] {
        account.addUnsent(-output.count)
        handedBytes += UInt64(output.count)
        expectedBytes = min(output.count, Self.expectedBytesMax)
        return output.take()
    }

    /// Notes that the server still holds `bytes` of answers, because the client's socket takes no
    /// more.
    package func unread(_ bytes: Int, now: Instant) {
        guard isOpen else { return }
        account.addUnsent(bytes - unreadBytes)
        unreadBytes = bytes
        let sent = handedBytes - min(handedBytes, UInt64(bytes))
        guard bytes == 0 || sent >= sentBytes + ClientConnection.progressBytes else { return }
        lastProgress = now
        sentBytes = sent
    }

    // MARK: Reads that wait for memory

    /// Keeps a read until the client has read other answers.
    func hold(_ read: HeldRead) {
        precondition(
            isOpen && read.waiter.loadingBytes == 0 && !read.waiter.ticket.isHeld,
            "request \(read.waiter.request) is held, but still has memory or a place")
        if read.isAgain { heldAgain.append(read) } else { held.append(read) }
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
        account.close()
        output.removeAll()
        for kept in held.removeAll() + heldAgain.removeAll() {
            kept.waiter.followUp?.abandon()
        }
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
