internal import NIOCore
import TenonCore
import TenonSecurity
import TenonWire

/// The user of a ``Socket``. All calls come on the node's event loop.
protocol SocketOwner: AnyObject, Sendable {
    func handle(_ event: Socket.Event, of socket: Socket)
}

/// A connection as the node's event loop sees it. A ``SocketHandler`` does the system calls, TLS
/// and framing, possibly on another thread.
///
///     kernel ⇄ SocketHandler ── events ──▶ Socket ⇄ InboundConnection or PeerDialer
///                            ◀─ commands ─
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class Socket: ClientLine, @unchecked Sendable {
    /// The events of a connection, in order. The first is `opened`, and the last is `closed`.
    enum Event: Sendable {
        case opened
        /// The TLS handshake of an outgoing link is complete. The owner must check the other end.
        indirect case secured(TLSPeer)
        /// The first eight bytes of an incoming connection.
        case preface([UInt8])
        case frame(Frame)
        /// All frames of a read are delivered. No turn comes between them and this event.
        case readEnded(incompleteBytes: Int)
        /// The input is no stream of frames. The owner must close the socket.
        case malformed(FrameError)
        /// So many bytes have left since the start, which may have changed ``backlogBytes``.
        case sent(totalBytes: Int)
        /// The other host of an outgoing link has stopped confirming packets, or has resumed.
        case stalled(Bool)
        case failed(any Error)
        case closed
    }

    /// The smallest backlog that counts, in bytes. So small writes need no confirmation.
    static let backlogBytesMin = 64 << 10

    let remoteAddress: SocketAddress?
    private let handler: SocketHandler
    /// Nil after the end.
    private var owner: (any SocketOwner)?
    private var handedBytes = 0
    private var sentBytes = 0

    init(_ handler: SocketHandler, owner: any SocketOwner, remoteAddress: SocketAddress?) {
        self.handler = handler
        self.owner = owner
        self.remoteAddress = remoteAddress
    }

    /// Bytes that wait for the I/O thread or for the kernel. Unless this is 0, an event follows.
    var backlogBytes: Int {
        let bytes = handedBytes - sentBytes
        return bytes < Socket.backlogBytesMin ? 0 : bytes
    }

    /// Sends whole frames. Does nothing after the end.
    func send(_ bytes: [UInt8]) {
        handedBytes += bytes.count
        order(.send(bytes))
    }

    /// Lets input collect for `span`, unless the reads are large already.
    func pause(for span: TimeSpan) { order(.pause(.nanoseconds(Int64(span.nanoseconds)))) }

    /// Stops or continues the reading of an incoming connection.
    func holdInput(_ isHeld: Bool) { order(.holdInput(isHeld)) }

    /// Gives an incoming connection the settings of a link between nodes.
    func becomePeerLink() { order(.becomePeerLink) }

    /// Closes the connection. The owner gets `closed` at once, and no frame that is still on its
    /// way from the I/O thread (Rule I2).
    func close() { close(after: nil) }

    /// Closes the connection like ``close()``, after its last bytes.
    func close(after lastBytes: [UInt8]?) {
        order(.close(lastBytes: lastBytes))
        handle(.closed)
    }

    /// Takes an event of the handler.
    func handle(_ event: Event) {
        guard let owner else { return }
        switch event {
        case .sent(let totalBytes): sentBytes = totalBytes
        case .closed: self.owner = nil
        default: break
        }
        owner.handle(event, of: self)
    }

    private func order(_ command: SocketHandler.Command) {
        if owner != nil { handler.loop.post(command, to: handler) }
    }
}
