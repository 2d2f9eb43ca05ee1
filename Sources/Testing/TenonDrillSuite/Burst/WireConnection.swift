import Glibc
import NIOCore
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText
import TenonWire

/// A client's connection to a local node, without the client library. After the handshake, no call
/// waits.
final class WireConnection {
    private let socket: LoopbackSocket
    private let session: TLSSession
    private var unsent = ByteBuffer()
    private var decoder = FrameDecoder()

    private static let closed = ClusterError.notServing(
        seconds: 0, reason: "a node has closed a connection of the load: see its log")

    /// Connects, and sends the hello.
    init(to address: String, _ credentials: Credentials, hello: ClientHello) throws {
        let session = try TLSSession(.client, credentials, at: .now)
        guard let socket = LoopbackSocket.connected(to: address) else { throw Self.closed }
        self.session = session
        self.socket = socket
        while try !session.continueHandshake() {
            session.takeOutput(into: &unsent)
            try send([])
            guard !Self.readable([self], withinMilliseconds: 30_000).isEmpty,
                let bytes = socket.read()
            else { throw Self.closed }
            session.receive(ByteBuffer(bytes: bytes))
        }
        session.takeOutput(into: &unsent)
        session.keepBuffers()
        var writer = ByteWriter(appendingTo: Preface.client)
        writer.frame(.clientHello) { hello.encode(to: &$0) }
        try send(writer.take())
    }

    deinit { socket.close() }

    /// The bytes that the socket has not taken yet.
    var unsentBytes: Int { unsent.readableBytes }

    /// Waits for input, and returns the places of the connections that have some.
    static func readable(_ connections: [WireConnection], withinMilliseconds time: Int32) -> [Int] {
        var polled = connections.map {
            pollfd(fd: $0.socket.descriptor, events: Int16(POLLIN), revents: 0)
        }
        _ = unsafe poll(&polled, nfds_t(connections.count), time)
        return polled.indices.filter { polled[$0].revents != 0 }
    }

    /// Adds whole frames, and sends as many bytes as the socket takes.
    func send(_ frames: [UInt8]) throws {
        if !frames.isEmpty { try session.encrypt(bytes: frames, into: &unsent) }
        guard unsent.readableBytes > 0 else { return }
        let (descriptor, flags) = (socket.descriptor, Int32(MSG_NOSIGNAL | MSG_DONTWAIT))
        let count = unsafe unsent.withUnsafeReadableBytes {
            unsafe Glibc.send(descriptor, $0.baseAddress, $0.count, flags)
        }
        guard count >= 0 || errno == EAGAIN || errno == EINTR else { throw Self.closed }
        unsent.moveReaderIndex(forwardBy: max(0, count))
        if unsent.readerIndex >= unsent.readableBytes { unsent.discardReadBytes() }
    }

    /// Reads the answers of a readable connection.
    func receive(_ take: (RequestID, Answer) -> Void) throws {
        var plain = ByteBuffer()
        guard let bytes = socket.read(), try session.decrypt(ByteBuffer(bytes: bytes), into: &plain)
        else { throw Self.closed }
        decoder.append(Array(buffer: plain))
        while let frame = try decoder.next() {
            if frame.kind == .answer { take(frame.id, try Answer(from: frame.body)) }
        }
    }
}
