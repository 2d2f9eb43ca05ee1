import NIOCore
import NIOHTTP1
import TenonCore

/// An answer of server-sent events, which is the last answer of its connection.
///
/// A task sends one piece at a time, and waits until the piece has left the process. A reader that
/// takes no piece within the deadline of a transfer loses its connection.
///
/// `@unchecked Sendable`: only the server's loop uses the variables, `deadline` and `refusal`.
final class EventStream: @unchecked Sendable {
    /// A piece that the socket has not taken at once.
    private struct Delay {
        let isLong: EventLoopFuture<Bool>
        let end: EventLoopFuture<Void>
    }

    /// The delay of a piece from which its reader counts as slow.
    private static let patience = TimeAmount.milliseconds(250)

    /// Whether the head is sent. Until then, an error is an ordinary answer.
    private(set) var hasBegun = false
    private var isWriting = false
    private let channel: any Channel
    private let server: HTTPServer
    private let deadline: ConnectionDeadline
    private let isChunked: Bool
    private let refusal: () -> Response?

    /// - Parameter refusal: checks the reader again before each piece, because a stream can outlast
    ///   a token or a certificate.
    init(
        on channel: any Channel, of server: HTTPServer, _ deadline: ConnectionDeadline,
        version: HTTPVersion, refusal: @escaping () -> Response?
    ) {
        self.channel = channel
        self.server = server
        self.deadline = deadline
        isChunked = version != .http1_0
        self.refusal = refusal
    }

    /// Sends whole events. Returns the reason if the stream must end; otherwise nil.
    func send(_ piece: [UInt8], ifReaderIsSlow shed: () -> Void) async -> Response? {
        do {
            if let delay = try await server.loop.submit({ try self.write(piece) }).get() {
                if try await delay.isLong.get() { shed() }
                try await delay.end.get()
            }
            return nil
        } catch {
            return error as? Response ?? .busy("the connection is lost")
        }
    }

    /// Ends a stream that has begun. An error becomes the last event. Only the loop may call this.
    func end(with outcome: Response) -> EventLoopFuture<Void> {
        var last = ByteBuffer()
        if outcome.status != .ok {
            // The JSON of an error already ends its line.
            last = frame(Array("event: failure\ndata: ".utf8) + outcome.body.array + [0x0A])
        }
        if isChunked { last.writeString("0\r\n\r\n") }
        return channel.writeAndFlush(last)
    }

    private func write(_ piece: [UInt8]) throws -> Delay? {
        guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
        if let refusal = refusal() { throw refusal }
        guard server.bounds.reserve(events: piece.count) else {
            throw Response.busy("the node holds too many unread events of other watches")
        }
        if !exchange(&hasBegun, with: true) { writeHead() }
        isWriting = true
        let end = channel.writeAndFlush(frame(piece))
        end.whenComplete { [self, count = piece.count] _ in
            isWriting = false
            deadline.suspend()
            server.bounds.release(events: count)
        }
        guard isWriting else { return nil }
        let timer = server.loop.scheduleTask(in: Self.patience) { true }
        deadline.set(in: server.deadlines.transfer)
        end.whenComplete { _ in timer.cancel() }
        return Delay(isLong: timer.futureResult.recover { _ in false }, end: end)
    }

    private func writeHead() {
        // Without this header, nginx holds events back until its buffer is full.
        var head = Response(type: "text/event-stream; charset=utf-8", [])
            .with("X-Accel-Buffering", "no")
        if isChunked { head = head.with("Transfer-Encoding", "chunked") }
        channel.write(server.issue(head, with: .stream, keepsAlive: false), promise: nil)
    }

    private func frame(_ piece: [UInt8]) -> ByteBuffer {
        guard isChunked else { return ByteBuffer(bytes: piece) }
        var chunk = ByteBuffer(string: String(piece.count, radix: 16) + "\r\n")
        chunk.writeBytes(piece)
        chunk.writeString("\r\n")
        return chunk
    }
}
