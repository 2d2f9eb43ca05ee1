import TenonCore
import TenonWire

/// Bounds for the connections that other processes made to this node.
///
/// The node must always be able to open its files and to reach its peers. So clients use at most
/// half of the file descriptors, and connections before their hello use at most an eighth. TLS
/// handshakes use another eighth, tables a third eighth, and the HTTP address a sixteenth.
struct InboundBounds {
    /// The two ends of a tunnel.
    struct TunnelEnds: Hashable {
        let holder: Holder
        let target: NodeID
    }

    /// The largest number of unanswered tunnels with the same ends. Their handshakes come from a
    /// member's address, so the target's ``HandshakeGate`` prefers them to other clients.
    static let unansweredTunnelsMax = 32

    /// The largest number of connected clients.
    var clientsMax: Int
    /// The number of open tunnels. Each has two descriptors, and so counts as two clients.
    var tunnels = 0
    private var unansweredTunnels: [TunnelEnds: Int] = [:]
    /// The largest number of connections before their hello.
    private let withoutHelloMax: Int
    /// The number of connections before their hello.
    private var withoutHello = 0
    /// Bytes of the incomplete frames of all clients.
    private var incompleteBytes = 0

    /// Bytes of incomplete frames above which only small frames may arrive in parts.
    let incompleteBytesMax: Int
    /// The size of a small frame's received part, in bytes.
    static let smallFrameBytes = 4_096

    /// - Parameter descriptors: the largest number of file descriptors of this process.
    init(descriptors: Int, memory: MemoryBudget = .standard) {
        incompleteBytesMax = memory.incompleteFrameBytes
        clientsMax = min(10_000, descriptors / 2)
        withoutHelloMax = min(4_096, descriptors / 8)
    }

    /// The largest number of connections in a TLS handshake.
    var handshakesMax: Int { max(1, min(1_024, withoutHelloMax)) }

    /// Counts a new connection until ``helloWaitEnded()``. If there are too many, returns false and
    /// counts nothing: the caller closes the connection.
    mutating func helloWaitBegan() -> Bool {
        guard withoutHello < withoutHelloMax else { return false }
        withoutHello += 1
        return true
    }

    /// Notes that the hello of a counted connection has arrived, or that the connection closes.
    mutating func helloWaitEnded() {
        precondition(withoutHello > 0, "\(withoutHello) connections wait for their hello")
        withoutHello -= 1
    }

    /// Counts a tunnel until ``tunnelWaitEnded(_:)``. If there are too many, returns false and
    /// counts nothing.
    mutating func tunnelWaitBegan(_ ends: TunnelEnds) -> Bool {
        guard unansweredTunnels[ends, default: 0] < Self.unansweredTunnelsMax else { return false }
        unansweredTunnels[ends, default: 0] += 1
        return true
    }

    /// Notes that the target of a counted tunnel has answered, or that the tunnel has ended.
    mutating func tunnelWaitEnded(_ ends: TunnelEnds) {
        unansweredTunnels[ends] = unansweredTunnels[ends].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// Updates the received size of a client's incomplete frame, in bytes. Returns false if the
    /// caller must close the connection, because all incomplete frames need too much memory.
    @discardableResult
    mutating func incompleteFrameChanged(from before: Int, to bytes: Int) -> Bool {
        incompleteBytes += bytes - before
        return bytes <= InboundBounds.smallFrameBytes
            || incompleteBytes <= incompleteBytesMax
    }
}
