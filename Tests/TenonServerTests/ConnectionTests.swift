import Foundation
import Logging
import NIOCore
import TenonCore
import TenonDirectory
import TenonLocalCluster
import TenonNode
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonServer

/// Connections of clients and peers to a whole node, over real sockets.
@Suite(.waits) struct ConnectionTests {
    private let data = FileManager.default.temporaryDirectory.path + "/tenon-\(UUID())"

    /// Runs `body` beside a cluster of one node, which listens on the given port.
    private func withNode(
        ioThreads: Int, clientsMax: Int = 10_000, _ body: (Int) throws -> Void
    ) async throws {
        let port = try LoopbackPorts.free(1)[0]
        let settings = try ServeSettings.load(
            flags: [
                "name": "n1", "data": data, "listen": "127.0.0.1:\(port)",
                "cluster": "n1=127.0.0.1:\(port)", "allow-volatile": "true", "insecure": "true",
                "io-threads": "\(ioThreads)", "founding-wait": "0s",
            ], file: nil)
        let server = TenonServer(settings: settings, logger: Logger(label: "test"))
        let (driver, listener) = try await server.begin()
        try await driver.loop.submit { driver.inbound.clientsMax = clientsMax }.get()
        let result = Result { try body(port) }
        try await server.end(driver, listener)
        try FileManager.default.removeItem(atPath: data)
        try result.get()
    }

    /// Writes a value, as soon as the cluster has formed.
    private func put(_ key: Bytes, _ value: Bytes, _ client: LoopbackClient) throws {
        let session = Session(
            client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1),
            firstIssue: client.clusterTime, lowWaterMark: SequenceNumber(1))
        let command = Command(
            operation: .put(key: key, value: value, condition: .none), session: session)
        let deadline = ContinuousClock.now + .seconds(LoopbackClient.patienceSeconds)
        while ContinuousClock.now < deadline {
            let answer = try client.ask(
                .write(command: Bytes(command.encoded())), tablet: InitialDirectory.firstTablet)
            if case .outcome(.written, _) = answer { return }
        }
        Issue.record("the node took no write")
    }

    private func answerBytes(_ client: LoopbackClient) throws -> Int {
        guard case .status(let status) = try client.ask(.status, tablet: .directory) else {
            return 0
        }
        return Int(status.counters.answerBytes)
    }

    @Test(arguments: [0, 2])
    func `a client of another cluster gets the words by which its watches end`(ioThreads: Int)
        async throws
    {
        try await withNode(ioThreads: ioThreads) { port in
            try put("formed", "1", LoopbackClient(port: port))
            let hello = ClientHello(cluster: ClusterID(high: 6, low: 6), epoch: .first)
            let client = try LoopbackClient(port: port, preface: Preface.client) {
                $0.frame(.clientHello) { hello.encode(to: &$0) }
            }
            let goodbye = try Goodbye(from: client.nextFrame().body)
            #expect(goodbye.reason.contains("not \(hello.cluster)"))
        }
    }

    @Test(arguments: [0, 2])
    func `a tunnel leads only to a member, and counts as two clients`(ioThreads: Int) async throws {
        try await withNode(ioThreads: ioThreads, clientsMax: 4) { port in
            let first = try LoopbackClient(port: port)
            let opening = TunnelRequest(to: NodeID(2)).opening()
            let refused = try LoopbackClient(port: port, preface: opening) { _ in }
            #expect(try Goodbye(from: refused.nextFrame().body).reason.contains("no member"))
            let tunnelled = try LoopbackClient(port: port, tunnelTo: NodeID(1))
            try put("big", Bytes([UInt8](repeating: 7, count: 1 << 20)), tunnelled)
            #expect(throws: LoopbackClient.Failure.self) { try LoopbackClient(port: port) }
            for client in [first, tunnelled] { _ = try client.ask(.status, tablet: .directory) }
        }
    }

    @Test func `the unanswered tunnels of one client are bounded, and keep no other client out`() {
        var bounds = InboundBounds(descriptors: 1_024)
        let ends = ["a", "b"].map {
            InboundBounds.TunnelEnds(holder: .client($0), target: NodeID(1))
        }
        func admitted() -> [Int] {
            ends.map { end in (0..<99).count { _ in bounds.tunnelWaitBegan(end) } }
        }
        #expect(admitted() == [32, 32])
        bounds.tunnelWaitEnded(ends[0])
        #expect(admitted() == [1, 0])
    }

    @Test func `only a request that arrives slowly gets receipts`() {
        var receipts = UploadReceipts()
        let reads = [
            (0, false), (60, false), (120, false), (180, false), (240, true), (360, false),
        ]
        let due = reads.filter { time, hadFrames in
            receipts.noteRead(
                hadFrames: hadFrames, incompleteBytes: 9, at: .zero + .milliseconds(time))
        }
        #expect(due.map(\.0) == [120, 360])
    }

    @Test(arguments: [0, 2])
    func `a peer is let in when there is no place for another client`(ioThreads: Int) async throws {
        try await withNode(ioThreads: ioThreads, clientsMax: 1) { port in
            let first = try LoopbackClient(port: port)
            #expect(throws: LoopbackClient.Failure.self) { try LoopbackClient(port: port) }
            let identity = PeerIdentity(
                cluster: .none, node: NodeID(2), folder: FolderID(high: 1, low: 1),
                boot: BootNumber(1), nonce: 1, epoch: .first, hasEntries: false, logPosition: 0,
                memberListDigest: 0)
            let hello = PeerHello(stream: .consensus, receiver: NodeID(1), identity: identity)
            let peer = try LoopbackClient(port: port, preface: Preface.peer) {
                $0.frame(.peerHello) { hello.encode(to: &$0) }
            }
            // The node sends its identity, and then refuses the peer, which is not a member.
            #expect(try peer.nextFrame().kind == .peerWelcome)
            #expect(try peer.nextFrame().kind == .goodbye)
            _ = try first.ask(.status, tablet: .directory)
        }
    }

    @Test(arguments: [(0, nil), (2, nil), (2, NodeID(1))])
    func `a client that reads nothing fills no memory, and gets every answer in the end`(
        ioThreads: Int, tunnelTo target: NodeID?
    )
        async throws
    {
        let value = Bytes([UInt8](repeating: 7, count: 1 << 20))
        let readCount = 200
        try await withNode(ioThreads: ioThreads) { port in
            let writer = try LoopbackClient(port: port)
            try put("big", value, writer)
            let reader = try LoopbackClient(port: port, tunnelTo: target)
            try reader.send(
                Array(repeating: .get(key: "big", at: nil), count: readCount),
                tablet: InitialDirectory.firstTablet)
            var most = 0
            let deadline = ContinuousClock.now + .seconds(LoopbackClient.patienceSeconds)
            while most < 16 << 20, ContinuousClock.now < deadline {
                most = max(most, try answerBytes(writer))
            }
            // The node goes on to serve this client, and nothing to the other one.
            for _ in 0..<200 { most = max(most, try answerBytes(writer)) }
            #expect(most >= 16 << 20)
            #expect(most <= 18 << 20)

            for _ in 0..<readCount {
                guard case .value(let found, _) = try reader.nextAnswer() else {
                    Issue.record("no value")
                    return
                }
                #expect(found?.bytes == value)
            }
            // An I/O thread reports its progress only after the bytes have left.
            var left = try answerBytes(writer)
            let end = ContinuousClock.now + .seconds(LoopbackClient.patienceSeconds)
            while left >= 1 << 20, ContinuousClock.now < end { left = try answerBytes(writer) }
            #expect(left < 1 << 20)
        }
    }
}
