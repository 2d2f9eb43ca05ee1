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
    private let version: HTTPVersion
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
        self.version = version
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
        if outcome.status != .ok {
            // The JSON of an error already ends its line.
            let last = Array("event: failure\ndata: ".utf8) + outcome.body.array + [0x0A]
            channel.write(Self.part(of: last), promise: nil)
        }
        return channel.writeAndFlush(HTTPServerResponsePart.end(nil))
    }

    private func write(_ piece: [UInt8]) throws -> Delay? {
        guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
        if let refusal = refusal() { throw refusal }
        guard server.bounds.reserve(events: piece.count) else {
            throw Response.busy("the node holds too many unread events of other watches")
        }
        if !exchange(&hasBegun, with: true) { writeHead() }
        isWriting = true
        let end = channel.writeAndFlush(Self.part(of: piece))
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
        let response = Response(type: "text/event-stream; charset=utf-8", [])
            .with("X-Accel-Buffering", "no")
        var head = server.issue(response, keepsAlive: false)
        // Without a length, NIO sends chunks, except in HTTP/1.0.
        head.headers.remove(name: "Content-Length")
        if version == .http1_0 { head.version = version }
        channel.write(HTTPServerResponsePart.head(head), promise: nil)
    }

    private static func part(of piece: [UInt8]) -> HTTPServerResponsePart {
        .body(.byteBuffer(ByteBuffer(bytes: piece)))
    }
}
