import NIOCore
import NIOPosix
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonServer

/// Both halves of a socket, on one thread and on two.
@Suite(.waits) struct SocketTests {
    /// Sends each frame back, pauses after a hello, and closes the socket at a goodbye.
    ///
    /// `@unchecked Sendable`: only the node's loop uses the variable.
    private final class Echo: SocketOwner, @unchecked Sendable {
        private(set) var events: [String] = []

        func handle(_ event: Socket.Event, of socket: Socket) {
            switch event {
            case .frame(let frame) where frame.kind == .goodbye: socket.close()
            case .frame(let frame):
                events.append("frame")
                if frame.kind == .clientHello { socket.pause(for: .milliseconds(50)) }
                var writer = ByteWriter()
                writer.frame(.answer, id: frame.id) { $0.raw(frame.body) }
                socket.send(writer.take())
            case .malformed:
                events.append("malformed")
                socket.close()
            case .closed: events.append("closed")
            default: break
            }
        }
    }

    /// Runs `body` with the port of an echo, and returns the events of the echo.
    private func withEcho(threads: Int, _ body: (Int) throws -> Void) async throws -> [String] {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let (sockets, echo) = (SocketLoops(threads: threads, beside: loop), Echo())
        let listener = try await ServerBootstrap(group: sockets.group)
            .childChannelInitializer {
                $0.pipeline.addHandler(
                    SocketHandler(.incoming, session: nil, owner: echo, on: sockets.loop(of: $0)))
            }
            .bind(host: "127.0.0.1", port: 0).get()
        try body(#require(listener.localAddress?.port))
        try await listener.close()
        return try await loop.submit { echo.events }.get()
    }

    @Test(arguments: [0, 2])
    func `frames of all sizes keep their order and their bytes`(threads: Int) async throws {
        var random = SeededGenerator(seed: 1)
        let bodies = (0..<200).map { number in
            let count = Int(random.below(2 << UInt64(number % 18)))
            return Bytes([UInt8](repeating: UInt8(number), count: count))
        }
        _ = try await withEcho(threads: threads) { port in
            let client = try LoopbackClient(port: port, preface: [Preface.client[0]]) { _ in }
            try client.send(Array(Preface.client.dropFirst()))
            for start in stride(from: 0, to: bodies.count, by: 10) {
                var writer = ByteWriter()
                for body in bodies[start..<start + 10] { writer.frame(.request) { $0.raw(body) } }
                try client.send(writer.take())
                for body in bodies[start..<start + 10] {
                    let isEqual = try client.nextFrame().body == body
                    #expect(isEqual)
                }
            }
        }
    }

    @Test(arguments: [0, 2])
    func `no frame arrives after a close, and earlier answers leave`(threads: Int) async throws {
        let events = try await withEcho(threads: threads) { port in
            let client = try LoopbackClient(port: port, preface: Preface.client) {
                for kind in [FrameKind.request, .goodbye, .request] { $0.frame(kind) { _ in } }
            }
            #expect(try client.nextFrame().kind == .answer)
            #expect(throws: LoopbackClient.Failure.self) { try client.nextFrame() }
        }
        #expect(events == ["frame", "closed"])
    }

    @Test(arguments: [0, 2])
    func `a paused socket writes, and reads again after the pause`(threads: Int) async throws {
        _ = try await withEcho(threads: threads) { port in
            let start = NIODeadline.now()
            let client = try LoopbackClient(port: port, preface: Preface.client) {
                $0.frame(.clientHello) { _ in }
            }
            #expect(try client.nextFrame().kind == .answer)
            var writer = ByteWriter()
            writer.frame(.request, id: RequestID(7)) { _ in }
            try client.send(writer.take())
            #expect(try client.nextFrame().id == RequestID(7))
            // A slow machine only lengthens this time.
            #expect(NIODeadline.now() >= start + .milliseconds(50))
        }
    }

    @Test(arguments: [0, 2])
    func `the first frame must be short`(threads: Int) async throws {
        let events = try await withEcho(threads: threads) { port in
            let client = try LoopbackClient(port: port, preface: Preface.client) {
                $0.frame(.clientHello) { $0.raw([UInt8](repeating: 0, count: 4_097)) }
            }
            #expect(throws: LoopbackClient.Failure.self) { try client.nextFrame() }
        }
        #expect(events == ["malformed", "closed"])
    }
}
