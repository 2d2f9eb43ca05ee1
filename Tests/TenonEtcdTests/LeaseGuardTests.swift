import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import TenonWire
import Testing

@testable import TenonEtcd

@Suite("The rights to a lease", .timeLimit(.minutes(30)))
struct LeaseGuardTests {
    private static func permit(_ prefixes: Bytes...) -> Permit {
        let rules = prefixes.map {
            AccessRule(keyspaceName: "*", prefix: $0, verbs: [.read, .write])
        }
        return Permit(Clearance(rules: rules))
    }

    private let owner = permit("a/")
    private let other = permit("b/")
    private let renewal = EtcdRequest.renew(.with { $0.id = 1 })

    @Test(arguments: [false, true])
    func `only a client that may write the keys of a lease can use it`(failsOver: Bool)
        async throws
    {
        var gateway = try await MemoryGateway()
        try await gateway.call(.lease(1, seconds: 9), owner)
        try await gateway.call(.set("a/lock", lease: 1), owner)
        if failsOver { gateway = try await MemoryGateway(gateway.rows) }
        let put = EtcdRequestOp.with { ($0.requestPut.key, $0.requestPut.lease) = ("b/".data, 1) }
        let nested = EtcdTxnRequest.with { $0.failure = [.with { $0.requestTxn.success = [put] }] }
        try await gateway.pass(seconds: 4)
        for request in [renewal, .set("b/key", lease: 1), .transaction(nested), .leases, renewal] {
            await #expect(throws: EtcdError.denied) { try await gateway.call(request, other) }
        }
        let left: EtcdLeaseTimeToLiveResponse = try await gateway.call(
            .timeToLive(.with { $0.id = 1 })
        ).answer()
        #expect(left.ttl == 5)
        let renewed: EtcdLeaseKeepAliveResponse = try await gateway.call(renewal, owner).answer()
        #expect(renewed.ttl == 9)
        try await gateway.call(.leases, owner)
        try await gateway.call(.revoke(.with { $0.id = 1 }), owner)
        #expect(try await gateway.contents().isEmpty)
    }

    @Test func `a key that has left a lease guards it no longer`() async throws {
        let gateway = try await MemoryGateway()
        try await gateway.call(.lease(1, seconds: 9))
        try await gateway.call(.set("a/key", lease: 1), owner)
        try await gateway.call(.set("a/key"), owner)
        try await gateway.call(.set("b/key", lease: 1), other)
        try await gateway.pass(seconds: 6)
        try await gateway.call(renewal, other)
        try await gateway.pass(seconds: 6)
        #expect(try await gateway.contents().keys.sorted() == ["a/key", "b/key"])
    }

    @Test func `the owner of a lease with many keys waits for no scan`() async throws {
        let (old, both) = (try await MemoryGateway(), Self.permit("a/", "b/"))
        try await old.call(.lease(1, seconds: 9))
        for prefix in ["a/", "b/"] { try await old.fill(prefix, count: 30, lease: 1) }
        let gateway = try await MemoryGateway(old.rows)
        try await gateway.call(renewal, both)
        try await gateway.pass(seconds: 3)
        gateway.rows.state.withLock { $0.rowsRead = 0 }
        try await gateway.call(.set("a/new", lease: 1), both)
        #expect(gateway.rows.state.withLock { $0.rowsRead } < 10)
        let caller = try gateway.submit(renewal, both)
        await gateway.executor.renewals.answerWaiting()
        #expect(caller.count == 1)
    }

    @Test(arguments: [0, 1 << 20])
    func `a cover proves no right that a key contradicts`(bytesMax: Int) async throws {
        let covers = LeaseCovers(bytesMax: bytesMax)
        #expect(!covers.proves(owner, mayWrite: 1))
        try await covers.learn(from: RowView(MemoryRows(), at: Timestamp(0)), until: .now)
        var generator = SeededGenerator(seed: 1)
        for id in Int64(1)...200 {
            let keys = (0...id % 12).map { _ in
                Bytes("\(generator.next() % 8 == 0 ? "b" : "a")/\(generator.next() % 100)")
            }
            for key in keys { covers.add(key, to: id) }
            let isOwn = keys.allSatisfy { owner.allows(.write, key: $0) }
            #expect(covers.proves(owner, mayWrite: id) == (isOwn && bytesMax > 0), "\(keys)")
        }
    }
}
