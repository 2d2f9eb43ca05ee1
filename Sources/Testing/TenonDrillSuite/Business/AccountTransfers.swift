import TenonClient
import TenonCore

/// Moves money between the accounts of a home. Each transfer is a transaction on the condition that
/// both balances are unchanged since they were read.
///
/// The sum of a home's balances never changes. This holds at every version, even if the outcome of
/// some transfers is unknown.
struct AccountTransfers: BusinessLoad {
    let scenario: BusinessScenario
    let journal = BusinessJournal([])
    let store: any BusinessStore
    /// The key prefix of the accounts in each home.
    let homes: [String]

    private static let accounts = 100
    private static let openingBalance = 1_000
    private static let transferMax: UInt64 = 100
    /// One in this number of operations checks the sum, on average.
    private static let stepsOfCheck: UInt64 = 10
    /// The accounts in each page of the scenario `end-of-day`. All pages have the same version.
    private static let pageLimit = 16

    func prepare() async throws(TenonError) {
        let balance = Bytes(String(Self.openingBalance))
        for home in homes {
            try await store.fill((0..<Self.accounts).map { (account($0, in: home), balance) })
        }
    }

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        let home = homes[Int(random.below(UInt64(homes.count)))]
        if random.below(AccountTransfers.stepsOfCheck) == 0 {
            return try await checkSum(of: home)
        }
        let from = Int(random.below(UInt64(AccountTransfers.accounts)))
        let to = (from + 1 + Int(random.below(UInt64(AccountTransfers.accounts - 1))))
        let amount = 1 + Int(random.below(AccountTransfers.transferMax))
        try await transfer(amount, from: from, to: to % AccountTransfers.accounts, in: home)
    }

    func settle() async throws(TenonError) {
        for home in homes { try await checkSum(of: home) }
    }

    private func account(_ number: Int, in home: String) -> Bytes {
        Bytes(home + String(AccountTransfers.accounts + number))
    }

    /// Moves an amount between two accounts. If another transfer has changed one of the accounts
    /// meanwhile, this transfer changes nothing.
    private func transfer(
        _ amount: Int, from: Int, to: Int, in home: String
    ) async throws(TenonError) {
        let keys = [account(from, in: home), account(to, in: home)]
        let values = try await store.values(of: keys, at: nil)
        guard let payer = values[0], let payee = values[1],
            let has = AccountTransfers.balance(payer), let had = AccountTransfers.balance(payee)
        else { return journal.check(false, "an account of \(home) is gone or no number") }
        guard has >= amount else { return }
        _ = try await store.commit(
            if: [
                KeyCondition(key: keys[0], condition: .version(payer.version)),
                KeyCondition(key: keys[1], condition: .version(payee.version)),
            ],
            then: [
                .put(key: keys[0], value: Bytes(String(has - amount)), condition: .none),
                .put(key: keys[1], value: Bytes(String(had + amount)), condition: .none),
            ])
    }

    /// Reads all accounts of a home at one version, and checks their sum.
    private func checkSum(of home: String) async throws(TenonError) {
        let limit =
            scenario == .endOfDay ? AccountTransfers.pageLimit : AccountTransfers.accounts + 1
        let balances = try await store.all(home, pageLimit: limit).items.compactMap {
            AccountTransfers.balance($0.value)
        }
        let sum = balances.reduce(0, +)
        let expected = AccountTransfers.accounts * AccountTransfers.openingBalance
        journal.check(
            sum == expected && balances.count == AccountTransfers.accounts,
            "\(balances.count) accounts of \(home) hold \(sum), not \(expected)")
        journal.check(balances.allSatisfy { $0 >= 0 }, "an account of \(home) is overdrawn")
    }

    private static func balance(_ value: StoredValue) -> Int? {
        value.bytes.text.flatMap { Int($0) }
    }
}
