import TenonMemory
import Testing

// Tenon's own tests compile this file in one module with the ledger.
#if canImport(Ledger)
    @testable import Ledger
#endif

@Suite struct LedgerTests {
    /// Opens the bank's own account, and two accounts of Alice with 100 cents in the first.
    private func openBooks(in tenon: TenonClient) async throws -> Ledger {
        let ledger = Ledger(keys: tenon.keyspace("default"))
        try await ledger.open(.init(id: "cash", customer: "bank", iban: "DE00", overdraft: 1_000))
        try await ledger.open(.init(id: "giro", customer: "alice", iban: "DE01"))
        try await ledger.open(.init(id: "savings", customer: "alice", iban: "DE02"))
        try await ledger.transfer(.init(id: "deposit", payer: "cash", payee: "giro", cents: 100))
        return ledger
    }

    @Test func `a refusal names its reason`() async throws {
        try await withMemoryTenon { tenon in
            let ledger = try await openBooks(in: tenon)
            await #expect(throws: Ledger.Refusal.notEnoughMoney) {
                try await ledger.transfer(.init(id: "1", payer: "giro", payee: "cash", cents: 101))
            }
            await #expect(throws: Ledger.Refusal.unknownAccount("bob")) {
                try await ledger.transfer(.init(id: "2", payer: "giro", payee: "bob", cents: 1))
            }
            let reused = await #expect(throws: TenonError.self) {
                try await ledger.transfer(
                    .init(id: "deposit", payer: "cash", payee: "giro", cents: 5))
            }
            let taken = await #expect(throws: TenonError.self) {
                try await ledger.open(.init(id: "new", customer: "bob", iban: "DE01"))
            }
            #expect([reused?.kind, taken?.kind] == [.keyReused, .notUnique])
            #expect(try await ledger.balances(of: "alice") == ["giro": 100, "savings": 0])
        }
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    func `each transfer runs once, whatever gets lost`(seed: UInt64) async throws {
        try await withMemoryTenon(
            seed: seed, faults: [.rerunClosures, .loseAnswers, .loseLeader],
            splitAt: [TupleKey("entry").tenonBytes, TupleKey("outbox").tenonBytes]
        ) { tenon, cluster in
            let ledger = try await cluster.withoutFaults { try await openBooks(in: tenon) }
            for number in 1...10 {
                let transfer = Ledger.Transfer(
                    id: "\(number)", payer: "giro", payee: "savings", cents: 7)
                for _ in 0..<20 where (try? await ledger.transfer(transfer)) == nil {}
            }
            try await cluster.withoutFaults {
                #expect(try await ledger.balances(of: "alice") == ["giro": 30, "savings": 70])
                #expect(try await ledger.audit() == 0)
                let first = try await ledger.statement(of: "savings", limit: 6)
                let second = try await ledger.statement(of: "savings", limit: 6, after: first.next)
                let names = (first.entries + second.entries).map(\.transfer)
                #expect(names == (1...10).reversed().map { "\($0)" } && second.next == nil)
            }
        }
    }

    @Test func `a hold is captured or returned, exactly once`() async throws {
        try await withMemoryTenon { tenon in
            let ledger = try await openBooks(in: tenon)
            // A cluster in memory has a clock of its own, so one hold ends before any date of it.
            for (id, seconds) in [("kept", 3_600), ("lapsed", -10_000_000_000)] as [(String, Int64)]
            {
                try await ledger.hold(
                    .init(id: id, payer: "giro", payee: "savings", cents: 30), seconds: seconds)
            }
            #expect(try await ledger.balances(of: "alice") == ["giro": 40, "savings": 0])
            #expect(try await ledger.holds(expiringWithin: 60).map(\.transfer.id) == ["lapsed"])
            let returns = try await ledger.keys.watch(Ledger.balanceKey("giro").prefixRange)
            let worker = Task { try await ledger.expireHolds() }
            defer { worker.cancel() }
            _ = try await returns.first { _ in true }
            for _ in 0..<2 { try await ledger.capture("kept") }
            await #expect(throws: Ledger.Refusal.unknownHold("lapsed")) {
                try await ledger.capture("lapsed")
            }
            #expect(try await ledger.balances(of: "alice") == ["giro": 70, "savings": 30])
            #expect(try await ledger.audit() == 0)
        }
    }

    @Test func `the outbox reports a transfer`() async throws {
        try await withMemoryTenon { tenon in
            let ledger = try await openBooks(in: tenon)
            let (reports, sink) = AsyncStream.makeStream(of: String.self)
            let publisher = Task { try await ledger.publish { sink.yield($0.id) } }
            defer { publisher.cancel() }
            #expect(await reports.first { _ in true } == "deposit")
        }
    }
}
