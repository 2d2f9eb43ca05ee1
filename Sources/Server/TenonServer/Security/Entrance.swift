internal import Glibc
internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonSecurity

/// The thread that accepts connections and runs their TLS handshakes. It also computes the
/// handshakes of outgoing links.
///
///     port ─▶ HandshakeGate ─▶ HandshakeHandler ── socket and session ──▶ SocketLoops
///             (this thread, at a low priority)
///
/// The node's event loop gets a socket only after the other end has proved a certificate. So a
/// flood of strangers cannot delay heartbeats.
///
/// `@unchecked Sendable`: only `loop` uses the variables outside of the mutex.
final class Entrance: @unchecked Sendable {
    /// A connection after its handshake.
    struct Arrival: Sendable {
        let descriptor: CInt
        let session: TLSSession
        let peer: TLSPeer
    }

    /// The address of a refused connection, and the reason.
    struct Rejection: Hashable {
        var address: String
        var reason: String
    }

    /// The state that this thread and the node's event loop share.
    private struct Shared {
        var time: WallTime
        var rejections: [Rejection: Int] = [:]
    }

    /// The number of handshake steps after which the thread serves its sockets again.
    private static let stepsPerTurn = 4
    /// The largest number of different rejections between two calls of ``exchange(time:)``.
    private static let rejectionsMax = 64
    /// The niceness of the thread, as in nice(2).
    private static let niceness: Int32 = 5

    let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
    private let certificates: NodeCertificates
    private let shared: Locked<Shared>
    private var gate: HandshakeGate
    private var handlers: [Int: HandshakeHandler] = [:]
    private var lastNumber = 0
    private var isTurnScheduled = false

    init(_ certificates: NodeCertificates, handshakesMax: Int, time: WallTime) {
        self.certificates = certificates
        gate = HandshakeGate(connectionsMax: handshakesMax)
        shared = Locked(Shared(time: time))
        loop.execute { ProcessResources.setThreadNiceness(Entrance.niceness) }
    }

    /// The time by which handshakes check dates. Any thread may read it.
    var time: WallTime { shared.withLock { $0.time } }

    // MARK: Called by the node's event loop

    /// Sets the time by which handshakes check dates. Returns the rejections since the last call.
    func exchange(time: WallTime) -> [Rejection: Int] {
        shared.withLock { shared in
            defer { shared = Shared(time: time) }
            return shared.rejections
        }
    }

    /// Sets the IP addresses whose handshakes come first.
    func prefer(_ addresses: Set<String>) {
        let sources = Set(
            addresses.compactMap { try? SocketAddress(ipAddress: $0, port: 0).source })
        loop.execute { self.gate.members = sources }
    }

    /// Counts a refused connection. Any thread may call this method.
    func reject(_ address: String, because reason: String) {
        shared.withLock { shared in
            var key = Rejection(address: address, reason: reason)
            if shared.rejections[key] == nil, shared.rejections.count >= Entrance.rejectionsMax {
                key = Rejection(address: "other addresses", reason: "several reasons")
            }
            shared.rejections[key, default: 0] += 1
        }
    }

    // MARK: Called by handlers

    func newSession() throws(SecurityError) -> TLSSession {
        try TLSSession(.server, certificates.current, at: time)
    }

    /// Adds a connection, and returns its number.
    func opened(_ handler: HandshakeHandler) -> Int {
        lastNumber += 1
        let number = lastNumber
        let surplus = gate.opened(number, from: handler.source)
        handlers[number] = handler
        if let surplus { handlers[surplus]?.drop(because: "too many handshakes are under way") }
        return number
    }

    func closed(_ number: Int) {
        if let handler = handlers.removeValue(forKey: number) {
            gate.closed(number, from: handler.source)
        }
    }

    func received(on number: Int) {
        guard let handler = handlers[number] else { return }
        gate.received(on: number, from: handler.source)
        scheduleTurn(in: .zero)
    }

    private func scheduleTurn(in delay: TimeAmount) {
        guard !isTurnScheduled, gate.hasWork else { return }
        isTurnScheduled = true
        loop.scheduleTask(in: delay) { [self] in
            for _ in 0..<Entrance.stepsPerTurn { gate.takeNext().flatMap { handlers[$0] }?.step() }
            isTurnScheduled = false
            // A task that is due at once would run before the sockets are served.
            scheduleTurn(in: .microseconds(200))
        }
    }
}

extension SocketAddress {
    /// The IPv4 address, or the first 64 bits of the IPv6 address, which one host can own.
    var source: String {
        let text = ipAddress ?? ""
        // A socket for both versions shows an IPv4 address as ::ffff:10.0.0.1.
        guard case .v6(let address) = self, !text.contains(".") else {
            return String(text.split(separator: ":").last ?? "")
        }
        // In `sockaddr_in6`, the address follows 8 bytes of family, port and flow.
        return unsafe withUnsafeBytes(of: address.address) {
            Bytes(unsafe Array($0[8..<16])).hexadecimalText
        }
    }
}
