import TenonDrills
import Testing

/// The drill of `Docs/Guides/Drills.md`. It uses only the public API of TenonDrills.
@Suite(.serialized, .clusterSlot, .hangLimit)
struct FailoverTests {
    @Test func `transfers survive the loss of the leader`() async throws {
        try await LocalCluster.withCluster(nodes: 3, program: Binary.path) { cluster in
            try await cluster.withClient { tenon in
                let accounts = tenon.keyspace("default")
                try await accounts.putMany(
                    ["alice": "1000", "bob": "1000"], timeout: Patience.time)

                let drill = Drill { accounts in
                    try await transfer(1, from: "alice", to: "bob", in: accounts)
                } fault: { cluster in
                    try await cluster.kill(.leader)
                }
                let report = try await drill.run(on: cluster)

                #expect(report.lostWrites.isEmpty)
                // The drill gives up after a minute without writes.
                #expect(report.longestGap < .seconds(60))
                let balances = try await accounts.getMany(["alice", "bob"], timeout: Patience.time)
                #expect(balances.reduce(0) { $0 + amount($1) } == 2_000)
            }
        }
    }

    /// The operation of the bank: an amount moves from one account to another, or not at all.
    private func transfer(
        _ value: Int, from payer: String, to payee: String, in accounts: Keyspace
    ) async throws {
        let balances = try await accounts.getMany([payer, payee])
        guard let source = balances[0], let target = balances[1], amount(source) >= value else {
            return
        }
        try await accounts.transaction(
            if: [.key(payer, .version(source.version)), .key(payee, .version(target.version))],
            then: [
                .put(payer, "\(amount(source) - value)"), .put(payee, "\(amount(target) + value)"),
            ])
    }

    private func amount(_ balance: StoredValue?) -> Int { Int(balance?.text ?? "") ?? 0 }
}
