import FoundationEssentials
import Glibc
import TenonClient

/// A blocking TCP socket on the loopback address, for the proxies and loads of drills.
package struct LoopbackSocket: Hashable, Sendable {
    package let descriptor: Int32

    private static let chunkBytes = 64 << 10

    /// Returns a socket that listens on a free port.
    package static func listening() throws(ClusterError) -> LoopbackSocket {
        let descriptor = try LoopbackPorts.makeSocket(.version4)
        guard try LoopbackPorts.bind(descriptor, to: 0, on: .version4),
            try LoopbackPorts.listen(descriptor, on: .version4)
        else { throw LoopbackPorts.systemError("listen", .version4) }
        return LoopbackSocket(descriptor: descriptor)
    }

    /// Connects to `HOST:PORT` on the loopback address, and ignores the host. Returns nil if
    /// nothing listens on the port.
    package static func connected(to address: String) -> LoopbackSocket? {
        guard let port = address.split(separator: ":").last.flatMap({ UInt16($0) }),
            let descriptor = try? LoopbackPorts.makeSocket(.version4)
        else { return nil }
        let socket = LoopbackSocket(descriptor: descriptor)
        let result = unsafe LoopbackPorts.withAddress(.version4, Int(port)) {
            unsafe Glibc.connect(descriptor, $0, $1)
        }
        guard result == 0 else {
            socket.close()
            return nil
        }
        socket.sendAtOnce()
        return socket
    }

    /// The port of this end of the socket.
    package var localPort: Int {
        get throws(ClusterError) {
            var address = sockaddr_in()
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            let result = unsafe withUnsafeMutableBytes(of: &address) { bytes in
                let generic = unsafe bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
                return unsafe getsockname(descriptor, generic, &length)
            }
            guard result == 0 else { throw LoopbackPorts.systemError("getsockname", .version4) }
            return Int(in_port_t(bigEndian: address.sin_port))
        }
    }

    /// Waits for the next connection. Returns nil after ``shutDown()`` or an error.
    package func accept() -> LoopbackSocket? {
        while true {
            let accepted = Glibc.accept(descriptor, nil, nil)
            if accepted >= 0 {
                let socket = LoopbackSocket(descriptor: accepted)
                socket.sendAtOnce()
                return socket
            }
            guard errno == EINTR || errno == ECONNABORTED else { return nil }
        }
    }

    /// Waits for bytes. Returns nil at the end of the stream or after an error.
    package func read() -> [UInt8]? {
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: LoopbackSocket.chunkBytes) {
            buffer, count in
            var received = 0
            repeat {
                received = unsafe recv(descriptor, buffer.baseAddress, buffer.count, 0)
            } while received < 0 && errno == EINTR
            count = max(0, received)
        }
        return bytes.isEmpty ? nil : bytes
    }

    /// Sends all bytes. Returns false if the connection is broken.
    package func write(_ bytes: [UInt8]) -> Bool {
        var sent = 0
        while sent < bytes.count {
            let count = unsafe bytes.withUnsafeBytes { buffer in
                unsafe send(
                    descriptor, buffer.baseAddress?.advanced(by: sent), buffer.count - sent,
                    Int32(MSG_NOSIGNAL))
            }
            if count > 0 { sent += count } else if errno != EINTR { return false }
        }
        return true
    }

    /// Ends both directions of the connection. Threads that wait in ``read()`` or ``accept()`` then
    /// return.
    package func shutDown() { _ = Glibc.shutdown(descriptor, Int32(SHUT_RDWR)) }

    package func close() { _ = Glibc.close(descriptor) }

    private func sendAtOnce() {
        var yes: Int32 = 1
        _ = unsafe setsockopt(
            descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &yes, socklen_t(MemoryLayout<Int32>.size))
    }
}

/// Runs blocking calls on their own threads. In a task, such a call would block a thread
/// that all tasks share.
package enum BackgroundThread {
    package static func run(_ body: @escaping @Sendable () -> Void) {
        let hasStarted = OwnThread.start(body)
        precondition(hasStarted, "the system allows no further thread: raise `ulimit -u`")
    }

    /// Runs `body` on a thread of its own, and returns its result.
    package static func value<Value: Sendable>(of body: @escaping @Sendable () throws -> Value)
        async throws -> Value
    {
        try await withCheckedThrowingContinuation { done in
            run { done.resume(with: Result(catching: body)) }
        }
    }
}
