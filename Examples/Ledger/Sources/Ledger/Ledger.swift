import Foundation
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

    /// Money that has left the payer's balance, and waits for its capture.
    struct Hold: Codable {
        var transfer: Transfer
        var expiresAt: Date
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
        /// The hold was never made, or is captured, or has expired.
        case unknownHold(String)
    }

    static let accounts = TenonTable("account", id: \Account.id)
        .unique("iban", \.iban).index("customer", \.customer)
    /// The transfers of which other systems must hear.
    static let outbox = TenonQueue<Transfer>("outbox")

    /// The transfers whose money is set aside.
    static let holds = TenonTable("hold", id: \Hold.transfer.id).index("expiresAt", \.expiresAt)
    /// The IDs of holds. Each is due when its hold expires.
    static let expiries = TenonQueue<String>("expiry")

    let keys: Keyspace

    /// Balances have keys of their own, so that transfers adjust them without reading them.
    static func balanceKey(_ account: String) -> TupleKey { TupleKey("balance", account) }
    static func heldKey(_ account: String) -> TupleKey { TupleKey("balance", account, "held") }
    static func statementKey(_ account: String) -> TupleKey { TupleKey("entry", account) }

    /// Opens an account. Throws `notUnique` if its ID or its IBAN is in use.
    func open(_ account: Account) async throws {
        try await keys.transaction(once: TupleKey("opening", account.id), request: account) { tx in
            try await tx.insert(account, into: Self.accounts)
        }
    }

    /// Moves money exactly once. After an error that is no ``Refusal``, call again.
    func transfer(_ transfer: Transfer) async throws {
        try await debit(transfer, once: TupleKey("transfer", transfer.id)) {
            try credit(transfer, in: $0)
        }
    }

    /// Sets the money of a transfer aside, for `seconds` or until its capture.
    func hold(_ transfer: Transfer, seconds: Int64) async throws {
        let hold = Hold(transfer: transfer, expiresAt: .now + Double(seconds))
        try await debit(transfer, once: TupleKey("holding", transfer.id)) { tx in
            tx.adjust(Self.heldKey(transfer.payer), by: transfer.cents)
            try await tx.insert(hold, into: Self.holds)
            try tx.enqueue(transfer.id, in: Self.expiries, due: hold.expiresAt)
        }
    }

    /// Pays the money of a hold to its payee.
    func capture(_ id: String) async throws {
        try await keys.transaction(once: TupleKey("capture", id), request: id) { tx in
            guard let transfer = try await endHold(id, in: tx) else {
                throw Refusal.unknownHold(id)
            }
            try credit(transfer, in: tx)
        }
    }

    /// Returns the money of expired holds exactly once, until the task is cancelled.
    func expireHolds() async throws {
        try await keys.consume(Self.expiries, workers: 4) { job in
            try await keys.transaction { tx in
                try await tx.finish(job)
                guard let transfer = try await endHold(job.message, in: tx) else { return }
                tx.adjust(Self.balanceKey(transfer.payer), by: transfer.cents)
            }
        }
    }

    /// Returns the holds that expire within `seconds`, the earliest first.
    func holds(expiringWithin seconds: Int64) async throws -> [Hold] {
        let end = Date.now + Double(seconds)
        return try await keys.snapshot(of: [Self.holds]) {
            try await $0.find(in: Self.holds, where: \.expiresAt, from: nil, to: end)
        }
    }

    /// Takes the money from the payer, and runs `rest` in the same transaction. A transfer that was
    /// declined stays declined, even if the payer gets money later.
    private func debit(
        _ transfer: Transfer, once key: TupleKey, _ rest: (TransactionScope) async throws -> Void
    ) async throws {
        guard transfer.cents > 0, transfer.payer != transfer.payee else {
            throw Refusal.invalidTransfer
        }
        let balance = Self.balanceKey(transfer.payer)
        do {
            try await keys.transaction(once: key, request: transfer, keepsDecline: true) { tx in
                async let payee = account(transfer.payee, in: tx)
                let payer = try await account(transfer.payer, in: tx)
                _ = try await payee
                tx.adjust(balance, by: -transfer.cents, within: -payer.overdraft ... .max)
                try await rest(tx)
            }
        } catch let error as TenonError
            where error.kind == .conditionFailed && error.failedKey == balance.tenonBytes
        {
            throw Refusal.notEnoughMoney
        }
    }

    /// Gives the money to the payee, and records the transfer.
    private func credit(_ transfer: Transfer, in tx: TransactionScope) throws {
        let (from, to, cents) = (transfer.payer, transfer.payee, transfer.cents)
        tx.adjust(Self.balanceKey(to), by: cents)
        for (owner, other, cents) in [(from, to, -cents), (to, from, cents)] {
            let entry = Entry(transfer: transfer.id, counterparty: other, cents: cents)
            try tx.append(to: Self.statementKey(owner), json: entry)
        }
        try tx.enqueue(transfer, in: Self.outbox)
    }

    /// Removes a hold, and returns its transfer; nil if there is none.
    private func endHold(_ id: String, in tx: TransactionScope) async throws -> Transfer? {
        guard let transfer = try await tx.get(id, from: Self.holds)?.transfer else { return nil }
        try await tx.delete(id, from: Self.holds)
        tx.adjust(Self.heldKey(transfer.payer), by: -transfer.cents)
        return transfer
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
