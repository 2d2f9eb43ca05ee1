import Glibc
import TenonCore
import TenonWire

extension sockaddr_in {
    /// A port of 127.0.0.1.
    fileprivate init(port: Int) {
        self.init()
        sin_family = sa_family_t(AF_INET)
        sin_port = in_port_t(port).bigEndian
        sin_addr.s_addr = in_addr_t(0x7F00_0001).bigEndian
    }
}

/// A client's connection to a node in this process, which reads only when it is told to.
final class LoopbackClient {
    struct Failure: Error { let reason: String }

    /// The longest wait for a node. It guards only against hangs.
    static let patienceSeconds = 300

    private let descriptor: Int32
    private var decoder = FrameDecoder()
    /// Cuts the bytes inside a tunnel into frames; nil without a tunnel.
    private var inner: FrameDecoder?
    private var lastRequest: UInt64 = 0
    private(set) var clusterTime = Timestamp.zero

    /// Connects to a port of 127.0.0.1 and says hello as a client.
    convenience init(port: Int, tunnelTo target: NodeID? = nil) throws {
        let opening = target.map { TunnelRequest(to: $0).opening() } ?? []
        try self.init(port: port, preface: opening) { _ in }
        if target != nil { inner = FrameDecoder() }
        var hello = ByteWriter()
        hello.frame(.clientHello) { ClientHello(cluster: .none, epoch: .first).encode(to: &$0) }
        try send(Preface.client + hello.take())
        while clusterTime == .zero { try take(welcome: try nextFrame()) }
    }

    /// Connects to a port of 127.0.0.1 and sends a preface and a hello.
    init(port: Int, preface: [UInt8], _ hello: (inout ByteWriter) -> Void) throws {
        descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in(port: port)
        let isConnected = unsafe withUnsafeBytes(of: &address) { raw in
            let generic = unsafe raw.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            return unsafe connect(
                descriptor, generic, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
        }
        guard isConnected else { throw Failure(reason: "cannot connect: errno \(errno)") }
        var limit = timeval(tv_sec: Self.patienceSeconds, tv_usec: 0)
        _ = unsafe setsockopt(
            descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
        var writer = ByteWriter()
        writer.raw(preface)
        hello(&writer)
        try send(writer.take())
    }

    /// A node that has just started sends a second welcome as soon as it knows the time.
    private func take(welcome frame: Frame) throws {
        guard frame.kind == .serverWelcome else { throw Failure(reason: "a \(frame.kind)") }
        clusterTime = try ServerWelcome(from: frame.body).clusterTime
    }

    deinit { _ = close(descriptor) }

    /// Sends bytes as they are.
    func send(_ bytes: [UInt8]) throws {
        let bytes = inner == nil ? bytes : TunnelRequest.frames(carrying: bytes)
        var sent = 0
        while sent < bytes.count {
            let count = unsafe bytes.withUnsafeBytes { raw in
                let rest = unsafe UnsafeRawBufferPointer(rebasing: raw[sent...])
                return unsafe Glibc.send(
                    descriptor, rest.baseAddress, rest.count, Int32(MSG_NOSIGNAL))
            }
            guard count > 0 else { throw Failure(reason: "cannot send: errno \(errno)") }
            sent += count
        }
    }

    /// Sends requests in one piece and reads nothing.
    func send(_ bodies: [RequestBody], tablet: TabletID) throws {
        var writer = ByteWriter()
        for body in bodies {
            lastRequest += 1
            let header = RequestHeader(
                epoch: .first, timeoutMilliseconds: UInt32(Self.patienceSeconds * 1_000),
                tablet: tablet, generation: .first)
            writer.frame(.request, id: RequestID(lastRequest)) {
                Request(header: header, body: body).encode(to: &$0)
            }
        }
        try send(writer.take())
    }

    /// The next answer.
    func nextAnswer() throws -> Answer { try Answer(from: try nextFrame().body) }

    /// Asks and waits.
    func ask(_ body: RequestBody, tablet: TabletID) throws -> Answer {
        try send([body], tablet: tablet)
        return try nextAnswer()
    }

    func nextFrame() throws -> Frame {
        var buffer = [UInt8](repeating: 0, count: 1 << 20)
        while true {
            if let frame = try inner?.next() { return frame }
            if let frame = try decoder.next() {
                guard frame.kind == .tunnelData else { return frame }
                inner?.append(frame.body.array)
                continue
            }
            let count = unsafe recv(descriptor, &buffer, buffer.count, 0)
            // The kernel does not repeat a call with a timeout after a signal.
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw Failure(reason: "nothing came: errno \(errno)") }
            decoder.append(Array(buffer[..<count]))
        }
    }
}
