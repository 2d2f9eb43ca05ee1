internal import NIOCore
internal import Synchronization
import TenonClient
import TenonCore
import TenonDispatch
import TenonSecurity
import TenonWire

/// The way from the node's loop to a client.
protocol ClientLine: AnyObject {
    /// The bytes that the client has not taken, if they are many; otherwise 0.
    var backlogBytes: Int { get }
    /// Sends whole frames. Does nothing after the end.
    func send(_ bytes: [UInt8])
    /// Lets input collect for `span`.
    func pause(for span: TimeSpan)
    /// Ends the connection at once.
    func close()
}

/// Connects the clients of the node's HTTP address to the node, without sockets.
final class LocalPort: LocalNode {
    private let addresses: [HostAndPort]
    private let driver = Locked<NodeDriver?>(nil)

    /// - Parameter addresses: all addresses of the node.
    init(_ addresses: [NetworkAddress]) {
        self.addresses = addresses.map { HostAndPort(host: $0.host, port: $0.port) }
    }

    /// Takes connections for a node from now on; none for nil.
    func serve(_ node: NodeDriver?) { driver.withLock { $0 = node } }

    func connect(to address: HostAndPort, for receiver: TransportReceiver)
        -> (any TransportConnection)?
    {
        guard addresses.contains(address), let driver = driver.withLock({ $0 }) else { return nil }
        receiver.opened()
        return LocalLink.ClientEnd(link: LocalLink(driver, receiver))
    }
}

/// The node's end of a connection within its process. It carries the frames of a socket, so the
/// node checks the token of each request as for any client.
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
private final class LocalLink: ClientLine, @unchecked Sendable {
    struct ClientEnd: TransportConnection {
        let link: LocalLink

        func send(_ bytes: [UInt8]) { link.driver.loop.execute { link.receive(bytes) } }
        func close() { link.driver.loop.execute { link.close() } }
    }

    /// The smallest backlog that counts. Its end costs the node's loop a task.
    private static let backlogBytesMin = 256 << 10

    private let driver: NodeDriver
    /// Nil after the end.
    private var receiver: TransportReceiver?
    private var decoder = FrameDecoder()
    /// Nil before the hello.
    private var connection: ConnectionID?
    private var hasPreface = false
    private let waitingBytes = Atomic(0)

    init(_ driver: NodeDriver, _ receiver: TransportReceiver) {
        self.driver = driver
        self.receiver = receiver
    }

    private func receive(_ bytes: [UInt8]) {
        guard receiver != nil else { return }
        let isFirst = !exchange(&hasPreface, with: true)
        decoder.append(isFirst ? Array(bytes.dropFirst(Preface.byteCount)) : bytes)
        let now = driver.now
        driver.refreshCounters(now: now)
        do {
            while receiver != nil, let frame = try decoder.next() {
                if let connection {
                    driver.clientSent(frame, connection, now: now)
                } else {
                    greet(try ClientHello(from: frame.body))
                }
            }
        } catch {
            close()
        }
    }

    private func greet(_ hello: ClientHello) {
        guard driver.takesClients else { return close() }
        var credential = Credential.insecure
        if driver.security != nil {
            // Without a token, the connection would have the rights of a node.
            guard hello.token != .empty else { return close() }
            credential = Credential(.node(driver.nodeID), serial: "00", issuedAt: driver.time)
            credential.address = "127.0.0.1"
            credential.token = hello.token.revealed.sha256
        }
        connection = driver.clientOpened(self, hello: hello, as: credential)
    }

    var backlogBytes: Int {
        let bytes = waitingBytes.load(ordering: .relaxed)
        return bytes < Self.backlogBytesMin ? 0 : bytes
    }

    func send(_ bytes: [UInt8]) {
        let count = bytes.count
        waitingBytes.add(count, ordering: .relaxed)
        receiver?.received(bytes) { [self] in
            guard waitingBytes.subtract(count, ordering: .relaxed).oldValue >= Self.backlogBytesMin
            else { return }
            driver.loop.execute { [self] in
                if let connection { driver.clientRead(connection, self) }
            }
        }
    }

    /// The HTTP address bounds its running requests, so this client cannot flood the node.
    func pause(for span: TimeSpan) {}

    func close() {
        receiver.take()?.closed("the node has closed the connection")
        if let connection = connection.take() { driver.clientClosed(connection) }
    }
}
