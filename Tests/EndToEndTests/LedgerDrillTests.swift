import Foundation
import TenonClient
import TenonCore
import TenonTestTraits
import TenonText
import Testing

/// `Examples/Ledger` on real nodes.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct LedgerDrillTests {
    private typealias Transfer = Ledger.Transfer

    private let ids = (0..<6).map { "a\($0)" }
    private let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"
    private let booked = Locked<[[Transfer]]>(Array(repeating: [], count: 6))

    private var all: [Transfer] { booked.withLock { Array($0.joined()) } }

    private func withLedger(_ cluster: TestCluster, _ body: (Ledger) async throws -> Void)
        async throws
    {
        try await withTenonClient(
            endpoints: cluster.endpoints.components(separatedBy: ","),
            certificates: cluster.certificates, configuration: Patience.client
        ) { try await body(Ledger(keys: $0.keyspace("default"))) }
    }

    @Test func `the books agree after kills, splits, merges, cancellations and a restore`()
        async throws
    {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with { cluster in
            try await withLedger(cluster) { ledger in
                for (place, id) in ids.enumerated() {
                    try await ledger.open(
                        .init(id: id, customer: "c\(place % 2)", iban: id, overdraft: 300))
                }
                let consumers = (0..<2).map { _ in Task { try await countReports(of: ledger) } }
                defer { for consumer in consumers { consumer.cancel() } }
                let isOver = Locked(false)
                async let payments: [Void] = Array(ids.indices).map(width: ids.count) { payer in
                    try await pay(as: payer, in: ledger) { isOver.withLock { $0 } }
                }
                try await disturb(cluster, ledger)
                isOver.withLock { $0 = true }
                _ = try await payments
                let isDrained = try await Eventually.holds {
                    try await ledger.keys.page(ScanRange(prefix: TupleKey("outbox")), limit: 1)
                        .items.isEmpty
                }
                try #require(isDrained)
                try await compare(ledger)
            }
            let shown = try await cluster.succeed(
                "scan", "--tuples", "--prefix", "[\"account\", 1, 0]", "--limit", "1")
            #expect(shown == "[\"account\",1,0,\"a0\"]\t[\"a0\"]\n")
            try await cluster.succeed("backup", "run", "--to", backup, "--once")
        }
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("restore", "--from", backup, "--skip-expired")
            try await withLedger(cluster) { ledger in
                try await ledger.transfer(all[0])
                try await compare(ledger)
                let account = Ledger.Account(id: "n", customer: "n", iban: "n", overdraft: 1)
                try await ledger.open(account)
                try await ledger.transfer(.init(id: "last", payer: "n", payee: ids[0], cents: 1))
                #expect(try await ledger.statement(of: ids[0]).entries.first?.transfer == "last")
            }
        }
    }

    @Test
    func `a keyspace with a default lifetime takes no table or queue, and keeps business keys`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("keyspace", "lifetime", "default", "1h")
            try await withLedger(cluster) { ledger in
                let keys = ledger.keys
                let account = Ledger.Account(id: "a", customer: "c", iban: "i")
                let transfer = Transfer(id: "t", payer: "a", payee: "b", cents: 1)
                let calls: [() async throws -> Void] = [
                    {
                        try await keys.transaction {
                            try await $0.put(account, into: Ledger.accounts)
                        }
                    },
                    { try await keys.transaction { try $0.enqueue(transfer, in: Ledger.outbox) } },
                    { try await ledger.publish { _ in } },
                ]
                for call in calls {
                    let error = await #expect(throws: TenonError.self) { try await call() }
                    #expect(error?.message.contains("default lifetime") == true)
                }
                #expect(try await keys.page(ScanRange(), limit: 1).items.isEmpty)
                try await keys.transaction(once: "p", request: 1) { $0.put("a", "1") }
                let left = try #require(await keys.getWithLifetime("p")?.expiresIn)
                #expect(left > .seconds(99 * 365 * 86_400))
            }
        }
    }

    @Test func `a running consumer stops when its keyspace gets a default lifetime`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await withLedger(cluster) { ledger in
                let transfer = Transfer(id: "t", payer: "a", payee: "b", cents: 1)
                try await ledger.keys.transaction { try $0.enqueue(transfer, in: Ledger.outbox) }
                let error = await #expect(throws: TenonError.self) {
                    try await ledger.publish { _ in
                        try await cluster.succeed("keyspace", "lifetime", "default", "1h")
                    }
                }
                #expect(error?.message.contains("default lifetime") == true)
            }
        }
    }

    @Test func `the first write of a table needs no right to export`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed(
                "access", "role", "create", "clerk", "--allow", "default read,write,scan")
            try await withLedger(cluster.client("carol", roles: "clerk")) { ledger in
                try await ledger.open(.init(id: "a", customer: "c", iban: "i"))
                let twin = await #expect(throws: TenonError.self) {
                    try await ledger.open(.init(id: "b", customer: "c", iban: "i"))
                }
                #expect(twin?.kind == .notUnique)
            }
        }
    }

    private func countReports(of ledger: Ledger) async throws {
        try await ledger.keys.consume(Ledger.outbox, workers: 4, lease: .seconds(5)) { job in
            try await ledger.keys.transaction { tx in
                try await tx.finish(job)
                tx.add(1, to: TupleKey("reported", job.message.id))
            }
        }
    }

    /// Sends one transfer after the other. A third of the calls are cancelled on their way.
    private func pay(as payer: Int, in ledger: Ledger, until isOver: () -> Bool) async throws {
        var random = SeededGenerator(seed: UInt64(payer))
        for number in 0... {
            if isOver() { return }
            let transfer = Transfer(
                id: "\(payer)-\(number)", payer: ids[payer],
                payee: ids[(payer + 1 + Int(random.below(5))) % ids.count],
                cents: 1 + Int64(random.below(90)))
            if random.below(3) == 0 {
                let call = Task { try await ledger.transfer(transfer) }
                for _ in 0..<random.below(4) { _ = try? await ledger.keys.get("pause") }
                call.cancel()
                if case .failure(let error as TenonError) = await call.result,
                    error.outcome == .notApplied
                {
                    continue
                }
            }
            do {
                try await ledger.transfer(transfer)
                booked.withLock { $0[payer].append(transfer) }
            } catch Ledger.Refusal.notEnoughMoney {
                refused.withLock { $0.append(transfer) }
            }
        }
    }

    private let refused = Locked<[Transfer]>([])

    /// Splits between and within the kinds of keys, kills leaders, and merges again.
    private func disturb(_ cluster: TestCluster, _ ledger: Ledger) async throws {
        func awaitPayments() async throws {
            let count = all.count
            try #require(await Eventually.holds { all.count >= count + 20 })
            #expect(try await ledger.audit() == 0)
        }
        try await awaitPayments()
        let entries = try await ledger.keys.page(ScanRange(prefix: TupleKey("entry")), limit: 3)
        let borders =
            [TupleKey("balance", "a3"), TupleKey("entry", "a4"), TupleKey("outbox"), TupleKey("p")]
            .map(\.tenonBytes) + [entries.items[2].key]
        for verb in ["split", "merge"] {
            for (place, border) in borders.enumerated() {
                try await cluster.succeed(
                    "tablet", verb, "default", "--base64", "--at", Base64.encode(border))
                try await awaitPayments()
                guard place == 2 || place == 4 && verb == "split" else { continue }
                let node = try await cluster.killLeader()
                try await awaitPayments()
                try await cluster.restart(node)
            }
        }
    }

    private func compare(_ ledger: Ledger) async throws {
        let transfers = all
        // A decline is final, also for a cancelled call that was still on its way.
        for transfer in refused.withLock({ $0 }) {
            await #expect(throws: Ledger.Refusal.notEnoughMoney) {
                try await ledger.transfer(transfer)
            }
        }
        let balances = try await ledger.balances(of: "c0").merging(ledger.balances(of: "c1")) {
            $0 + $1
        }
        #expect(balances.keys.sorted() == ids)
        for (place, id) in ids.enumerated() {
            var (entries, cursor) = ([Ledger.Entry](), PageCursor?.none)
            repeat {
                let page = try await ledger.statement(of: id, limit: 50, after: cursor)
                (entries, cursor) = (entries + page.entries, page.next)
            } while cursor != nil
            let expected = transfers.filter { $0.payer == id || $0.payee == id }.map {
                Ledger.Entry(
                    transfer: $0.id, counterparty: $0.payer == id ? $0.payee : $0.payer,
                    cents: $0.payer == id ? -$0.cents : $0.cents)
            }
            #expect(Set(entries) == Set(expected) && entries.count == expected.count)
            #expect(balances[id] == entries.reduce(0) { $0 + $1.cents })
            let own = booked.withLock { $0[place].map(\.id) }
            #expect(entries.reversed().map(\.transfer).filter(Set(own).contains) == own)
        }
        var reports: [TupleKey: String] = [:]
        for try await item in ledger.keys.scan(prefix: TupleKey("reported")) {
            reports[try TupleKey(bytes: item.key)] = item.value.text
        }
        let expected = transfers.map { (TupleKey("reported", $0.id), "1") }
        #expect(reports == Dictionary(uniqueKeysWithValues: expected))
    }
}
