import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import Testing

@testable import TenonEtcd

@Suite("The handover between gateways", .timeLimit(.minutes(30)))
struct HandoverTests {
    private func watch(_ key: String, from revision: Int64, progress: Bool = false) -> EtcdRequest {
        let create = EtcdWatchCreateRequest.with {
            ($0.key, $0.startRevision, $0.progressNotify) = (key.data, revision, progress)
        }
        return .watch(.with { $0.createRequest = create })
    }

    @Test func `lagging watches share one scan`() async throws {
        let old = try await MemoryGateway()
        try await old.fill("k", count: 400)
        let (gateway, stream) = (try await MemoryGateway(old.rows), RecordingCaller())
        gateway.rows.state.withLock { $0.rowsRead = 0 }
        for number: Int64 in 0..<50 {
            try gateway.submit(watch("k\(10_300 + number)", from: 2 + number), from: stream)
        }
        #expect(
            try await gateway.events(of: stream).map(\.kv.modRevision).sorted() == Array(302..<352))
        #expect(gateway.rows.state.withLock { $0.rowsRead } <= gateway.rows.count(of: .log) + 2)
    }

    @Test func `a long log reaches each watch once, in whole revisions`() async throws {
        let old = try await MemoryGateway()
        let name = String(repeating: "k", count: 20_000)
        let puts = EtcdTxnRequest.with { request in
            request.success = (0..<11).map { key in
                .with { $0.requestPut.key = "\(name)\(key)".data }
            }
        }
        for _ in 0..<45 { try await old.call(.transaction(puts)) }
        let gateway = try await MemoryGateway(old.rows)
        let starts: [Int64] = [2, 15, 40]
        for (start, stream) in zip(
            starts, try starts.map { try gateway.submit(.watchAll(from: $0)) })
        {
            let revisions = try await gateway.events(of: stream).map(\.kv.modRevision)
            #expect(revisions == (start...46).flatMap { repeatElement($0, count: 11) })
            #expect(stream.watched.allSatisfy { $0.events.count.isMultiple(of: 11) })
        }
    }

    @Test func `a quiet watch outlives the history and a crash, but never misses an event`()
        async throws
    {
        let old = try await MemoryGateway(history: .seconds(2))
        let streams = try ["quiet", "k10001", "k10002"].map { try old.submit(watch($0, from: 2)) }
        try await old.call(.status)
        streams[2].lags.withLock { $0 = true }
        try await old.fill("k", count: 9)
        try await old.pass(seconds: 4)
        let next = try await MemoryGateway(old.rows)
        #expect(next.service.figures.compacted == 10)
        try await next.call(.set("quiet"))
        #expect(try await next.events(of: next.submit(watch("quiet", from: 2))).count == 1)
        for (key, start, end): (String, Int64, Int64) in [
            ("k10001", 4, 0), ("k10001", 3, 10), ("k10002", 2, 10), ("k10003", 2, 10),
        ] {
            #expect(
                try await next.call(watch(key, from: start)).watched.last?.compactRevision == end)
        }
        try await next.call(.set("later"))
        try await next.call(.compact(.with { $0.revision = 12 }))
        #expect(try await next.call(watch("quiet", from: 2)).watched.last?.compactRevision == 12)
    }

    @Test func `a quiet watch has two minutes to return, however short the history is`()
        async throws
    {
        let old = try await MemoryGateway(history: .seconds(1))
        try await old.call(watch("quiet", from: 2))
        try await old.fill("k", count: 9)
        try await old.pass(seconds: 3)
        let next = try await MemoryGateway(old.rows, history: .seconds(1))
        try await next.fill("l", count: 9)
        try await next.pass(seconds: 119)
        let stream = try await next.call(watch("quiet", from: 2))
        try await next.pass(seconds: 3)
        #expect(next.service.figures.compacted == 19)
        #expect(stream.watched.map(\.compactRevision) == [0])
    }

    @Test(arguments: [false, true])
    func `a quiet watch whose stream breaks has the time of the history to return`(isLate: Bool)
        async throws
    {
        let gateway = try await MemoryGateway(history: .seconds(4))
        let stream = try await gateway.call(watch("quiet", from: 2))
        for _ in 0..<8 {
            try await gateway.call(.set("other"))
            try await gateway.pass(seconds: 1)
        }
        stream.hasLeft.withLock { $0 = true }
        try await gateway.pass(seconds: 1)
        for key in ["quiet", "other"] { try await gateway.call(.set(key)) }
        try await gateway.pass(seconds: isLate ? 6 : 2)
        let resumed = try await gateway.call(watch("quiet", from: 2))
        #expect(try await gateway.events(of: resumed).map(\.kv.modRevision) == (isLate ? [] : [10]))
        #expect(resumed.watched.map(\.compactRevision).max() == (isLate ? 11 : 0))
    }

    @Test func `a planned stop answers all accepted calls, and reports progress`() async throws {
        let gateway = try await MemoryGateway()
        let asking = try await gateway.call(watch("a", from: 0, progress: true))
        let plain = try await gateway.call(watch("a", from: 0))
        let puts = try (0..<4_200).map { _ in try gateway.submit(.set("b")) }
        gateway.service.stop()
        try await gateway.executor.run()
        #expect(try puts.last?.answer(EtcdPutResponse.self).header.revision == 4_201)
        #expect(asking.watched.map(\.header.revision) == [1, 4_201])
        #expect(plain.count == 1)
    }

    @Test func `no progress report precedes the start of a watch`() async throws {
        let gateway = try await MemoryGateway()
        let stream = try await gateway.call(watch("a", from: 4))
        try gateway.submit(.watch(.with { $0.progressRequest = .init() }), from: stream)
        for _ in 0..<4 { try await gateway.call(.set("b")) }
        #expect(stream.watched.map(\.header.revision) == [1, 4])
    }

    @Test func `a pulse that commits after the look defeats the claim`() async throws {
        let rows = try await MemoryGateway().rows
        let owner = try await Tenure(claiming: rows, as: .gateway(url: "a", process: 1), if: .none)
        try await owner.pulse()
        await #expect(throws: KeyspaceProblem.replaced) {
            try await Tenure(
                claiming: rows, as: .gateway(url: "b", process: 2), if: .none, pulse: .absent)
        }
        try await owner.confirmOwner()
    }

    @Test func `an unreachable gateway is replaced sooner, but not while it has a pulse`() {
        var succession = Succession(url: "own", process: 1)
        func claims(pulse: UInt64) -> Bool {
            let owner = OwnerRow.gateway(url: "other", process: 2)
            return succession.look(at: owner, versions: [Timestamp(pulse)], isReachable: false)
                == nil
        }
        #expect(!(0..<30).contains { claims(pulse: $0 / 3) })
        #expect((0..<30).first { _ in claims(pulse: 10) } == 4)
    }
}
