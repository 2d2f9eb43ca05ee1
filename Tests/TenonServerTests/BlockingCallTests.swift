import Foundation
import NIOCore
import NIOPosix
import TenonCore
import TenonSecurity
import TenonTestTraits
import TenonText
import Testing

@testable import TenonClient
@testable import TenonServer

/// Calls that can block run beside the event loops (Rule S9).
@Suite(.timeLimit(.minutes(10)), .waits) struct BlockingCallTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()

    @Test func `a disk that hangs blocks one reading of its space, and no caller`() async throws {
        let gate = DispatchSemaphore(value: 0)
        let machine = MachineFigures(dataDirectory: NSTemporaryDirectory()) {
            gate.wait(timeout: .now() + 60) == .success ? 7 : 0
        }
        for _ in 0..<2 {
            let free = loop.makePromise(of: UInt64.self)
            machine.read { free.succeed($0.diskFreeBytes) }
            machine.read { _ in Issue.record("two readings wait for the disk") }
            gate.signal()
            #expect(try await free.futureResult.get() == 7)
        }
    }

    @Test func `a client continues while its certificate files hang`() async throws {
        let root = try TestIssuer("root")
        let folder = CertificateFolder(NSTemporaryDirectory() + "tenon-certs-\(UUID())", of: .node)
        defer { try? FileManager.default.removeItem(atPath: folder.path) }
        try folder.save(root.node(trusting: [root]))
        let certificates = try ClientCertificates(in: folder)
        let renewed = try root.node(trusting: [root])
        try folder.save(renewed)
        // A read of a named pipe blocks until the test writes.
        let path = folder.path + "/ca.pem"
        try #require(unsafe unlink(path) == 0 && mkfifo(path, 0o600) == 0)
        let changed = loop.makePromise(of: Void.self)
        try await loop.flatSubmit { certificates.reload(on: loop) { changed.succeed() } }.get()
        let pipe = try #require(FileHandle(forWritingAtPath: path))
        try pipe.write(contentsOf: renewed.authorities.pem().array)
        try pipe.close()
        #expect(
            try await changed.futureResult.map { certificates.credentials.equals(renewed) }.get())
    }

    @Test func `the worker computes a handshake, and reports a failure after the close`()
        async throws
    {
        let root = try TestIssuer("root")
        let session = try TLSSession(.client, root.node(trusting: [root]), at: .now)
        session.receive(ByteBuffer(string: "this answer is no TLS"))
        let (worker, gate) = (
            MultiThreadedEventLoopGroup(numberOfThreads: 1), DispatchSemaphore(value: 0)
        )
        worker.next().execute { gate.wait() }
        let listener = try await ServerBootstrap(group: loop).bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let failure = loop.makePromise(of: String.self)
        let channel = try await ClientBootstrap(group: loop).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let worker = TLSHandler.Worker(worker.next()) { failure.succeed("\($0)") }
                try channel.pipeline.syncOperations.addHandler(
                    TLSHandler(connecting: session, worker: worker) { _ in })
            }
        }.connect(to: #require(listener.localAddress)).get()
        // If the event loop had computed the step, the failure would have closed the channel.
        try await channel.close()
        gate.signal()
        #expect(try await failure.futureResult.get().contains("the other end has no TLS"))
        try await worker.shutdownGracefully()
    }
}
