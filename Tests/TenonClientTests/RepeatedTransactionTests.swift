import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// Transactions with a caller's session that a split has made invalid.
@Suite(.waits) struct RepeatedTransactionTests {
    private func run(_ steps: [TransactionStep], session number: UInt64, on cluster: FakeCluster)
        async throws -> TransactionResult
    {
        let session = Session(
            client: ClientID(high: 1, low: number), sequence: SequenceNumber(1),
            firstIssue: Timestamp(1), lowWaterMark: SequenceNumber(1))
        return try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) {
            try await $0.keyspace("default").with(.replacingSession(of: nil, by: session))
                .transaction(then: steps)
        }
    }

    @Test func `a transaction from before a split is never reported as not applied`() async throws {
        let cluster = try await FakeCluster(nodes: 1)
        let keys = (10...10 + Limits.transactionTabletsMax).map { Bytes("k\($0)") }
        let wide = keys.map { TransactionStep.put($0, "1") }
        let ranged: [TransactionStep] = [.deleteRange(prefix: "a")] + wide
        let first = try await run(ranged, session: 1, on: cluster)
        _ = try await run(wide, session: 2, on: cluster)
        cluster.set {
            $0.editDirectory = { directory in
                directory.logic = ClusterLogic(.oldestLive)
                guard let whole = directory.tablets.popLast() else { return }
                directory.tablets += ([""] + keys).enumerated().map { place, lower in
                    var part = whole
                    part.id = TabletID(UInt64(place) + 2)
                    (part.lower, part.upper) = (lower, keys.dropFirst(place).first)
                    return part
                }
            }
        }
        #expect(try await run(ranged, session: 1, on: cluster).at.version == first.at.version)
        let repeated = await #expect(throws: TenonError.self) {
            try await run(wide, session: 2, on: cluster)
        }
        #expect(repeated?.kind == .invalid && repeated?.outcome == .unknown)
        let new = await #expect(throws: TenonError.self) {
            try await run(ranged, session: 3, on: cluster)
        }
        #expect(new?.kind == .invalid && new?.outcome == .notApplied)
        #expect(new?.message.contains("can use only") == true)
        try await cluster.stop()
    }

    @Test func `a write whose answer is lost follows its keys into a merged tablet`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.submit(.write(.deleteRange(from: "x", to: nil)), .part(TabletID(3), .first))
        try stage.openAll()
        let first = try #require(stage.sent.last { $0.id == id })
        var merged = Stage.directory()
        merged.tablets.removeLast()
        (merged.tablets[0].upper, merged.tablets[0].generation) = (nil, Generation(2))
        stage.dispatch.adopt(merged)
        stage.lose(first.link)
        stage.pass(.milliseconds(200))
        try stage.openAll()
        let second = try #require(stage.sent.last { $0.id == id })
        #expect(second.request.header.tablet == TabletID(2))
        #expect(second.request.body == first.request.body)
    }
}
