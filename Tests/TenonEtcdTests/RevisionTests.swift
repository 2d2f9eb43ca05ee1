import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import TenonWire
import Testing

@testable import TenonEtcd

@Suite("Revisions of the gateway", .timeLimit(.minutes(30)))
struct RevisionTests {
    /// Runs random batches, and returns the contents at each revision from 0 on.
    private func write(_ gateway: MemoryGateway, seed: UInt64) async throws -> [[String: String]] {
        var random = SeededGenerator(seed: seed)
        var states: [[String: String]] = [[:], [:]]
        for step in 0..<200 {
            let (key, end) = ("k\(random.below(12))", "k\(random.below(12))")
            var (state, request) = (states[states.count - 1], EtcdRequest.remove(key, to: end))
            if random.below(6) == 0 {
                state = state.filter { $0.key < key || $0.key >= end }
            } else {
                let value = "\(step)" + String(repeating: "v", count: 378 + Int(random.below(8)))
                (state[key], request) = (value, .set(key, value))
            }
            if state != states.last { states.append(state) }
            try gateway.submit(request)
            if random.below(20) == 0 || step == 199 { try await gateway.call(.status) }
        }
        return states
    }

    @Test(arguments: [1, 2] as [UInt64])
    func `each revision stays readable until its compaction`(seed: UInt64) async throws {
        let gateway = try await MemoryGateway()
        let states = try await write(gateway, seed: seed)
        try await gateway.call(.compact(.with { $0.revision = 100 }))
        try await gateway.pass(seconds: 2)
        for revision in 100..<states.count {
            #expect(try await gateway.contents(at: Int64(revision)) == states[revision])
        }
        await #expect(throws: EtcdError.compacted) { try await gateway.contents(at: 99) }
        await #expect(throws: EtcdError.future) { try await gateway.contents(at: 999) }
    }

    @Test func `large batches do not outrun the compaction`() async throws {
        let gateway = try await MemoryGateway()
        gateway.rows.state.withLock { $0.pageRowsMax = 1 }
        let puts = EtcdTxnRequest.with { request in
            request.success = (0..<128).map { key in
                .with {
                    ($0.requestPut.key, $0.requestPut.value) = ("\(key)".data, Data(count: 300))
                }
            }
        }
        var logRows: [Int] = []
        for revision: Int64 in 2...13 {
            try gateway.submit(.compact(.with { $0.revision = revision - 1 }))
            try await gateway.call(.transaction(puts))
            logRows.append(gateway.rows.count(of: .log))
        }
        #expect(logRows[11] <= logRows[4] + 2)
    }

    @Test func `live, lagging and late watches get the same events`() async throws {
        let gateway = try await MemoryGateway()
        let (live, slow) = (
            try await gateway.call(.watchAll()), try await gateway.call(.watchAll())
        )
        slow.lags.withLock { $0 = true }
        let states = try await write(gateway, seed: 3)
        let events = try await gateway.events(of: live)
        var state: [String: String] = [:]
        for event in events {
            #expect(state[event.kv.key.text] == (event.hasPrevKv ? event.prevKv.value.text : nil))
            state[event.kv.key.text] = event.type == .put ? event.kv.value.text : nil
        }
        #expect(state == states.last)
        #expect(slow.count == 1)
        slow.lags.withLock { $0 = false }
        #expect(try await gateway.events(of: slow) == events)

        let next = try await MemoryGateway(gateway.rows)
        let late = try await next.events(of: next.submit(.watchAll(from: 130)))
        #expect(late == events.filter { $0.kv.modRevision >= 130 })
    }

    @Test func `old history leaves no rows`() async throws {
        let gateway = try await MemoryGateway(history: .seconds(10))
        _ = try await write(gateway, seed: 4)
        try await gateway.call(.remove("k", to: "l"))
        try await gateway.call(.set("a", "1"))
        try await gateway.pass(seconds: 9)
        #expect(gateway.service.figures.compacted == 0)
        try await gateway.pass(seconds: 4)
        #expect([.record, .log, .value].map(gateway.rows.count) == [1, 1, 0])
        #expect(gateway.service.figures.liveBytes == 2)
    }

    @Test func `the past of a hot key costs few rows`() async throws {
        let gateway = try await MemoryGateway()
        for revision in 2...1_000 { try gateway.submit(.set("a", "\(revision)")) }
        try await gateway.call(.status)
        gateway.rows.state.withLock { $0.rowsRead = 0 }
        #expect(try await gateway.contents(at: 3) == ["a": "3"])
        #expect(gateway.rows.state.withLock { $0.rowsRead } < 20)
    }

    @Test func `only the first page of a list counts the whole range`() async throws {
        let gateway = try await MemoryGateway()
        for key in 100..<200 { try gateway.submit(.set("\(key)")) }
        try await gateway.call(.get("1", to: "2", limit: 5))
        try await gateway.call(.remove("150"))
        gateway.rows.state.withLock { $0.rowsRead = 0 }
        let page = try await gateway.call(.get("104\0", to: "2", at: 101, limit: 5))
        #expect(try page.answer(EtcdRangeResponse.self).count == 95)
        #expect(gateway.rows.state.withLock { $0.rowsRead } < 20)
    }

    @Test func `a counted range needs no scan at other revisions`() async throws {
        let gateway = try await MemoryGateway()
        for key in 100..<200 { try gateway.submit(.set("a\(key)")) }
        try await gateway.call(.get("a", to: "b", limit: 5))
        let changes: [EtcdRequest] = [
            .set("b"), .set("a199"), .remove("a15", to: "a16"), .set("a150"),
        ]
        for request in changes { try await gateway.call(request) }
        for (revision, count): (Int64, Int64) in [(104, 90), (0, 91), (103, 100), (51, 50)] {
            gateway.rows.state.withLock { $0.rowsRead = 0 }
            let page = try await gateway.call(.get("a", to: "b", at: revision, limit: 5))
            #expect(try page.answer(EtcdRangeResponse.self).count == count)
            #expect(gateway.rows.state.withLock { $0.rowsRead } < 20)
        }
    }

