import TenonClient
import TenonCore

/// Stores the accounts of a ledger, and the payments that precede the benchmark.
///
/// The records are computed in the order of their keys, which is far faster than booking them.
/// In each round, every account pays and receives the same amount, so no balance changes.
struct BenchLedgerPast: Sendable {
    let ledger: BenchLedger
    /// The number of payments from each account.
    let rounds: UInt64

    /// The size of a record without the payment's text, rounded up.
    private static let recordBytes = 200
    /// The length of the digest under a business key.
    private static let digestBytes = 44

    private var accounts: UInt64 { ledger.keys.count }
    private var payments: UInt64 { accounts * rounds }

    /// Replaces the books, unless an earlier run has completely stored books of the same size.
    func store(in bank: Keyspace) async throws {
        let mark = ledger.key(TupleKey("opened"))
        let size = Bytes("\(accounts) \(rounds) \(ledger.keys.valueSize)")
        guard try await bank.get(mark)?.bytes != size else { return }
        try await bank.delete(mark)
        for table in ["balance", "entry", "transfer"] {
            _ = try await bank.deleteRange(prefix: ledger.key(TupleKey(table)))
        }
        let small = BenchFill(keyspace: bank, recordBytes: Self.recordBytes)
        let large = BenchFill(keyspace: bank, recordBytes: Self.recordBytes + ledger.keys.valueSize)
        let opening = Bytes("\(BenchLedger.openingCents)")
        try await small.store(accounts, "balances") { (ledger.balanceKey($0), opening) }
        try await large.store(2 * payments, "entries") { entry($0) }
        try await small.store(payments, "business keys", lifetime: Limits.lifetimeMax) {
            receipt($0)
        }
        try await bank.put(mark, size)
    }

    /// Returns entry number `number`. A statement has a debit and a credit for each round.
    private func entry(_ number: UInt64) -> BenchFill.Record {
        let (place, line) = number.quotientAndRemainder(dividingBy: 2 * rounds)
        let round = line / 2
        let distance = 1 + round % (accounts - 1)
        let payer = line.isMultiple(of: 2) ? place : (place + accounts - distance) % accounts
        let text = ledger.keys.value(payer, sequence: round).text ?? ""
        let json = """
            {"cents":\(1 + round % BenchLedger.centsMax),"id":"\(id(payer * rounds + round))",\
            "payee":"\(ledger.account((payer + distance) % accounts))",\
            "payer":"\(ledger.account(payer))","text":"\(text)"}
            """
        let stamp = TupleKey.Part.stamp(Version(1 + line), 0)
        return (ledger.key(TupleKey("entry", ledger.account(place), stamp)), Bytes(json))
    }

    /// Returns the business key of payment number `number`. Random letters stand for its digest.
    private func receipt(_ number: UInt64) -> BenchFill.Record {
        let digest = BenchKeys(count: 1, valueSize: Self.digestBytes).value(0, sequence: number)
        let json = #"{"request":"\#(digest.text ?? "")","result":{}}"#
        return (ledger.key(TupleKey("transfer", id(number))), Bytes(json))
    }

    /// Returns the ID of a payment. The IDs rise evenly over the range in which new IDs fall.
    private func id(_ number: UInt64) -> String {
        BenchKeys.text(of: [number * (.max / payments), BenchKeys.permuted(number)])
    }
}
