import TenonClient

/// The books of a small bank. Any number of processes can keep the same books.
struct Ledger: Sendable {
    struct Account: Codable, Equatable {
        var id: String
        var customer: String
        var iban: String
        /// The amount in cents by which the balance may fall below zero.
        var overdraft: Int64 = 0
    }

    struct Transfer: Codable, Hashable {
        /// The caller's name for the transfer. A repetition has the same name.
        var id: String
        var payer: String
        var payee: String
        var cents: Int64
    }

    /// A line of a statement.
    struct Entry: Codable, Hashable {
        var transfer: String
        var counterparty: String
        /// Negative for the payer.
        var cents: Int64
    }

    enum Refusal: Error, Equatable {
        case invalidTransfer
        case unknownAccount(String)
        case notEnoughMoney
    }

    static let accounts = TenonTable("account", id: \Account.id)
        .unique("iban", \.iban).index("customer", \.customer)
    /// The transfers of which other systems must hear.
    static let outbox = TenonQueue<Transfer>("outbox")

    let keys: Keyspace

    /// Balances have keys of their own, so that transfers adjust them without reading them.
    static func balanceKey(_ account: String) -> TupleKey { TupleKey("balance", account) }
    static func statementKey(_ account: String) -> TupleKey { TupleKey("entry", account) }

    /// Opens an account. Throws `notUnique` if its ID or its IBAN is in use.
    func open(_ account: Account) async throws {
        try await keys.transaction(once: TupleKey("opening", account.id), request: account) { tx in
            try await tx.insert(account, into: Self.accounts)
        }
    }

    /// Moves money exactly once. After an error that is no ``Refusal``, call again.
    func transfer(_ transfer: Transfer) async throws {
        guard transfer.cents > 0, transfer.payer != transfer.payee else {
            throw Refusal.invalidTransfer
        }
        do {
            try await keys.transaction(once: TupleKey("transfer", transfer.id), request: transfer) {
                try await book(transfer, in: $0)
            }
        } catch let error as TenonError
            where error.failedKey == Self.balanceKey(transfer.payer).tenonBytes
        {
            throw Refusal.notEnoughMoney
        }
    }

    private func book(_ transfer: Transfer, in tx: TransactionScope) async throws {
        async let payee = account(transfer.payee, in: tx)
        let payer = try await account(transfer.payer, in: tx)
        let (from, to, cents) = (payer.id, try await payee.id, transfer.cents)
        tx.adjust(Self.balanceKey(from), by: -cents, within: -payer.overdraft ... .max)
        tx.adjust(Self.balanceKey(to), by: cents)
        for (owner, other, cents) in [(from, to, -cents), (to, from, cents)] {
            let entry = Entry(transfer: transfer.id, counterparty: other, cents: cents)
            try tx.append(to: Self.statementKey(owner), json: entry)
        }
        try tx.enqueue(transfer, in: Self.outbox)
    }

    private func account(_ id: String, in scope: some ReadScope) async throws -> Account {
        guard let account = try await scope.get(id, from: Self.accounts) else {
            throw Refusal.unknownAccount(id)
        }
        return account
    }

    /// Returns a page of an account's statement, the newest entry first.
    func statement(of account: String, limit: Int = 20, after cursor: PageCursor? = nil)
        async throws -> (entries: [Entry], next: PageCursor?)
    {
        let range = ScanRange(prefix: Self.statementKey(account), isReversed: true)
        let page = try await keys.page(range, limit: limit, after: cursor)
        return (try page.values(as: Entry.self), page.next)
    }

    /// Returns the balance of each account of a customer, all at one instant.
    func balances(of customer: String) async throws -> [String: Int64] {
        try await keys.transaction { tx in
            let ids = try await tx.find(in: Self.accounts, where: \.customer, is: customer).map(
                \.id)
            let values = try await tx.getMany(ids.map(Self.balanceKey))
            let amounts = try values.map { try $0?.decoded(as: Int64.self) ?? 0 }
            return Dictionary(uniqueKeysWithValues: zip(ids, amounts))
        }
    }

    /// Returns the sum of all balances, which must be zero.
    func audit() async throws -> Int64 {
        try await keys.snapshot(of: [TupleKey("balance")]) { snapshot in
            try await snapshot.scan(prefix: TupleKey("balance"))
                .reduce(0) { try $0 + $1.value.decoded(as: Int64.self) }
        }
    }

    /// Reports each transfer at least once, until the task is cancelled.
    func publish(_ send: @escaping @Sendable (Transfer) async throws -> Void) async throws {
        try await keys.consume(Self.outbox) { try await send($0.message) }
    }
}
