internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonWire

/// The event loops that serve a node's sockets: the I/O threads, or else the node's own loop.
struct SocketLoops: Sendable {
    /// Gives new connections to the loops in turn.
    let group: any EventLoopGroup
    private let loops: [SocketLoop]

    init(threads: Int, beside nodeLoop: any EventLoop) {
        group = threads == 0 ? nodeLoop : MultiThreadedEventLoopGroup(numberOfThreads: threads)
        loops = group.makeIterator().map { SocketLoop($0, nodeLoop: nodeLoop) }
    }

    /// Returns the loop of a channel of ``group``.
    func loop(of channel: any Channel) -> SocketLoop {
        guard let loop = loops.first(where: { $0.eventLoop === channel.eventLoop }) else {
            preconditionFailure("\(channel) belongs to none of \(loops.count) loops")
        }
        return loop
    }

    /// Returns the loop for a link. The two links to a peer get different loops, so that a snapshot
    /// does not delay that peer's entries.
    func loop(for key: PeerLinkKey) -> SocketLoop {
        loops[(Int(key.node.rawValue) + (key.stream == .bulk ? 1 : 0)) % loops.count]
    }

    /// Passes the output of a turn to the I/O threads, before another turn can begin.
    func flush() {
        for loop in loops { loop.flushCommands() }
    }
}

/// An event loop with sockets, and the way between this loop and the node's loop. If both are the
/// same loop, events and commands are plain calls.
///
/// `@unchecked Sendable`: only `eventLoop` uses `buffers`.
final class SocketLoop: @unchecked Sendable {
    private struct EventMail: Mail {
        let socket: Socket
        let event: Socket.Event

        func deliver() { socket.handle(event) }
    }

    private struct CommandMail: Mail {
        let handler: SocketHandler
        let command: SocketHandler.Command

        func deliver() { handler.perform(command) }
    }

    /// Bytes of input that may wait for the node's loop. At this bound, the thread stops, and TCP
    /// slows the senders down.
    private static let inputBytesMax = 1 << 20

    let eventLoop: any EventLoop
    var buffers = SocketBuffers()
    private let events: Mailbox<EventMail>?
    /// The node bounds the output, because it counts each ``Socket/backlogBytes``.
    private let commands: Mailbox<CommandMail>?

    fileprivate init(_ eventLoop: any EventLoop, nodeLoop: any EventLoop) {
        self.eventLoop = eventLoop
        guard eventLoop !== nodeLoop else {
            (events, commands) = (nil, nil)
            return
        }
        events = Mailbox(from: eventLoop, to: nodeLoop, bytesMax: Self.inputBytesMax)
        commands = Mailbox(from: nodeLoop, to: eventLoop)
        eventLoop.execute { ThreadName.io.adopt() }
    }

    /// Passes an event to the node's loop. `bytes` count against the bound of the input.
    func post(_ event: Socket.Event, to socket: Socket, bytes: Int) {
        guard let events else { return socket.handle(event) }
        events.post(EventMail(socket: socket, event: event), bytes: bytes)
    }

    /// Passes a command from the node's loop to this loop.
    func post(_ command: SocketHandler.Command, to handler: SocketHandler) {
        guard let commands else { return handler.perform(command) }
        commands.post(CommandMail(handler: handler, command: command))
    }

    fileprivate func flushCommands() { commands?.flush() }
}
