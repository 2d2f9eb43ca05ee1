package import TenonCore
package import TenonWire

/// Decides when the frames on a faulty link arrive, or whether they are lost. A value without clock
/// and socket. The seed decides all random choices.
///
/// A *piece* is the output of one turn: whole frames, never half a frame. Pieces stay in order, as
/// with TCP: a piece with a short delay waits for the pieces before it.
package struct LinkShaper: Sendable {
    /// The decision about one piece.
    package enum Verdict: Hashable, Sendable {
        /// The caller sends the piece now.
        case pass
        /// The piece is delayed. ``takeDue(at:)`` returns the piece at this time.
        case wait(until: Instant)
        /// The piece is lost.
        case drop
    }

    /// The largest size of all delayed pieces, in bytes. Further pieces are lost, as with a full
    /// send buffer.
    package static let bytesMax = 64 << 20

    private struct Delivery {
        var due: Instant
        var bytes: [UInt8]
    }

    /// The fault of the link; nil for none.
    package private(set) var fault: LinkDisorder?
    /// The delayed pieces, ordered by sending and by `due`. Pieces before the index `first` are
    /// already sent.
    private var waiting: [Delivery] = []
    private var first = 0
    private var bandwidth = TokenBucket(burst: .zero)
    private var random: SeededGenerator

    package init(seed: UInt64) { random = SeededGenerator(seed: seed) }

    /// Replaces the fault; nil ends it. All delayed pieces become due now. Otherwise a slow link
    /// would still deliver old pieces minutes after the end of the fault.
    package mutating func change(to fault: LinkDisorder?, now: Instant) {
        guard fault != self.fault else { return }
        self.fault = fault
        bandwidth.forgive(beyond: .zero, now: now)
        for place in waiting.indices where waiting[place].due > now { waiting[place].due = now }
    }

    /// The size of all delayed pieces, in bytes.
    package private(set) var waitingBytes = 0

    /// Whether the fault prevents all connections.
    package var isCut: Bool { fault?.isCut ?? false }

    /// The time at which ``takeDue(at:)`` returns the next piece; nil if no piece is delayed.
    package var nextDue: Instant? { first < waiting.count ? waiting[first].due : nil }

    /// Decides about the next piece.
    package mutating func accept(_ bytes: [UInt8], now: Instant) -> Verdict {
        guard let fault else {
            // After the end of a fault, delayed pieces go first, so no newer piece overtakes them.
            return nextDue == nil ? .pass : hold(bytes, until: now, now: now)
        }
        if fault.isCut || isLost(fault) { return .drop }
        let due = passed(bytes.count, fault, now: now) + delay(fault)
        if due <= now, nextDue == nil { return .pass }
        return hold(bytes, until: due, now: now)
    }

    private mutating func hold(_ bytes: [UInt8], until due: Instant, now: Instant) -> Verdict {
        guard waitingBytes + bytes.count <= LinkShaper.bytesMax else { return .drop }
        let inOrder = max(due, waiting.last?.due ?? .zero)
        waiting.append(Delivery(due: inOrder, bytes: bytes))
        waitingBytes += bytes.count
        return .wait(until: inOrder)
    }

    /// Removes and returns all pieces that are due at `now`, in order.
    package mutating func takeDue(at now: Instant) -> [[UInt8]] {
        var due: [[UInt8]] = []
        while first < waiting.count, waiting[first].due <= now {
            waitingBytes -= waiting[first].bytes.count
            due.append(waiting[first].bytes)
            waiting[first].bytes = []
            first += 1
        }
        if first > waiting.count / 2 {
            waiting.removeFirst(first)
            first = 0
        }
        return due
    }

    /// Drops all delayed pieces, because the connection is closed.
    package mutating func reset() {
        waiting = []
        first = 0
        waitingBytes = 0
        bandwidth = TokenBucket(burst: .zero)
    }

    private mutating func isLost(_ fault: LinkDisorder) -> Bool {
        fault.lossPerMille > 0 && random.below(1_000) < UInt64(fault.lossPerMille)
    }

    /// Returns the time at which a link with limited bandwidth has transmitted the piece.
    private mutating func passed(_ count: Int, _ fault: LinkDisorder, now: Instant) -> Instant {
        guard fault.bytesPerSecond > 0 else { return now }
        let cost = TokenBucket.cost(of: UInt64(count), perSecond: fault.bytesPerSecond)
        bandwidth.take(cost, now: now)
        return bandwidth.nextStart
    }

    private mutating func delay(_ fault: LinkDisorder) -> TimeSpan {
        let base = UInt64(fault.delayMilliseconds) * 1_000_000
        guard fault.jitterMilliseconds > 0 else { return TimeSpan(nanoseconds: base) }
        let jitter = random.below(UInt64(fault.jitterMilliseconds) * 1_000_000)
        return TimeSpan(nanoseconds: base + jitter)
    }
}
