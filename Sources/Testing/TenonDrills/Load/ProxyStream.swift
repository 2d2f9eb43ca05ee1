import NIOCore
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText

/// One side of a connection through ``ClientProxy``, with or without TLS. One thread reads, and
/// another thread writes.
final class ProxyStream: Sendable {
    private let socket: LoopbackSocket
    private let session: Locked<TLSSession?>

    /// Runs the handshake, and blocks meanwhile. Returns nil if the handshake fails.
    ///
    /// - Parameter certificates: the folder with the certificates of this side; nil for no TLS.
    init?(_ socket: LoopbackSocket, as role: TLSSession.Role, certificates: String?) {
        var established: TLSSession?
        if let certificates {
            established = try? ProxyStream.shakeHands(
                on: socket, TLSSession(role, CertificateFolder(certificates).load(), at: .now))
            guard established != nil else { return nil }
        }
        self.socket = socket
        session = Locked(established)
    }

    private static func shakeHands(on socket: LoopbackSocket, _ session: TLSSession) throws
        -> TLSSession?
    {
        while true {
            let isComplete = try session.continueHandshake()
            var output = ByteBuffer()
            session.takeOutput(into: &output)
            guard socket.write(Array(buffer: output)) else { return nil }
            if isComplete { return session }
            guard let bytes = socket.read() else { return nil }
            session.receive(ByteBuffer(bytes: bytes))
        }
    }

    /// Waits for bytes. Returns nil at the end of the stream or after an error.
    func read() -> [UInt8]? {
        // The last bytes of the handshake can arrive together with data.
        var plain = decrypt([])
        while plain == [] { plain = socket.read().flatMap(decrypt) }
        return plain
    }

    private func decrypt(_ bytes: [UInt8]) -> [UInt8]? {
        session.withLock { session in
            guard let session else { return bytes }
            var plain = ByteBuffer()
            return (try? session.decrypt(ByteBuffer(bytes: bytes), into: &plain)) == true
                ? Array(buffer: plain) : nil
        }
    }

    /// Sends all bytes. Returns false if the connection is broken.
    func write(_ bytes: [UInt8]) -> Bool {
        let sealed: [UInt8]? = try? session.withLock { session in
            guard let session else { return bytes }
            var output = ByteBuffer()
            try session.encrypt(ByteBuffer(bytes: bytes), into: &output)
            return Array(buffer: output)
        }
        return sealed.map(socket.write) ?? false
    }
}
