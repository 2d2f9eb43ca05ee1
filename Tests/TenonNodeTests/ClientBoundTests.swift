import TenonCore
import TenonDirectory
import TenonLog
import TenonNode
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

/// Clients that go to the bounds of the protocol, or beyond them.
@Suite(.needs(.optimisedEngine)) struct ClientBoundTests {
    @Test func `keys of the greatest length are scanned page by page`() throws {
        var options = ClusterOptions(seed: 1)
        options.log.segmentBytes = 1 << 20
        options.log.batchBytesMax = 256 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let prefix = [UInt8](repeating: 0xFF, count: Limits.keyBytesMax - 1)
        let keys = (0..<3).map { Bytes(prefix + [UInt8(0xFD + $0)]) }
        for key in keys { #expect(cluster.put(key, "x") != nil) }
        for isReversed in [false, true] {
            var found: [Bytes] = []
            var page: Bytes?
            repeat {
                var scan = ScanRequest(from: keys[0], to: nil, limit: 1, isReversed: isReversed)
                scan.page = page
                guard case .answer(.page(let items, let next, _)) = cluster.call(.scan(scan)) else {
                    Issue.record("no page")
                    return
                }
                found += items.map(\.key)
                page = next
            } while page != nil && found.count < 4
            #expect(found == (isReversed ? keys.reversed() : keys))
        }
    }

    @Test func `a transaction that reads more than a node keeps in memory for it is refused`()
        throws
    {
        var options = ClusterOptions(seed: 3)
        options.nodeCount = 1
        options.log = LogConfiguration()
        options.store.memtableBytesMax = 8 << 20
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let value = Bytes([UInt8](repeating: 7, count: Limits.valueBytesMax))
        let keys = (0..<42).map { Bytes("\(10 + $0)") }
        for key in keys { #expect(cluster.put(key, value) != nil) }
        cluster.run(for: .seconds(5))
        func compare(_ keys: some Sequence<Bytes>) -> CallResult {
            let conditions = keys.map { KeyCondition(key: $0, condition: .value("other")) }
            let transaction = Transaction(conditions: conditions, then: [])
            return cluster.write(.transaction(transaction), tablet: InitialDirectory.firstTablet)
        }
        guard
            case .answer(.outcome(.transaction(_, succeeded: false, _), _)) = compare(
                keys.prefix(8))
        else {
            Issue.record("eight values are not compared")
            return
        }
        guard case .notApplied(let refusal?) = compare(keys) else {
            Issue.record("all values are compared")
            return
        }
        #expect(refusal.reason == .tooLarge)
    }

    @Test(arguments: [false, true])
    func `what a client sends behind a refused hello is not carried out`(isTooOld: Bool) throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 2))
        #expect(cluster.form())
        let leader = try #require(cluster.leader())
        let node = try #require(cluster.host(leader).node)
        // Both arrive in one turn, before the connection is closed.
        let connection = ConnectionID(1_000_000)
        var hello = ClientHello(
            cluster: isTooOld ? .none : ClusterID(high: 6, low: 6), epoch: .first)
        hello.followsMerges = !isTooOld
        node.clientOpened(connection, hello: hello, as: .insecure, now: cluster.now)
        let header = RequestHeader(
            epoch: .first, timeoutMilliseconds: 1_000, tablet: InitialDirectory.firstTablet,
            generation: .first)
        let put = cluster.client.write(.put(key: "a", value: "1", condition: .none))
        var writer = ByteWriter()
        Request(header: header, body: put).encode(to: &writer)
        let frame = Frame(kind: .request, id: RequestID(1), body: Bytes(writer.take()))
        node.received(frame, from: connection, now: cluster.now)
        #expect(cluster.text(of: "a") == nil)
    }
}
