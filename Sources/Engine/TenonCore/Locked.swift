internal import Glibc

/// A value behind a lock, for the modules around the engine. The engine itself uses no lock.
///
/// ThreadSanitizer does not see the lock of the module Synchronization on Linux, and would report
/// every access behind it. It does see a POSIX lock.
///
/// `@unchecked Sendable`: only the holder of the lock uses the value.
@usableFromInline package final class Locked<Value>: @unchecked Sendable {
    @usableFromInline let lock = PosixLock()
    @usableFromInline var value: Value

    package init(_ value: sending Value) { self.value = value }

    /// Calls `body` while this thread holds the lock. `body` must not take the lock again.
    @inlinable
    package func withLock<Result, Failure: Error>(
        _ body: (inout Value) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        lock.acquire()
        defer { lock.release() }
        return try body(&value)
    }
}

/// A lock of the C library, at a fixed address.
@safe @usableFromInline
final class PosixLock {
    private let handle = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)

    init() { Self.check(unsafe pthread_mutex_init(handle, nil)) }

    deinit {
        Self.check(unsafe pthread_mutex_destroy(handle))
        unsafe handle.deallocate()
    }

    @usableFromInline func acquire() { Self.check(unsafe pthread_mutex_lock(handle)) }
    @usableFromInline func release() { Self.check(unsafe pthread_mutex_unlock(handle)) }

    private static func check(_ result: Int32) {
        precondition(result == 0, "a lock failed with error \(result)")
    }
}
