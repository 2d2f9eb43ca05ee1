import TenonCore
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonPeers

@Suite struct StreamFlowTests {
    private func decode(_ bytes: [UInt8]) -> FlowMessage? {
        var reader = ByteReader(bytes)
        guard case .flow(let message)? = try? NodeMessage(from: &reader) else { return nil }
        return message
    }

    private func pieces(of messages: [(UInt64, Bytes)], boot: UInt64 = 0) -> [MessagePiece] {
        var (backlog, pieces) = (LinkBacklog(firstNumber: boot), [MessagePiece]())
        for (tablet, bytes) in messages {
            backlog.append(bytes, plainBytes: 0, from: .tablet(TabletID(tablet)))
        }
        while let next = backlog.takePiece(of: 2) { pieces.append(next.piece) }
        return pieces
    }

    private func join(_ pieces: [MessagePiece]) throws -> [Bytes] {
        var joiner = PieceJoiner()
        return try pieces.compactMap { try joiner.add($0) }
    }

    @Test func `messages keep their bytes, and damaged ones trap nothing`() {
        let (time, zeros) = (Instant(nanoseconds: 2), [UInt8](repeating: 0, count: 7))
        let piece = MessagePiece(message: 1, totalBytes: 3, offset: 2, plainBytes: 9, bytes: [7])
        let golden: [(FlowMessage, [[UInt8]])] = [
            (.piece(piece), [[40, 1], zeros, [3, 0, 0, 0, 2, 0, 0, 0, 9, 0, 0, 0, 7]]),
            (.mark(position: 1, sentAt: time), [[41, 1], zeros, [2], zeros]),
            (.receipt(.bulk, position: 1, sentAt: time), [[42, 1], zeros, [2], zeros, [2]]),
        ]
        for (message, parts) in golden {
            let bytes = Array(parts.joined())
            var writer = ByteWriter()
            NodeMessage.flow(message).encode(to: &writer)
            #expect(writer.bytes == bytes && decode(bytes) == message)
            for end in bytes.indices { #expect(decode(Array(bytes[..<end])) == nil) }
            for bit in 0..<bytes.count * 8 {
                var flipped = bytes
                flipped[bit / 8] ^= 1 << (bit % 8)
                #expect(decode(flipped) != message)
            }
        }
    }

    @Test func `a removed source leaves nothing behind, also in the middle of a message`() throws {
        var backlog = LinkBacklog(firstNumber: 0)
        for (transfer, bytes) in [(1, "abcdefgh"), (1, "ijkl"), (2, "mnopqr")] as [(UInt64, Bytes)]
        {
            backlog.append(bytes, plainBytes: 0, from: .snapshot(transfer))
        }
        var sent = [backlog.takePiece(of: 2)].compactMap { $0?.piece }
        backlog.remove(.snapshot(1))
        #expect(backlog.bytes == 6 && backlog.weight == 6)
        while let next = backlog.takePiece(of: 2) { sent.append(next.piece) }
        #expect(try join(sent) == ["mnopqr"])
    }

    @Test func `short messages pass a long one, but not that of their own tablet`() throws {
        let sent = pieces(of: [(1, "abcdefgh"), (1, "i"), (2, "jklmno"), (3, "p")])
        #expect(try join(sent) == ["p", "abcdefgh", "i", "jklmno"])
    }

    @Test func `a message of a few pieces passes a begun one as a whole`() throws {
        var backlog = LinkBacklog(firstNumber: 0)
        backlog.append("abcdefgh", plainBytes: 0, from: .tablet(TabletID(1)))
        backlog.append("ijklmn", plainBytes: 0, from: .tablet(TabletID(2)))
        var sent: [MessagePiece] = []
        while let next = backlog.takePiece(of: 2, passingBytes: 6) { sent.append(next.piece) }
        #expect(try join(sent) == ["ijklmn", "abcdefgh"])
    }

    @Test func `lost, repeated and foreign pieces never make a wrong message`() throws {
        let (old, new) = (pieces(of: [(1, "abcdef")]), pieces(of: [(1, "uvwxyz")], boot: 77))
        #expect(try join(old.flatMap { [$0, $0] }) == ["abcdef"])
        #expect(try join([old[0], old[2]] + new) == ["uvwxyz"])
        #expect(try join([old[0], new[1], new[2]]).isEmpty)
    }

    @Test func `a message that its sender repeats waits only once`() {
        var backlog = LinkBacklog(firstNumber: 0)
        for bytes: Bytes in ["abc", "de", "abc"] {
            backlog.append(bytes, plainBytes: 0, from: .other)
        }
        #expect(backlog.bytes == 5)
    }

    @Test func `a window grows only by use, and forgets an unused size`() {
        var window = LinkWindow()
        for _ in 0..<5 {
            window.note(sent: window.freeBytes)
            _ = window.confirm(window.sent, after: .milliseconds(1))
        }
        #expect(window.freeBytes == LinkWindow.idleBytes << 5)
        #expect(window.confirm(.max, after: .zero) == 0)
        for beat in 1...15 {
            window.advance(
                now: Instant.zero + .milliseconds(200 * beat), wallTime: WallTime(milliseconds: 0))
        }
        #expect(window.freeBytes < LinkWindow.idleBytes + 1_000)
    }

    @Test(arguments: [false, true])
    func `a line with a queue is busy only if further data waits for it`(isDataWaiting: Bool) {
        let flow = StreamFlow(nonce: 0, compresses: false)
        flow.reset(isPaced: true)
        flow.note(roundTrip: .milliseconds(1))
        #expect(flow.admits(1_000, from: .other))
        if isDataWaiting { flow.enqueue("more", from: .other) }
        let now = Instant.zero + .milliseconds(100)
        flow.confirm(1_000, sentAt: .zero, now: now)
        flow.beat(now: now, wallTime: WallTime(milliseconds: 0))
        #expect(flow.isBusy == isDataWaiting)
    }
}
