import TenonClient
import TenonCore

/// The books of the workload `payment`, with the keys of the guide "Writing a payment service":
///
///     "balance" · account          the cents of the account
///     "entry" · account · stamp    a payment in the account's statement
///     "transfer" · ID              the business key of a payment
///     "opened"                     the size of the books, once ``BenchLedgerPast`` has stored them
struct BenchLedger: Sendable {
    /// A payment, which is also the value of its two entries.
    struct Payment: Codable, Equatable, Sendable {
        /// 32 hexadecimal digits, which are as random as a UUID.
        let id: String
        let payer: String
        let payee: String
        let cents: Int64
        /// The reference for the payee, with the size of the benchmark's values.
        let text: String
    }

    /// The first balance of each account. No run can spend it, so a refused payment is a fault.
    static let openingCents: Int64 = 1_000_000_000_000
    static let centsMax: UInt64 = 100
    private static let statementsInFlight = 16

    /// The number of accounts, the size of the texts, and the prefix of all keys.
    let keys: BenchKeys

    /// Returns the tuple behind the benchmark's prefix.
    func key(_ tuple: TupleKey) -> Bytes {
        keys.prefix.isEmpty ? tuple.tenonBytes : Bytes(keys.prefix + tuple.tenonBytes.array)
    }

    /// Returns the name of account number `place`. The names have the order of the numbers.
    func account(_ place: UInt64) -> String { BenchKeys.text(of: [place]) }

    func balanceKey(_ place: UInt64) -> Bytes { key(TupleKey("balance", account(place))) }

    /// Returns a new payment between two accounts.
    func payment(from payer: UInt64, to payee: UInt64, _ random: inout SeededGenerator) -> Payment {
        Payment(
            id: BenchKeys.text(of: [random.next(), random.next()]), payer: account(payer),
            payee: account(payee), cents: Int64(1 + random.below(Self.centsMax)),
            text: keys.value(payer, sequence: random.next()).text ?? "")
    }

    /// Books a payment exactly once, if the payer has the money.
    func book(_ payment: Payment, in bank: Keyspace) async throws {
        let businessKey = key(TupleKey("transfer", payment.id))
        try await bank.transaction(once: businessKey, request: payment) { tx in
            tx.adjust(
                key(TupleKey("balance", payment.payer)), by: -payment.cents, within: 0 ... .max)
            tx.adjust(key(TupleKey("balance", payment.payee)), by: payment.cents)
            try tx.append(to: key(TupleKey("entry", payment.payer)), json: payment)
            try tx.append(to: key(TupleKey("entry", payment.payee)), json: payment)
        }
    }

    /// Checks acknowledged payments. Each must have its business key, and exactly one entry in both
    /// statements. The balances of these accounts must follow from their statements.
    func audit(_ payments: [Payment], in bank: Keyspace) async throws -> BenchData.Comparison {
        var expected: [String: [Payment]] = [:]
        for payment in payments {
            expected[payment.payer, default: []].append(payment)
            expected[payment.payee, default: []].append(payment)
        }
        let statements = try await Array(expected).map(width: Self.statementsInFlight) {
            try await isRight(account: $0.key, with: $0.value, in: bank)
        }
        let receipts = try await bank.getMany(payments.map { key(TupleKey("transfer", $0.id)) })
        return BenchData.Comparison(
            compared: statements.count + receipts.count,
            mismatches: statements.count { !$0 } + receipts.count { $0 == nil })
    }

    /// Reads at one instant, because a payment whose call has timed out can still be booked.
    private func isRight(account: String, with payments: [Payment], in bank: Keyspace)
        async throws -> Bool
    {
        let balance = key(TupleKey("balance", account))
        let statement = key(TupleKey("entry", account))
        let version = try await bank.snapshot(of: [balance, statement]) { $0.version }
        var cents = Self.openingCents
        var found: [Payment] = []
        for try await item in bank.scan(prefix: statement, at: version) {
            guard let entry = try? item.value.decoded(as: Payment.self) else { return false }
            cents &+= entry.payer == account ? 0 &- entry.cents : entry.cents
            if payments.contains(entry) { found.append(entry) }
        }
        let stored = try await bank.get(balance, at: version)
        return stored.flatMap { Addition.number(in: $0.bytes) } == cents
            && found.count == payments.count && payments.allSatisfy(found.contains)
    }
}
