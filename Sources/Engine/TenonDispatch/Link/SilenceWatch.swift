internal import TenonCore

/// Tells a dead connection from a slow or a long one.
///
///     owes answers ── one bound ──▶ ping ── one bound ──▶ suspect ── 3 or 23 bounds ──▶ abandon
///
/// The bound grows with the measured round trip. Each sign of life begins the sequence again.
struct SilenceWatch {
    /// The bounds from the suspicion to the end of a connection that a firewall may have forgotten.
    private static let boundsOfBrokenPath = 3
    /// The same if the node's own host confirms all bytes. A new connection would only add load.
    private static let boundsOfSlowNode = 23
    /// The bounds for which a long transfer may stall, because a full line loses packets.
    private static let boundsOfTransfer = 10
    /// The largest bound that a round trip can cause.
    private static let measuredBoundMax = TimeSpan.seconds(1)
    /// The age at which a long round trip is measured again. A busy moment may have caused it.
    private static let sampleAgeMax = TimeSpan.seconds(2)

    /// The start of the suspicion; nil while the node counts as alive.
    private(set) var suspectedSince: Instant?
    /// The start of the node's silence; nil if the node owes no answer.
    private var quietSince: Instant?
    /// The start of the present wait for an answer to a ping; nil after any bytes of the node.
    private var pingedSince: Instant?
    /// Whether the node got extra time during this silence, because the client itself was delayed.
    private var isExcused = false

    /// The time of the hello or ping whose answer gives the next round trip.
    private var askedAt: Instant?
    private var lastSample: (span: TimeSpan, at: Instant)?
    /// The shorter of the last two samples.
    private var roundTrip = TimeSpan.zero

    /// The last progress of a long request; nil if there was none.
    private var uploadedAt: Instant?
    /// The last progress of a long answer; nil unless the answer is incomplete.
    private var downloadedAt: Instant?
    /// Bytes that the socket has taken, in total and before the last ping.
    private var written = (total: 0, beforePing: 0)
    /// Bytes that the other host has confirmed; nil before the first report after a ping.
    private var confirmedBytes: Int?

    /// Whether the node has sent nothing since the last ping.
    var isPinged: Bool { pingedSince != nil }

    /// Notes that a request is in the outbox, so the node owes an answer.
    mutating func sent(at now: Instant) {
        if quietSince == nil { quietSince = now }
    }

    /// Counts bytes that go to the socket.
    mutating func wrote(bytes: Int) { written.total &+= bytes }

    /// Notes that bytes have arrived, so the node is alive.
    mutating func heard(at now: Instant) {
        if quietSince != nil { quietSince = now }
        (pingedSince, suspectedSince, downloadedAt, isExcused) = (nil, nil, nil, false)
    }

    /// Notes that the last bytes were a part of a long answer.
    mutating func downloaded(at now: Instant) { (downloadedAt, askedAt) = (now, nil) }

    /// Notes that a part of a long request has arrived. A ping waits behind the rest, so
    /// it measures no round trip.
    mutating func uploaded(at now: Instant) { (uploadedAt, askedAt) = (now, nil) }

    /// Takes the number of bytes that the other host has not confirmed. While the bytes before the
    /// ping still flow, the node cannot have answered the ping.
    mutating func holds(bytes: Int, at now: Instant) {
        let confirmed = written.total - bytes
        if isPinged, let before = confirmedBytes, before < confirmed, confirmed < written.beforePing
        {
            uploaded(at: now)
            suspectedSince = nil
        }
        confirmedBytes = confirmed
    }

    /// Begins the wait for the answer to a ping.
    mutating func pinged(at now: Instant) {
        (pingedSince, confirmedBytes, written.beforePing) = (now, nil, written.total)
    }

    /// Begins to measure a round trip.
    mutating func asked(at now: Instant) { askedAt = now }

    /// Ends the measurement of a round trip.
    mutating func answered(at now: Instant) {
        guard let start = askedAt.take() else { return }
        let span = now.since(start)
        roundTrip = min(span, lastSample?.span ?? span)
        lastSample = (span, now)
    }

    /// Gives the node a full silence bound again, because the client was delayed and may have read
    /// nothing. A node gets this extra time only once per silence. Otherwise, a client that is
    /// always delayed would never notice a dead node.
    mutating func excuse(at now: Instant) {
        guard isPinged, !isExcused else { return }
        (isExcused, pingedSince, askedAt) = (true, now, nil)
    }

    /// Returns the reaction to the node's silence.
    ///
    /// - Parameters:
    ///   - owesAnswers: whether a call waits for an answer on this connection.
    ///   - mayHaveProxy: whether another host than the node's may confirm the bytes.
    mutating func check(owesAnswers: Bool, mayHaveProxy: Bool, boundMin: TimeSpan, at now: Instant)
        -> Link.Silence
    {
        guard owesAnswers || isPinged else {
            quietSince = nil
            return .none
        }
        sent(at: now)
        let bound = max(boundMin, min(roundTrip * 3 / 2, Self.measuredBoundMax))
        guard let pingedSince else {
            let isSampleOld = now.since(lastSample?.at ?? now) >= Self.sampleAgeMax
            if now.since(quietSince ?? now) >= bound {
                pinged(at: now)
            } else if bound == boundMin || !isSampleOld {
                return .none
            }
            askedAt = askedAt ?? now
            lastSample?.at = now
            return .ping
        }
        if let moved = downloadedAt ?? uploadedAt, now < moved + bound * Self.boundsOfTransfer {
            return .none
        }
        if let suspectedSince {
            let mayBeBroken = mayHaveProxy || (confirmedBytes ?? .max) <= written.beforePing
            let bounds = mayBeBroken ? Self.boundsOfBrokenPath : Self.boundsOfSlowNode
            if now >= suspectedSince + bound * bounds { return .abandon }
        }
        guard now.since(pingedSince) >= bound else { return .none }
        self.pingedSince = now
        guard suspectedSince == nil else { return owesAnswers ? .reclaim : .none }
        suspectedSince = now
        return .suspect
    }
}
