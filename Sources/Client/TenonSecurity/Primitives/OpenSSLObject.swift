import COpenSSL

/// An object of OpenSSL, which is freed with this value.
///
/// `@unchecked Sendable`: keys, certificates and contexts do not change after their creation, and
/// OpenSSL allows any thread to use them. Each session and each buffer has a single owner.
@safe package final class OpenSSLObject: @unchecked Sendable {
    private let pointer: OpaquePointer
    private let free: @convention(c) (OpaquePointer?) -> Void

    /// Takes ownership of the result of a call.
    ///
    /// - Throws: ``SecurityError`` with `problem` if the result is nil.
    package init(
        _ pointer: OpaquePointer?, free: @escaping @convention(c) (OpaquePointer?) -> Void,
        else problem: String = "OpenSSL has no memory"
    ) throws(SecurityError) {
        guard let pointer = unsafe pointer else { throw SecurityError(openSSL: problem) }
        unsafe self.pointer = pointer
        unsafe self.free = free
    }

    deinit { unsafe free(pointer) }

    /// Calls `body` with the pointer, and keeps the object alive meanwhile.
    package func with<Result>(_ body: (OpaquePointer) -> Result) -> Result {
        withExtendedLifetime(self) { unsafe body(pointer) }
    }

    /// Calls `body` with the pointers of this object and of `other`.
    package func with<Result>(
        _ other: OpenSSLObject, _ body: (OpaquePointer, OpaquePointer) -> Result
    )
        -> Result
    {
        withExtendedLifetime((self, other)) { unsafe body(pointer, other.pointer) }
    }

    /// Returns a buffer from which OpenSSL reads `bytes`.
    static func buffer(_ bytes: [UInt8] = []) throws(SecurityError) -> OpenSSLObject {
        let buffer = try unsafe OpenSSLObject(BIO_new(BIO_s_mem()), free: BIO_vfree)
        let count = Int32(clamping: bytes.count)
        try require(
            count == 0 || (unsafe buffer.with { unsafe BIO_write($0, bytes, count) }) == count)
        return buffer
    }

    /// Returns the bytes that `write` puts into a buffer. Its arguments are the buffer and this
    /// object.
    package func written(by write: (OpaquePointer, OpaquePointer) -> Int32) throws(SecurityError)
        -> [UInt8]
    {
        let buffer = try OpenSSLObject.buffer()
        try require(unsafe buffer.with(self, write) > 0)
        var bytes = [UInt8](repeating: 0, count: unsafe buffer.with(BIO_ctrl_pending))
        let count = Int32(bytes.count)
        try require(unsafe buffer.with { unsafe BIO_read($0, &bytes, count) } == count)
        return bytes
    }
}

/// Throws the last error of OpenSSL unless a call has succeeded.
package func require(_ hasSucceeded: Bool, else problem: String = "OpenSSL has failed")
    throws(SecurityError)
{
    if !hasSucceeded { throw SecurityError(openSSL: problem) }
}

extension SecurityError {
    /// Creates an error with OpenSSL's reason, and empties the thread's list of OpenSSL errors.
    package init(openSSL problem: String) {
        let reason = unsafe ERR_reason_error_string(ERR_peek_error()).map {
            unsafe String(cString: $0)
        }
        ERR_clear_error()
        self.init(problem + (reason.map { " (\($0))" } ?? ""))
    }
}
