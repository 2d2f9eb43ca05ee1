import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import Testing

@testable import TenonEtcd

@Suite("The costs of the gateway follow its live keys", .timeLimit(.minutes(30)))
struct CostTests {
    @Test(arguments: [1_500, 6_000, 1 << 20])
    func `the index agrees with the keys, however little memory it has`(bytesMax: Int) {
        var random = SeededGenerator(seed: UInt64(bytesMax))
        var (index, live) = (KeyIndex(bytesMax: bytesMax, blockKeysMax: 8), Set<Bytes>())
        var answered = 0
        for _ in 0..<1_500 {
            let names = (0..<3).map { _ in "\(random.below(150))" }
            let (key, span) = (Bytes(names[0]), KeySpan(names[1].data, names[2].data))
            live.formSymmetricDifference([key])
            index.note(key, isLive: live.contains(key))
            if let (from, to) = index.use(span, from: Bytes()) {
                let keys = live.filter { $0 >= from && $0 < to ?? "z" }.sorted()
                index.learn(
                    Array(keys.prefix(11)), from: from, to: keys.dropFirst(11).first ?? to,
                    for: span)
            }
            let (wanted, start) = (live.filter(span.contains), index.start(of: span, limit: 9))
            if let keys = start.keys {
                #expect(keys == wanted.filter { $0 < start.next ?? "z" }.sorted())
            }
            #expect(index.bytes <= bytesMax)
            guard let count = index.count(in: span) else { continue }
            #expect(count == wanted.count)
            if count > 0 { answered += 1 }
        }
        #expect(answered > 10)
    }

    @Test func `a lock reads none of its past holders, also after a failover`() async throws {
        let old = try await MemoryGateway()
        try await old.fill("lock/", count: 200)
        try await old.call(.remove("lock/", to: "lock0"))
        let gateway = try await MemoryGateway(old.rows)
        let lock = EtcdTxnRequest.with {
            $0.success = [
                .with { $0.requestPut.key = "lock/me".data },
                .with {
                    ($0.requestRange.key, $0.requestRange.rangeEnd) = ("lock/".data, "lock0".data)
                },
            ]
        }
        let first = try gateway.submit(.transaction(lock))
        #expect(try await gateway.rowsRead(by: .set("other")) < 20)
        try await gateway.run { first.count > 0 }
        #expect(try first.answer(EtcdTxnResponse.self).responses[1].responseRange.count == 1)
        #expect(try await gateway.rowsRead(by: .transaction(lock)) < 5)
    }

    @Test func `pages beside writes are right and cheap, also beyond the index's memory`()
        async throws
    {
        let gateway = try await MemoryGateway()
        try await gateway.fill("k", count: 1_000)
        gateway.rows.state.withLock { $0.pageRowsMax = 100 }
        let before = try await gateway.contents()
        for page in 0..<10 {
            try await gateway.call(.remove("k\(10_999 - 50 * page)"))
            let request = EtcdRequest.get("k\(10_000 + 50 * page)", to: "l", limit: 5)
            #expect(try await gateway.rowsRead(by: request) < 450)
            let found: EtcdRangeResponse = try await gateway.call(request).answer()
            #expect(found.count == 999 - 51 * Int64(page))
        }
        try await gateway.call(.remove("k100", to: "k107"))
        #expect(try await gateway.contents(at: 1_001) == before)
        let old: EtcdRangeResponse = try await gateway.call(
            .get("k", to: "l", at: 1_001, limit: 20)
        ).answer()
        #expect(old.kvs.map(\.key.text) == Array(before.keys.sorted().prefix(20)))
    }

    @Test(arguments: [false, true])
    func `other calls pass a large deletion, and lose nothing to it`(failsOver: Bool) async throws {
        var gateway = try await MemoryGateway()
        gateway.rows.state.withLock { $0.pageRowsMax = 2_000 }
        try await gateway.call(.lease(1, seconds: 60))
        try await gateway.fill("k", count: 4_100, lease: 1)
        try await gateway.call(.revoke(.with { $0.id = 1 }))
        let again = try gateway.submit(.set("k10000", "again"))
        let list = try gateway.submit(.get("k10001", to: "k10009", at: 4_101))
        try await gateway.call(.set("other", "passes"))
        #expect(gateway.rows.count(of: .journal) == 2 && again.count == 0)
        if failsOver {
            gateway = try await MemoryGateway(gateway.rows)
            try gateway.submit(.set("k10000", "again"), from: again)
            try gateway.submit(.get("k10001", to: "k10009", at: 4_101), from: list)
        }
        // The journal still has to delete the row of this lease.
        try await gateway.call(.lease(1, seconds: 60))
        try await gateway.run { again.count > 0 && list.count > 0 }
        #expect(try list.answer(EtcdRangeResponse.self).kvs.count == 8)
        #expect(try await gateway.contents() == ["k10000": "again", "other": "passes"])
        #expect([.journal, .attachment, .lease].map(gateway.rows.count) == [0, 0, 1])
    }

    @Test func `a renewal needs no turn of the executor, but the tenure`() async throws {
        let gateway = try await MemoryGateway()
        try await gateway.call(.lease(1, seconds: 5))
        let stream = try gateway.submit(.renew(.with { $0.id = 1 }))
        await gateway.executor.renewals.answerWaiting()
        #expect(try stream.answer(EtcdLeaseKeepAliveResponse.self).ttl == 5)
        _ = try await MemoryGateway(gateway.rows)
        await #expect(throws: EtcdError.timedOut) {
            try await gateway.call(.renew(.with { $0.id = 1 }))
        }
    }
}
