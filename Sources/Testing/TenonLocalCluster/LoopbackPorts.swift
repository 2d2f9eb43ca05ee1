internal import Glibc

/// A loopback address of this machine, for IPv4 or IPv6.
package enum LoopbackHost: String, CaseIterable, Sendable {
    case version4 = "127.0.0.1"
    case version6 = "::1"

    /// Finds the loopback address in an address `HOST:PORT` of a local cluster.
    package init(ofAddress address: String) {
        self = address.hasPrefix("[") ? .version6 : .version4
    }

    /// Returns `HOST:PORT`, with an IPv6 host in brackets.
    package func address(port: Int) -> String {
        self == .version6 ? "[\(rawValue)]:\(port)" : "\(rawValue):\(port)"
    }

    var family: Int32 { self == .version6 ? AF_INET6 : AF_INET }

    /// Returns the bytes of a `sockaddr_in` or a `sockaddr_in6`, with the port in big-endian order:
    ///
    ///     IPv4   family 2 · port 2 · address 4 · zeros 8
    ///     IPv6   family 2 · port 2 · flow 4 · address 16 · scope 4
    func socketAddress(port: Int) -> [UInt8] {
        let start = [
            UInt8(truncatingIfNeeded: family), 0, UInt8(truncatingIfNeeded: port >> 8),
            UInt8(truncatingIfNeeded: port),
        ]
        let rest: [UInt8] =
            switch self {
            case .version4: [127, 0, 0, 1] + [UInt8](repeating: 0, count: 8)
            case .version6: [UInt8](repeating: 0, count: 19) + [1, 0, 0, 0, 0]
            }
        return start + rest
    }
}

/// TCP ports of the loopback addresses.
package enum LoopbackPorts {
    /// The range in which free ports are searched. Linux assigns ports from 32768 to outgoing
    /// connections, and such a connection could take the port of a stopped node.
    private static let range = 10_000..<32_000
    private static let attemptsMax = 1_000

    /// Reserves and returns `count` different ports on which no process listens.
    package static func free(
        _ count: Int, on host: LoopbackHost = .version4
    ) throws(ClusterError) -> [Int] {
        var ports: [Int] = []
        var attemptsLeft = attemptsMax
        while ports.count < count {
            guard attemptsLeft > 0 else { throw systemError("bind", host) }
            attemptsLeft -= 1
            let port = Int.random(in: range)
            if !ports.contains(port), try reserve(port, on: host) { ports.append(port) }
        }
        return ports
    }

    /// Reserves `port` for a node that starts soon. Returns false if the port is in use or reserved.
    ///
    /// The reservation is a closed connection, which Linux remembers for 60 s (TIME_WAIT). A node
    /// can still listen on the port, because the node sets `SO_REUSEADDR`. Other reservations fail
    /// in every process, because they bind without this option.
    static func reserve(_ port: Int, on host: LoopbackHost) throws(ClusterError) -> Bool {
        let listener = try makeSocket(host)
        defer { release(listener) }
        guard try bind(listener, to: port, on: host) else { return false }
        // The connection inherits the option. Otherwise, the reservation would also block the node.
        try allowReuse(of: listener, host)
        guard try listen(listener, on: host) else { return false }
        let caller = try makeSocket(host)
        defer { close(caller) }
        guard unsafe withAddress(host, port, { unsafe connect(caller, $0, $1) }) == 0 else {
            throw systemError("connect", host)
        }
        let accepted = accept(listener, nil, nil)
        guard accepted >= 0 else { throw systemError("accept", host) }
        // Linux remembers the end that closes first.
        release(accepted)
        return true
    }

    /// Whether a node could listen on `port` now. A reserved port counts as free.
    static func isFree(
        _ port: Int, on host: LoopbackHost = .version4
    ) throws(ClusterError) -> Bool {
        let descriptor = try makeSocket(host)
        defer { release(descriptor) }
        try allowReuse(of: descriptor, host)
        guard try bind(descriptor, to: port, on: host) else { return false }
        return try listen(descriptor, on: host)
    }

    /// Closes a socket at once. While another thread starts a process, the child has a copy of
    /// each descriptor, so that `close` alone would leave the socket listening.
    static func release(_ descriptor: Int32) {
        shutdown(descriptor, Int32(SHUT_RDWR))
        close(descriptor)
    }

    /// Returns a new TCP socket.
    static func makeSocket(_ host: LoopbackHost) throws(ClusterError) -> Int32 {
        let descriptor = socket(host.family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw systemError("socket", host) }
        return descriptor
    }

    /// Sets `SO_REUSEADDR` like a node, so that closed connections do not block the port.
    private static func allowReuse(of descriptor: Int32, _ host: LoopbackHost) throws(ClusterError)
    {
        var yes: Int32 = 1
        let size = socklen_t(MemoryLayout<Int32>.size)
        guard unsafe setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, size) == 0 else {
            throw systemError("setsockopt", host)
        }
    }

    /// Binds a socket to the loopback address. Returns false if the port is in use.
    static func bind(
        _ descriptor: Int32, to port: Int, on host: LoopbackHost
    ) throws(ClusterError) -> Bool {
        if unsafe withAddress(host, port, { unsafe Glibc.bind(descriptor, $0, $1) }) == 0 {
            return true
        }
        // Other errors do not depend on the port. For example, the machine may have no IPv6.
        guard errno == EADDRINUSE else { throw systemError("bind", host) }
        return false
    }

    /// Lets a bound socket listen. Returns false if another socket listens on the same port.
    static func listen(
        _ descriptor: Int32, on host: LoopbackHost
    ) throws(ClusterError) -> Bool {
        if Glibc.listen(descriptor, SOMAXCONN) == 0 { return true }
        guard errno == EADDRINUSE else { throw systemError("listen", host) }
        return false
    }

    /// Runs a system call with the socket address of `port`, and returns the result of the call.
    static func withAddress(
        _ host: LoopbackHost, _ port: Int, _ call: (UnsafePointer<sockaddr>?, socklen_t) -> Int32
    ) -> Int32 {
        unsafe host.socketAddress(port: port).withUnsafeBytes { bytes in
            unsafe call(
                bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count))
        }
    }

    /// Returns the error of the last system call.
    static func systemError(_ call: String, _ host: LoopbackHost) -> ClusterError {
        .system(call: call, path: host.rawValue, message: unsafe String(cString: strerror(errno)))
    }
}
