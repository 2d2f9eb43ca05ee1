import Glibc
import NIOCore
import NIOPosix
import TenonTestTraits
import Testing

@testable import TenonServer

/// Writes to one end of a pair of sockets, within a single task of the event loop.
@Suite(.waits) struct SocketOutputTests {
    /// Counts the writes that pass through the channel.
    private final class Counter: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer
        var writes = 0

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            writes += 1
            context.write(data, promise: promise)
        }
    }

    private final class Line {
        let counter = Counter()
        let outlet: ChannelHandlerContext
        let far: Int32
        var errors: [Int32] = []
        lazy var output = SocketOutput(to: outlet) { [weak self] in
            self?.errors.append($0.errnoCode)
        }

        init(_ channel: any Channel, far: Int32) throws {
            let last = Counter()
            try channel.pipeline.syncOperations.addHandlers(counter, last)
            outlet = try channel.pipeline.syncOperations.context(handler: last)
            self.far = far
        }

        func write(_ bytes: [UInt8]) { output.write(ByteBuffer(bytes: bytes)) }
    }

    private static func receive(_ count: Int, from descriptor: Int32) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let received = unsafe recv(descriptor, &bytes, count, Int32(MSG_WAITALL))
        return Array(bytes.prefix(max(0, received)))
    }

    /// Runs `body` on the loop, and then returns the next `count` bytes at the far end.
    private func received(_ count: Int, after body: @escaping @Sendable (Line) -> Void) async throws
        -> [UInt8]
    {
        var pair: [Int32] = [0, 0]
        let result = unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair)
        try #require(result == 0)
        let far = pair[1]
        defer { close(far) }
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .withConnectedSocket(pair[0]).get()
        try await channel.eventLoop.submit { body(try Line(channel, far: far)) }.get()
        return Self.receive(count, from: far)
    }

    @Test func `only the first write to a free socket passes through the channel`() async throws {
        let bytes = try await received(4) { line in
            for byte: UInt8 in 7...9 { line.write([byte]) }
            line.write([UInt8(line.counter.writes)])
        }
        #expect(bytes == [7, 8, 9, 1])
    }

    @Test func `a write does not overtake queued bytes when the socket has space again`()
        async throws
    {
        let large = (0..<251).map { UInt8($0) }
        let stream = (0..<12).reduce(large) { bytes, _ in bytes + bytes }
        let early = 100_000
        let bytes = try await received(stream.count + 1 - early) { line in
            line.write([255])
            line.write(stream)
            _ = Self.receive(1 + early, from: line.far)
            line.write([254])
        }
        let isEqual = bytes == Array(stream[early...]) + [254]
        #expect(isEqual)
    }

    @Test func `a failed write reports its cause, and closes the channel`() async throws {
        let errors = MultiThreadedEventLoopGroup.singleton.any().makePromise(of: [Int32].self)
        let bytes = try await received(2) { line in
            line.write([1])
            shutdown(line.far, Int32(SHUT_RD))
            line.write([2])
            errors.succeed(line.outlet.channel.isActive ? [] : line.errors)
        }
        #expect(bytes == [1])
        #expect(try await errors.futureResult.get() == [EPIPE])
    }
}
