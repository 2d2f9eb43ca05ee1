import Testing

@testable import TenonServer

@Suite struct HandshakeGateTests {
    @Test func `members come first, and all other addresses take turns`() {
        var gate = HandshakeGate(connectionsMax: 10)
        gate.members = ["member"]
        for (connection, source) in ["flood", "flood", "flood", "client", "member", "gone"]
            .enumerated()
        {
            _ = gate.opened(connection, from: source)
            gate.received(on: connection, from: source)
        }
        gate.closed(5, from: "gone")
        let order = (0..<6).map { _ in gate.takeNext() }
        #expect(order == [4, 0, 3, 1, 2, nil])
    }

    @Test func `one connection too many closes the oldest of the largest source`() {
        var gate = HandshakeGate(connectionsMax: 3)
        let closed = ["client", "flood", "flood", "other"].enumerated().map {
            gate.opened($0, from: $1)
        }
        #expect(closed == [nil, nil, nil, 1])
        #expect(!gate.hasWork)
    }
}
