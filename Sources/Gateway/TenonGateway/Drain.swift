import NIOCore
import NIOHTTP2

/// Connection draining: ends connections, so that their clients move on without a failed call.
struct Drain {
    /// The stages, in their order.
    enum Stage {
        case announcing, finishing, closing
    }

    /// The event by which the last handler of a connection learns the stage, and reports its state.
    final class Step {
        let stage: Stage
        /// Whether a call runs; nil if none runs, but the client cannot know of the end.
        var isBusy: Bool?
        /// Whether a call without an end of its own may yet finish, such as that of a free lock.
        var mayFinish = false

        fileprivate init(_ stage: Stage) { self.stage = stage }

        /// Whether the calls without an end of their own, such as watches, have to fail now.
        var endsStreams: Bool { stage != .announcing }
    }

    /// The longest time for ``announce()`` and ``finish()`` together.
    static let timeMax = announcingTimeMax + finishingTimeMax
    private static let announcingTimeMax = Duration.seconds(2)
    private static let finishingTimeMax = Duration.seconds(5)
    /// The time for a request that may be on its way, and for a client to close by itself.
    private static let grace = Duration.milliseconds(250)
    private static let pause = Duration.milliseconds(10)

    let lines: [ClientLine]

    /// Tells the clients to begin no further call, and waits for the running calls.
    func announce() async {
        let start = ContinuousClock.now
        await poll(.announcing, for: Self.announcingTimeMax) { line, step in
            if let isBusy = step.isBusy {
                return isBusy || step.mayFinish && .now - start < Self.grace
            }
            if .now - start >= Self.grace { line.close() }
            return true
        }
    }

    /// Ends the streams, waits until the clients have all answers, and closes the connections.
    func finish() async {
        await poll(.finishing, for: Self.finishingTimeMax) { line, step in
            step.isBusy == true || line.holdsBytes
        }
        // A socket that closes with unread input is reset, and may lose its last output.
        await poll(.closing, for: Self.grace) { _, _ in true }
        for line in lines { line.close() }
    }

    /// Repeats a step for each open connection while `waits` holds.
    private func poll(
        _ stage: Stage, for time: Duration,
        while waits: @escaping @Sendable (ClientLine, Step) -> Bool
    ) async {
        var (left, end) = (lines, ContinuousClock.now + time)
        repeat {
            let asked = left.map { line in
                line.channel.eventLoop.submit { () -> ClientLine? in
                    guard line.channel.isActive else { return nil }
                    let step = Step(stage)
                    line.channel.pipeline.syncOperations.fireUserInboundEventTriggered(step)
                    return waits(line, step) ? line : nil
                }
            }
            left = []
            for answer in asked { if let line = try? await answer.get() { left.append(line) } }
            if left.isEmpty || .now >= end { return }
        } while (try? await Task.sleep(for: Self.pause)) != nil
    }
}

/// The graceful shutdown of HTTP/2: a warning, a round trip, and then the last accepted stream.
struct GoAway {
    /// A GOAWAY without an error, which still accepts all streams.
    private static let warning: [UInt8] = [
        0, 0, 8, 7, 0, 0, 0, 0, 0, 0x7F, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0,
    ]

    /// Whether the warning is sent.
    private(set) var isAnnounced = false
    private var isConcluded = false
    /// Whether the client has seen the warning, so that all its streams have arrived.
    private(set) var isHeard = false

    /// Sends the warning once, and returns whether a ping has to follow.
    ///
    /// It bypasses NIO, which would end the connection for a call that crosses any GOAWAY.
    mutating func announce(on channel: any Channel) -> Bool {
        guard !exchange(&isAnnounced, with: true),
            let http2 = try? channel.pipeline.syncOperations.context(
                handlerType: NIOHTTP2Handler.self)
        else { return false }
        http2.write(NIOAny(ByteBuffer(bytes: Self.warning)), promise: nil)
        return true
    }

    /// Takes the answer to the ping.
    mutating func acknowledge() { isHeard = isAnnounced }

    /// Returns the final frame, once.
    mutating func conclude(after last: HTTP2StreamID) -> HTTP2Frame.FramePayload? {
        exchange(&isConcluded, with: true)
            ? nil : .goAway(lastStreamID: last, errorCode: .noError, opaqueData: nil)
    }
}

extension EtcdMethod {
    /// Whether the call can wait for any time, so that a ``Drain`` has to end it.
    var isEndless: Bool { isStream && self != .snapshot || self == .lock || self == .campaign }
}
