import COpenSSL
import NIOCore

/// The encrypted bytes between a ``TLSSession`` and its owner.
///
/// OpenSSL reads and writes these buffers directly. Its own memory BIOs would clear and copy each
/// byte once more.
final class RecordPipe {
    /// The bytes from the socket that OpenSSL has not read. Nil if there are none, so that the
    /// socket can reuse its buffer.
    private var input: ByteBuffer?
    /// The bytes that OpenSSL has written for the socket.
    var output = ByteBuffer()

    /// The number of bytes that OpenSSL has not read.
    var unreadBytes: Int { input?.readableBytes ?? 0 }

    /// Adds bytes from the socket.
    func receive(_ bytes: ByteBuffer) {
        if bytes.readableBytes > 0 { input.setOrWriteImmutableBuffer(bytes) }
    }

    /// Lets a session of OpenSSL use this pipe, which must outlive all its reads and writes.
    /// Returns false if OpenSSL has no memory.
    func attach(to session: OpaquePointer) -> Bool {
        guard let method = Self.method, let stream = unsafe method.with(BIO_new) else {
            return false
        }
        unsafe BIO_set_data(stream, Unmanaged.passUnretained(self).toOpaque())
        unsafe BIO_set_init(stream, 1)
        unsafe SSL_set_bio(session, stream, stream)
        return true
    }

    /// Moves bytes into `space`, and returns their number.
    private func read(into space: UnsafeMutableRawBufferPointer) -> Int {
        let count = unsafe input?.readWithUnsafeReadableBytes { bytes in
            let count = min(bytes.count, space.count)
            unsafe space.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            return count
        }
        if unreadBytes == 0 { input = nil }
        return count ?? 0
    }

    private static func pipe(of stream: OpaquePointer?) -> RecordPipe {
        unsafe Unmanaged.fromOpaque(BIO_get_data(stream)).takeUnretainedValue()
    }

    /// The functions by which OpenSSL calls a pipe. Source: the manual page BIO_meth_new(3).
    private static let method: OpenSSLObject? = {
        let type = BIO_get_new_index() | BIO_TYPE_SOURCE_SINK
        guard let method = unsafe BIO_meth_new(type, "tenon") else { return nil }
        unsafe BIO_meth_set_read(method) { stream, start, count in
            let space = unsafe UnsafeMutableRawBufferPointer(start: start, count: Int(count))
            let read = unsafe RecordPipe.pipe(of: stream).read(into: space)
            let wantsMore = BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY
            guard read > 0 else {
                unsafe BIO_set_flags(stream, wantsMore)
                return -1
            }
            unsafe BIO_clear_flags(stream, wantsMore)
            return Int32(read)
        }
        unsafe BIO_meth_set_write(method) { stream, start, count in
            let bytes = unsafe UnsafeRawBufferPointer(start: start, count: Int(count))
            return unsafe Int32(RecordPipe.pipe(of: stream).output.writeBytes(bytes))
        }
        unsafe BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return try? unsafe OpenSSLObject(method, free: BIO_meth_free)
    }()
}