    @Test func `no count rests on forgotten changes`() {
        let (counts, span) = (RangeCounts(after: 0, shiftBytesMax: 1_000), KeySpan.all())
        for revision: Int64 in 1...40 {
            var record = KeyRecord()
            (record.modified, record.version) = (revision, 1)
            counts.note(
                ["a", "b"].map { KeyChange(key: Bytes($0 + "\(revision)"), record: record) })
            #expect(counts.shifts(in: span, after: revision - 1, upTo: revision)?.growth == 2)
            for past in 0..<revision {
                let found = counts.shifts(in: span, after: past, upTo: revision)?.growth
                #expect(found == nil || found == 2 * (revision - past))
            }
        }
        #expect(counts.shifts(in: span, after: 1, upTo: 40) == nil)
    }

    @Test func `new keys need no read, and the filter hides no stored key`() async throws {
        let old = try await MemoryGateway()
        for key in 0..<40 { try await old.call(.set("k\(key)")) }
        let gateway = try await MemoryGateway(old.rows)
        var count = 40
        // The filter first knows a part of the keys, then all, and at last it is crowded.
        for added in [0, 30, 600, 0] {
            try await gateway.pass(seconds: 1)
            gateway.rows.state.withLock { $0.rowsRead = 0 }
            for key in count..<count + added { try gateway.submit(.set("k\(key)")) }
            try await gateway.call(.status)
            if added == 30 { #expect(gateway.rows.state.withLock { $0.rowsRead } < 15) }
            count += added
            let gets = try (0..<count).map { try gateway.submit(.get("k\($0)")) }
            try await gateway.call(.status)
            #expect(try gets.allSatisfy { try $0.answer(EtcdRangeResponse.self).count == 1 })
        }
    }

    @Test func `a lease ends with its keys, but not through an outage or a failover`() async throws
    {
        let first = try await MemoryGateway()
        try await first.call(.lease(-1, seconds: 3))
        for key in ["a", "b", "c"] { try await first.call(.set(key, lease: -1)) }
        try await first.call(.set("c"))
        try await first.executor.turn(after: .seconds(60))
        try await first.pass(seconds: 2)
        let next = try await MemoryGateway(first.rows)
        try await next.pass(seconds: 2)
        try await next.call(.renew(.with { $0.id = -1 }))
        try await next.pass(seconds: 2)
        #expect(try await next.contents().count == 3)
        try await next.pass(seconds: 2)
        #expect(try await next.contents() == ["c": ""])
        #expect(next.service.figures.revision == 6)
        await #expect(throws: EtcdError.leaseNotFound) { try await next.call(.set("a", lease: -1)) }
    }

    @Test func `a call beyond the client's prefix changes nothing`() async throws {
        let rule = AccessRule(keyspaceName: "*", prefix: "a", verbs: [.write, .scan])
        let (gateway, permit) = (try await MemoryGateway(), Permit(Clearance(rules: [rule])))
        try await gateway.call(.lease(1, seconds: 9), permit)
        for key in 0..<9 { try await gateway.call(.set("a\(key)", lease: 1), permit) }
        try await gateway.call(.set("b", lease: 1))
        let denied: [EtcdRequest] = [
            .set("b"), .get("a1"), .get("a", to: "b"), .remove("a", to: "\0"),
            .put(.with { ($0.key, $0.prevKv) = ("a".data, true) }),
            .transaction(.with { $0.compare = [.with { $0.key = "a".data }] }),
            .transaction(.with { $0.failure = [.with { $0.requestPut.key = "b".data }] }),
            .compact(.init()), .revoke(.with { $0.id = 1 }),
            .timeToLive(.with { ($0.id, $0.keys) = (1, true) }),
        ]
        for request in denied {
            await #expect(throws: EtcdError.denied) { try await gateway.call(request, permit) }
        }
        #expect(try await gateway.call(.watchAll(), permit).watched[0].canceled)
        #expect(try await gateway.contents().count == 10)
    }

    @Test func `rows keep their layout, and refuse each truncation`() throws {
        var record = KeyRecord()
        (record.created, record.modified, record.version, record.lease) = (2, 3, 4, 5)
        record.content = .inline("v")
        record.follow(nil, at: LogPlace(revision: 300, serial: 6))
        let change = KeyChange(key: "k", record: record)
        func words(_ numbers: Int64...) -> [UInt8] {
            numbers.flatMap { number in (0..<8).map { UInt8(number >> (8 * $0) & 255) } }
        }
        let parts: [[UInt8]] = [
            [1, 0, 0, 0, 0x6B], words(2, 3, 4, 5, 1), [1], words(300, 6), [1, 0, 0, 0, 0x76, 0],
        ]
        let golden = Bytes(parts.flatMap { $0 })
        #expect(change.encoded() == golden)
        #expect(try KeyChange(decoding: golden) == change)
        #expect(record.trail[0].row.array == [0xFF, 0x72] + words(6, 2).reversed())
        #expect(HeadRow().encoded().array == [1, 0, 0, 0, 0] + words(0, 0, 1, -1, -1, 0, 0, 0))
        for count in 0..<golden.count {
            #expect(throws: (any Error).self) { try KeyChange(decoding: golden[0..<count]) }
        }
    }
}
