import NIOCore
import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonAuthority
@testable import TenonSecurity

/// Both ends of a connection in memory.
@Suite struct TLSSessionTests {
    private let authority: TestAuthority

    init() throws { authority = try TestAuthority() }

    private func connect(_ client: Credentials, _ server: Credentials, clientTime: WallTime = .now)
        throws -> (client: TLSSession, server: TLSSession)
    {
        let ends = (
            try TLSSession(.client, client, at: clientTime),
            try TLSSession(.server, server, at: .now)
        )
        for (sender, receiver) in [ends, (ends.1, ends.0), ends, (ends.1, ends.0)] {
            var bytes = ByteBuffer()
            _ = try sender.continueHandshake()
            sender.takeOutput(into: &bytes)
            receiver.receive(bytes)
        }
        _ = try (ends.0.peer(), ends.1.peer())
        return ends
    }

    private func problem(_ client: Credentials, _ server: Credentials, clientTime: WallTime = .now)
        -> String
    {
        #expect(throws: SecurityError.self) { try connect(client, server, clientTime: clientTime) }?
            .description ?? ""
    }

    @Test(arguments: [1, 1_000, 100_000])
    func `data arrives in pieces of any size, also across changes of the key`(_ pieceBytes: Int)
        throws
    {
        let (client, server) = try connect(authority.client(), authority.node())
        #expect(try server.peer().credential.holder == .client("payments"))
        client.recordsPerKey = 2
        let sent = ByteBuffer(bytes: (0..<70_000).map { UInt8($0 % 251) })
        var (wire, received) = (ByteBuffer(), ByteBuffer())
        try client.encrypt(sent, into: &wire)
        while let piece = wire.readSlice(length: max(1, min(pieceBytes, wire.readableBytes))) {
            _ = try server.decrypt(piece, into: &received)
        }
        #expect(received == sent)
    }

    @Test func `a changed byte ends the connection`() throws {
        let (client, server) = try connect(authority.client(), authority.node())
        var (wire, received) = (ByteBuffer(), ByteBuffer())
        try client.encrypt(ByteBuffer(string: "a transfer"), into: &wire)
        wire.setInteger(~wire.readableBytesView[8], at: 8)
        #expect(throws: SecurityError.self) { try server.decrypt(wire, into: &received) }
    }

    @Test func `a client's certificate cannot serve`() throws {
        #expect(
            problem(try authority.client(), try authority.client("thief")).contains(
                "only a node may serve"))
    }

    @Test func `another cluster of the same PKI is refused`() throws {
        let (own, other) = (try authority.node(), try TestAuthority().node())
        let both = own.authorities + other.authorities
        let ends = try [own, other].map {
            try Credentials(chain: $0.chain, key: $0.key, authorities: both)
        }
        #expect(problem(ends[0], ends[1]).contains("belongs to another cluster"))
    }

    @Test func `a clock that is a year behind is named`() throws {
        let past = WallTime(milliseconds: WallTime.now.milliseconds - 365 * 86_400_000)
        #expect(
            problem(try authority.client(), try authority.node(), clientTime: past).contains(
                "clock says \(past.secondsText)"))
    }

    @Test func `a new CA needs the signature of a trusted CA`() throws {
        let (own, thief) = (try TestAuthority(), try TestAuthority())
        let (trusted, both) = (try own.folder.trusted(), try own.folder.prepareNext())
        let approved = both + (try own.folder.bridge())
        #expect(try approved.approvedRoots(by: trusted).map(\.bytes) == both.map(\.bytes))
        for list in [both, approved + (try thief.folder.trusted())] {
            #expect(throws: SecurityError.self) { try list.approvedRoots(by: trusted) }
        }
    }

    @Test func `an interrupted rotation keeps its CA, and old clients accept new nodes`() throws {
        let old = try authority.client()
        let next = try authority.folder.prepareNext()[0]
        #expect(try authority.node().certificate.issuer == old.certificate.issuer)
        for _ in 0..<2 {
            #expect(try authority.folder.prepareNext()[0].bytes == next.bytes)
            try authority.folder.promoteNext()
        }
        let node = try authority.node()
        #expect(node.certificate.issuer == next.subject)
        let peer = try connect(old, node).server.peer()
        try authority.folder.retireOld()
        #expect(try peer.problem(trusting: authority.folder.trusted(), []) != nil)
        #expect(problem(old, try authority.node()).contains("another authority"))
    }
}
