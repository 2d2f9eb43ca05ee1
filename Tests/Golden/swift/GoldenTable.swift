import FoundationEssentials
import TenonClient

/// A table with two indexes from its first write, a dropped index, and one that was built later.
struct GoldenTable {
    private struct Account: Codable, Equatable {
        var id: Int
        var customer: String
        var iban: String?
        var opened: Date
        var balance: Decimal

        var opening: TupleKey { TupleKey(customer, opened) }

        init(_ id: Int) {
            self.id = id
            customer = "c\(id % 3)"
            iban = id % 4 == 0 ? nil : "DE\(id)"
            opened = Date(timeIntervalSince1970: 1_700_000_000.5 + Double(id))
            balance = Decimal(id) / 100 + 9_007_199_254_740_993
        }
    }

    let keys: Keyspace

    private var first: TenonTable<Int, Account> {
        TenonTable("account", id: \Account.id).unique("iban", \.iban).index("customer", \.customer)
    }
    private var table: TenonTable<Int, Account> { first.index("opening", \.opening) }
    private var accounts: [Account] { (1...12).map(Account.init) }

    func write() async throws {
        let wider = first.index("opened", \.opened)
        try await keys.transaction { tx in
            for account in accounts + [Account(13)] { try await tx.insert(account, into: wider) }
        }
        try await keys.transaction { try await $0.delete(13, from: wider) }
        try await keys.dropIndex("opened", of: wider)
        try await keys.buildIndexes(of: table)
    }

    func read() async throws {
        try require(await keys.page(table.records, limit: 99).values(as: Account.self), accounts)
        for account in accounts {
            try require(await find(\.opening, account.opening), [account])
            try require(await find(\.iban, account.iban), account.iban == nil ? [] : [account])
            try require(
                await find(\.customer, account.customer),
                accounts.filter { $0.customer == account.customer })
        }
        var twin = Account(14)
        twin.iban = "DE1"
        try await require(refusal: .notUnique) {
            try await keys.transaction { try await $0.insert(twin, into: table) }
        }
        try await require(refusal: .invalid) {
            try await keys.transaction { try await $0.insert(Account(14), into: first) }
        }
    }

    /// Gives the IBAN of a deleted account to another one.
    func change() async throws {
        var heir = Account(2)
        heir.iban = "DE1"
        try await keys.transaction { tx in
            try await tx.delete(1, from: table)
            try await tx.put(heir, into: table)
        }
        try require(await find(\.iban, "DE1"), [heir])
        try require(await find(\.iban, "DE2"), [])
        try require(await find(\.customer, "c1").map(\.id), [4, 7, 10])
    }

    private func find<Value: KeyPart>(_ path: KeyPath<Account, Value>, _ value: Value) async throws
        -> [Account]
    {
        try await keys.transaction { try await $0.find(in: table, where: path, is: value) }
    }
}
