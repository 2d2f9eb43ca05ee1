internal import NIOCore
import TenonSecurity

/// Converts between the node's arrays and the bytes of sockets. All sockets of a thread share these
/// buffers, so a read allocates only its array, and a write of up to 64 KiB allocates nothing.
struct SocketBuffers {
    /// The incoming connections of a thread whose TLS sessions keep their buffers: about 4 MiB.
    private static let keepersMax = 128

    private var keepers = 0
    private var plain = ByteBuffer()
    /// A buffer for each power of two. A full socket keeps its buffer, so a single large buffer
    /// would multiply the memory of small unread answers.
    private var outputs = (0...16).map { ByteBufferAllocator().buffer(capacity: 1 << $0) }

    /// Returns whether one more session may keep its buffers, until ``endKeeping()``. Other
    /// sessions allocate a buffer for each record.
    mutating func beginKeeping() -> Bool {
        guard keepers < Self.keepersMax else { return false }
        keepers += 1
        return true
    }

    mutating func endKeeping() { keepers -= 1 }

    /// Returns the content of received bytes, and whether the other end may send more.
    ///
    /// The array has the exact size, because requests and log entries keep slices of it.
    mutating func content(of input: ByteBuffer, _ session: TLSSession?) throws(SecurityError)
        -> (bytes: [UInt8], isOpen: Bool)
    {
        guard let session else { return (Array(buffer: input), true) }
        plain.clear()
        let isOpen = try session.decrypt(input, into: &plain)
        return (Array(buffer: plain), isOpen)
    }

    /// Returns the bytes that carry `content` on a socket.
    mutating func output(for content: [UInt8], _ session: TLSSession?) throws(SecurityError)
        -> ByteBuffer
    {
        func fill(_ buffer: inout ByteBuffer) throws(SecurityError) -> ByteBuffer {
            buffer.clear()
            if let session {
                try session.encrypt(bytes: content, into: &buffer)
            } else {
                buffer.writeBytes(content)
            }
            return buffer
        }
        let count = TLSSession.encryptedBytesMax(for: content.count)
        let power = Int.bitWidth - (count - 1).leadingZeroBitCount
        if power < outputs.count { return try fill(&outputs[power]) }
        var large = ByteBufferAllocator().buffer(capacity: count)
        return try fill(&large)
    }
}
