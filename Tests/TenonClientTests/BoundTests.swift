import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// The largest things that the client library sends: nodes take each of them.
@Suite(.waits) struct ClientBoundTests {
    private static let session = Session(
        client: ClientID(high: .max, low: .max), sequence: SequenceNumber(.max),
        firstIssue: .newest, lowWaterMark: SequenceNumber(.max))
    private static let key = Bytes([UInt8](repeating: 0xFF, count: Limits.keyBytesMax))

    private func encodedBytes(_ operation: TenonCore.Operation) -> Int {
        Command(operation: operation, session: Self.session).encoded().count
    }

    @Test func `a put with the longest key, value and condition is within the bound`() {
        let value = Bytes([UInt8](repeating: 1, count: Limits.valueBytesMax))
        let put = TenonCore.Operation.put(key: Self.key, value: value, condition: .value(value))
        #expect(encodedBytes(put) <= Limits.commandBytesMax)
    }

    @Test(arguments: [2, 3, 100, 4_096])
    func `a transaction that the client lets pass is within the bound of nodes`(count: Int) {
        func transaction(_ valueBytes: Int) -> Transaction {
            let value = Bytes([UInt8](repeating: 1, count: valueBytes))
            let put = TenonCore.Operation.put(key: "", value: value, condition: .none)
            return Transaction(
                conditions: [], then: Array(repeating: put, count: count), else: [])
        }
        // The largest values with which the client lets it pass.
        let overhead = transaction(0).byteCount
        let largest = transaction((Limits.transactionBytesMax - overhead) / count)
        #expect(largest.byteCount <= Limits.transactionBytesMax)
        #expect(encodedBytes(.transaction(largest)) <= Limits.transactionBytesMax)
    }

    @Test func `a page token that no node has given is refused`() throws {
        var writer = ByteWriter()
        writer.uint8(1)
        writer.uint8(2)
        writer.identifier(TabletID(2))
        writer.raw([UInt8](repeating: 0, count: Limits.frameBytesMax))
        let bytes = Bytes(writer.take())
        #expect(throws: TenonError.self) { try ScanToken(bytes: bytes) }
    }

    @Test func `an order with a name over its bound is not sent`() async throws {
        let cluster = try await FakeCluster(nodes: 1)
        try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) { tenon in
            let name = String(repeating: "n", count: Limits.nameBytesMax + 1)
            await #expect {
                try await tenon.direct(.dropKeyspace(name: name))
            } throws: {
                let error = $0 as? TenonError
                return error?.kind == .invalid && error?.message.contains("129 B") == true
            }
            #expect(cluster.state.withLock { $0.requests } == 0)
        }
        try await cluster.stop()
    }

    @Test func `pauses and bounds of centuries do not overflow`() {
        let long = TimeSpan(nanoseconds: .max / 2)
        let policy = PausePolicy(shortest: long, longest: long)
        var random = SeededGenerator(seed: 1)
        #expect(policy.pause(after: 40, &random) <= long)
    }

    @Test func `only a lifetime from a millisecond to a hundred years is sent`() async throws {
        let cluster = try await FakeCluster(nodes: 1)
        try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) { tenon in
            let keys = tenon.keyspace("default")
            let longest = Duration.milliseconds(Limits.lifetimeMax.wholeMilliseconds)
            for lifetime in [.zero, .microseconds(999), longest + .milliseconds(1)] {
                let error = await #expect(throws: TenonError.self) {
                    try await keys.put("a", "1", expiresIn: lifetime)
                }
                #expect(error?.kind == .invalid)
            }
            #expect(cluster.state.withLock { $0.requests } == 0)
            for lifetime in [.milliseconds(1), longest] {
                try await keys.put("a", "1", expiresIn: lifetime)
            }
        }
        try await cluster.stop()
    }
}
