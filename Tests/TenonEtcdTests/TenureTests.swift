import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import TenonWire
import Testing

@testable import TenonEtcd

@Suite("The tenure of a gateway", .timeLimit(.minutes(30)))
struct TenureTests {
    @Test(arguments: [
        EtcdRequest.get("a"), .set("a", "late"), .remove("absent"), .watchAll(),
        .watch(.with { $0.progressRequest = .init() }),
    ])
    func `a replaced gateway answers nothing`(request: EtcdRequest) async throws {
        let old = try await MemoryGateway()
        try await old.call(.set("a", "old"))
        let new = try await MemoryGateway(old.rows)
        try await new.call(.set("a", "new"))
        let caller = try old.submit(request)
        await #expect(throws: KeyspaceProblem.replaced) {
            try await old.executor.turn(after: .zero)
        }
        #expect(caller.count == 0)
        #expect(try await new.contents() == ["a": "new"])
    }

    @Test func `after a pulse, a new watch reads no row, and gets all later events`() async throws {
        let gateway = try await MemoryGateway()
        gateway.service.unchallengedUntil.withLock { $0 = .now + .seconds(3_600) }
        try await gateway.call(.set("a"))
        gateway.rows.state.withLock { $0.rowsRead = 0 }
        let stream = try await gateway.call(.watchAll())
        #expect(gateway.rows.state.withLock { $0.rowsRead } == 0)
        try await gateway.call(.set("b"))
        #expect(try await gateway.events(of: stream).map(\.kv.key.text) == ["b"])
    }

    @Test func `a watch of a replaced gateway with a slow clock resumes without a gap`()
        async throws
    {
        let old = try await MemoryGateway()
        old.service.unchallengedUntil.withLock { $0 = .now + .seconds(3_600) }
        try await old.call(.set("a"))
        let new = try await MemoryGateway(old.rows)
        try await new.call(.set("b"))
        let created = try #require(try await old.call(.watchAll()).watched.first)
        await #expect(throws: KeyspaceProblem.replaced) {
            try await old.executor.turn(after: BatchExecutor.tickInterval)
        }
        let resumed = try await new.call(.watchAll(from: created.header.revision + 1))
        #expect(try await new.events(of: resumed).map(\.kv.key.text) == ["b"])
    }

    @Test func `a full keyspace serves reads, and refused writes leave nothing`() async throws {
        let gateway = try await MemoryGateway()
        try await gateway.call(.lease(1, seconds: 2))
        try await gateway.call(.set("a", "old", lease: 1))
        let stream = try await gateway.call(.watchAll())
        gateway.rows.state.withLock { ($0.writesLeft, $0.lacksSpace) = (0, true) }
        let put = try gateway.submit(.set("a", "refused"))
        try gateway.submit(.lease(2, seconds: 60))
        let found: EtcdRangeResponse = try await gateway.call(.get("a")).answer()
        #expect(found.kvs.map(\.value.text) == ["old"])
        #expect(throws: EtcdError.noSpace) { try put.answer(EtcdPutResponse.self) }
        try await gateway.pass(seconds: 4)
        #expect(try await gateway.contents() == ["a": "old"])

        gateway.rows.state.withLock { $0.writesLeft = .max }
        try await gateway.pass(seconds: 2)
        try await gateway.call(.lease(2, seconds: 60))
        try await gateway.call(.set("b", "new"))
        #expect(try await gateway.contents() == ["b": "new"])
        #expect(try await gateway.events(of: stream).map(\.kv.modRevision) == [3, 4])
    }

    @Test func `a keyspace at its quota can be emptied, also by the next gateway`() async throws {
        let old = try await MemoryGateway()
        try await old.call(.lease(1, seconds: 2))
        for key in ["a", "b", "c", "d"] {
            try await old.call(
                .set(key, String(repeating: "v", count: 999), lease: key == "a" ? 1 : 0))
        }
        old.rows.state.withLock { $0.exhausted = [.quota] }
        let gateway = try await MemoryGateway(old.rows)
        let put = try gateway.submit(.set("e"))
        try await gateway.call(.remove("b", to: "d"))
        #expect(throws: EtcdError.noSpace) { try put.answer(EtcdPutResponse.self) }
        try await gateway.pass(seconds: 4)
        #expect(try await gateway.contents().keys.sorted() == ["d"])

        old.rows.state.withLock { $0.exhausted = [.quota, .reserve] }
        let last = try await MemoryGateway(old.rows)
        await #expect(throws: EtcdError.noSpace) { try await last.call(.remove("d")) }
        try await last.call(.compact(.with { $0.revision = 7 }))
        try await last.pass(seconds: 2)
        #expect([.record, .log, .value].map(old.rows.count) == [1, 0, 1])
        #expect(try await last.call(.watchAll(from: 7)).watched.last?.compactRevision == 8)
    }

    @Test func `a journal takes effect wholly or not at all`() async throws {
        let value = Bytes([UInt8](repeating: 1, count: 3 << 20))
        let writes = Dictionary(
            uniqueKeysWithValues: (1...3).map { (RowKey.value.key(Int64($0)), value) })
        var found: [Int] = []
        for writesLeft in 0...7 {
            let rows = MemoryRows()
            var tenure = try await Tenure(claiming: rows, as: .migration, if: .none)
            var head = tenure.head
            head.revision = 2
            rows.state.withLock { $0.writesLeft = writesLeft }
            try? await tenure.commit(writes, head)
            rows.state.withLock { $0.writesLeft = .max }
            let next = try await Tenure(claiming: rows, as: .migration, if: .none)
            found.append(rows.count(of: .value))
            #expect(next.head.revision == (found.last == 0 ? 1 : 2))
            #expect(rows.count(of: .journal) == 0)
        }
        #expect(found == [0, 0, 0, 0, 3, 3, 3, 3])
    }

    @Test func `after a restore, revisions rise and old watches end`() async throws {
        let old = try await MemoryGateway()
        try await old.call(.set("a", "1"))
        old.rows.state.withLock { $0.origin = "restored" }
        let new = try await MemoryGateway(old.rows)
        #expect(
            try await new.call(.watchAll(from: 50)).watched.last?.compactRevision == 1_000_000_002)
        #expect(try await new.contents() == ["a": "1"])
    }

    @Test func `a standby claims only from a silent gateway`() {
        var succession = Succession(url: "own", process: 1)
        func claims(_ owner: OwnerRow, pulse: UInt64) -> Bool {
            succession.look(at: owner, versions: [Timestamp(pulse)]) == nil
        }
        #expect(claims(.gateway(url: "own", process: 0), pulse: 0))
        #expect(!claims(.gateway(url: "own", process: 3), pulse: 1))
        let other = OwnerRow.gateway(url: "other", process: 2)
        #expect(!(10..<50).contains { claims(other, pulse: $0 / 5) })
        #expect((0..<50).first { _ in claims(other, pulse: 10) } == Succession.silentLooksMax)
        #expect(!(0..<50).contains { _ in claims(.migration, pulse: 11) })
    }

    @Test func `a transfer keeps revisions and leases, and resumes`() async throws {
        let rows = MemoryRows()
        var key = EtcdKeyValue.with { ($0.key, $0.createRevision, $0.lease) = ("a".data, 3, 7) }
        (key.modRevision, key.version) = (9, 2)
        let first = try await KeyspaceTransfer(rows)
        try await first.close()
        try await first.load([key], revision: 9, checkpoint: "loaded")
        let second = try await KeyspaceTransfer(rows)
        #expect(second.isClosed && second.checkpoint == "loaded" && !second.isBlank)
        try await second.close()
        await #expect(throws: KeyspaceProblem.replaced) { try await first.erase() }
        (key.modRevision, key.version, key.value) = (10, 3, "new".data)
        try await second.apply([.with { $0.kv = key }], checkpoint: "applied")
        try await second.setLeases([7: 2])
        #expect(try await second.page(from: "".data, limit: 9) == [key])
        #expect(try await second.events(after: 9).map(\.kv) == [key])
        try await second.release(revision: 10, checkpoint: "done")

        let gateway = try await MemoryGateway(rows)
        #expect(try await gateway.contents(at: 9) == ["a": ""])
        #expect(try await gateway.call(.watchAll(from: 9)).watched.last?.compactRevision == 10)
        try await gateway.pass(seconds: 3)
        #expect(try await gateway.contents().isEmpty)
    }
}
