// swift-format-ignore-file
// Generated from the documents by `TENON_WRITE=1 swift test --filter GeneratedFileTests`.
import Foundation
import TenonDrills
import TenonMemory
import Testing

// README.md
func example1(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await withTenonClient(endpoints: ["127.0.0.1:7501"]) { tenon in
        let accounts = tenon.keyspace("default")
        let version = try await accounts.put("alice", "100")
        try await accounts.put("alice", "90", if: .version(version))
        for try await account in accounts.scan(prefix: "a") {
            print(account.key.text ?? "", account.value.text ?? "")  // alice 90
        }
    }
}

// Docs/Guides/Drills.md
enum Program2 {
    func `transfers survive the loss of the leader`() async throws {
        try await LocalCluster.withCluster(nodes: 3) { cluster in
            try await cluster.withClient { tenon in
                let accounts = tenon.keyspace("default")
                try await accounts.putMany(["alice": "1000", "bob": "1000"])

                let drill = Drill { accounts in
                    try await transfer(1, from: "alice", to: "bob", in: accounts)
                } fault: { cluster in
                    try await cluster.kill(.leader)
                }
                let report = try await drill.run(on: cluster)

                #expect(report.lostWrites.isEmpty)
                #expect(report.longestGap < .seconds(8))
                let balances = try await accounts.getMany(["alice", "bob"])
                #expect(balances.reduce(0) { $0 + amount($1) } == 2_000)
            }
        }
    }

    /// The operation of the bank: an amount moves from one account to another, or not at all.
    func transfer(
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

    func amount(_ balance: StoredValue?) -> Int { Int(balance?.text ?? "") ?? 0 }
}

// Sources/Client/TenonClient/TenonClient.docc/AppendsAndQueues.md
func example3(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await accounts.transaction { tx in
        tx.adjust("shop/balance", by: 10)
        tx.append(to: "shop/entry/", "10 from alice")
    }
    for try await entry in accounts.scan(prefix: "shop/entry/") { print(entry.value.text ?? "") }
}

// Sources/Client/TenonClient/TenonClient.docc/AppendsAndQueues.md
func example4(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let outbox = TenonQueue<String>("outbox")
    try await accounts.transaction { tx in try tx.enqueue("order 7 is paid", in: outbox) }

    /// Sends all messages, until the task is cancelled.
    func deliver(from bank: Keyspace) async throws {
        try await bank.consume(outbox, workers: 8, lease: .seconds(30)) { job in
            print("sending", job.id, job.message)
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/AppendsAndQueues.md
func example5(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let reminders = TenonQueue<String>("reminders")
    try await accounts.transaction { tx in try await tx.enqueue("bill 7", in: reminders, after: .seconds(3_600)) }
}

// Sources/Client/TenonClient/TenonClient.docc/AppendsAndQueues.md
func example6(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let outbox = TenonQueue<String>("outbox")
    for job in try await accounts.failedJobs(of: outbox) {
        print(job.json, "has failed:", job.reason)
        try await accounts.retry(job, in: outbox)
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example7(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    if let balance = try await accounts.get("alice"), let amount = Int(balance.text ?? "") {
        try await accounts.put("alice", "\(amount - 10)", if: .version(balance.version))
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example8(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    /// Returns false if the account has too little money.
    func withdraw(_ amount: Int, from key: String, in accounts: Keyspace) async throws -> Bool {
        while true {
            guard let balance = try await accounts.get(key), let old = Int(balance.text ?? ""),
                old >= amount
            else { return false }
            do {
                try await accounts.put(key, "\(old - amount)", if: .version(balance.version))
                return true
            } catch let error as TenonError where error.kind == .conditionFailed {
                continue  // Another client changed the balance: read it again.
            }
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example9(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let balances = try await accounts.getMany(["alice", "bob"])
    if let alice = balances[0], let bob = balances[1],
        let fromAlice = Int(alice.text ?? ""), let toBob = Int(bob.text ?? "")
    {
        let result = try await accounts.transaction(
            if: [.key("alice", .version(alice.version)), .key("bob", .version(bob.version))],
            then: [.put("alice", "\(fromAlice - 10)"), .put("bob", "\(toBob + 10)")])
        print(result.succeeded ? "transferred" : "a balance has changed: read both again")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example10(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let transfer = try await accounts.transaction(
        then: [.add(-10, to: "alice", within: 0 ... .max), .add(10, to: "bob")])
    print(transfer.succeeded ? "transferred" : "too little money")
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example11(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let salary = try await accounts.transaction(
        then: [.adjust("employer", by: -3_000, within: 0 ... .max), .adjust("alice", by: 3_000)])
    print(salary.succeeded ? "paid" : "too little money")
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example12(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let fee = try await accounts.transaction { tx in
        let plan = try await tx.get("alice/plan")?.text
        let fee: Int64 = plan == "premium" ? 0 : 2
        tx.add(-10 - fee, to: "alice", within: 0 ... .max)
        tx.add(10, to: "bob")
        tx.add(fee, to: "fees")
        return fee
    }
    print("the fee was \(fee)")
}

// Sources/Client/TenonClient/TenonClient.docc/ConditionsAndTransactions.md
func example13(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Card: Codable {
        var limit: Int
    }

    let isIssued = try await accounts.transaction { tx in
        let cards = try await tx.scan(prefix: "alice/card/").map { try $0.value.decoded(as: Card.self) }
        guard cards.count < 3 else { return false }
        try tx.put("alice/card/4711", json: Card(limit: cards.map(\.limit).min() ?? 500))
        return true
    }
    print(isIssued ? "issued" : "too many cards")
}

// Sources/Client/TenonClient/TenonClient.docc/ExpiryAndLocks.md
func example14(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await accounts.put("session/4711", "alice", expiresIn: .seconds(30))
}

// Sources/Client/TenonClient/TenonClient.docc/ExpiryAndLocks.md
func example15(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let calls = try await accounts.add(1, to: "calls/alice", lifetime: .keep(orSet: .seconds(60)))
    if calls > 100, let wait = try await accounts.getWithLifetime("calls/alice")?.expiresIn {
        print("try again in \(wait)")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ExpiryAndLocks.md
func example16(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await accounts.withLock("lock/interest") { lock in
        let result = try await accounts.transaction(if: [lock.condition], then: [.add(1, to: "alice")])
        print(result.succeeded ? "paid the interest" : "another process has taken over")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/GettingStarted.md
enum Program17 {
    struct Bank {
        static func main() async throws {
            try await withTenonClient(endpoints: ["127.0.0.1:7501"]) { tenon in
                let accounts = tenon.keyspace("default")
                try await accounts.put("alice", "100")
                if let balance = try await accounts.get("alice") {
                    print("alice has", balance.text ?? "bytes that are not text")
                }
            }
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/GettingStarted.md
func example18(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let amount = 100
    try await accounts.put("alice", String(amount))
    let balance = Int(try await accounts.get("alice")?.text ?? "") ?? 0
    print(balance)
}

// Sources/Client/TenonClient/TenonClient.docc/GettingStarted.md
func example19(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Account: Codable {
        var owner: String
        var balance: Int
    }

    try await accounts.put("account/7", json: Account(owner: "Alice", balance: 100))
    let account = try await accounts.get("account/7", as: Account.self)
    print(account?.balance ?? 0)
}

// Sources/Client/TenonClient/TenonClient.docc/GettingStarted.md
func example20(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Account: Codable {
        var owner: String
        var balance: Int
    }

    if let stored = try await accounts.get("account/7") {
        var account = try stored.decoded(as: Account.self)
        account.balance -= 10
        try await accounts.put("account/7", json: account, if: .version(stored.version))
    }
}

// Sources/Client/TenonClient/TenonClient.docc/GettingStarted.md
func example21(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct AccountNumber: BytesConvertible {
        var number: Int
        var tenonBytes: Bytes { Bytes("account/\(number)") }
    }

    try await accounts.put(AccountNumber(number: 8), "50")
}

// Sources/Client/TenonClient/TenonClient.docc/KeysAndTables.md
func example22(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await accounts.put(TupleKey("card", "alice", 17), "active")
    for try await item in accounts.scan(prefix: TupleKey("card", "alice")) {
        print(try TupleKey(bytes: item.key))  // ["card","alice",17]
    }
}

// Sources/Client/TenonClient/TenonClient.docc/KeysAndTables.md
func example23(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Account: Codable {
        var id: Int
        var customer: String
        var iban: String?
    }

    let table = TenonTable("account", id: \Account.id).unique("iban", \.iban).index("customer", \.customer)
    try await accounts.transaction { tx in
        try await tx.insert(Account(id: 7, customer: "alice", iban: "DE01"), into: table)
    }
    let owned = try await accounts.transaction { try await $0.find(in: table, where: \.customer, is: "alice") }
    let page = try await accounts.page(table.records, limit: 20).values(as: Account.self)
    print(owned.count, page.count, try await accounts.get(7, from: table)?.customer ?? "")
}

// Sources/Client/TenonClient/TenonClient.docc/KeysAndTables.md
func example24(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Bill: Codable {
        var id: Int
        var state: String
        var due: Date
        var agenda: TupleKey { TupleKey(state, due) }
    }

    let bills = TenonTable("bill", id: \Bill.id).index("agenda", \.agenda, fields: ["state", IndexField("due", as: .date)])
    let overdue = try await accounts.transaction {
        try await $0.find(in: bills, where: \.agenda, from: TupleKey("open"), to: TupleKey("open", Date.now))
    }
    print(overdue.count)
}

// Sources/Client/TenonClient/TenonClient.docc/ManyCalls.md
func example25(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await withThrowingDiscardingTaskGroup { group in
        for number in 0..<256 {
            group.addTask(executorPreference: tenon.taskExecutor) {
                try await accounts.put("account/\(number)", "0", if: .absent)
            }
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/PaymentService.md
func example26(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    struct Transfer: Codable {
        var id, payer, payee: String
        var cents: Int64
    }

    /// Returns false if the payer has too little money. After an error, call again.
    func book(_ transfer: Transfer, in bank: Keyspace) async throws -> Bool {
        let payer = TupleKey("balance", transfer.payer)
        do {
            try await bank.transaction(once: TupleKey("transfer", transfer.id), request: transfer, keepsDecline: true) { tx in
                tx.adjust(payer, by: -transfer.cents, within: 0 ... .max)
                tx.adjust(TupleKey("balance", transfer.payee), by: transfer.cents)
                try tx.append(to: TupleKey("entry", transfer.payer), json: transfer)
                try tx.append(to: TupleKey("entry", transfer.payee), json: transfer)
                try tx.enqueue(transfer, in: TenonQueue("outbox"))
            }
            return true
        } catch let error as TenonError where error.failedKey == payer.tenonBytes {
            return false
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/PaymentService.md
func example27(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let entries = ScanRange(prefix: TupleKey("entry", "alice"), isReversed: true)
    let page = try await accounts.page(entries, limit: 20)
    print(page.items.count, page.next?.description ?? "no older entries")
}

// Sources/Client/TenonClient/TenonClient.docc/PaymentService.md
func example28(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let sum = try await accounts.snapshot(of: [TupleKey("balance")]) { snapshot in
        try await snapshot.scan(prefix: TupleKey("balance")).reduce(0) { try $0 + $1.value.decoded(as: Int.self) }
    }
    print("all balances add up to \(sum)")
}

// Sources/Client/TenonClient/TenonClient.docc/ReadConsistency.md
func example29(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let newest = try await accounts.get("alice")
    print(newest?.text ?? "")
}

// Sources/Client/TenonClient/TenonClient.docc/ReadConsistency.md
func example30(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let recent = try await accounts.get("alice", staleness: .within(.seconds(2)))
    print(recent?.text ?? "")
}

// Sources/Client/TenonClient/TenonClient.docc/ReadConsistency.md
func example31(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let answer = try await accounts.read("alice", staleness: .any)
    let age = answer.age.duration.map { "at most \($0) old" } ?? "of unknown age"
    print(answer.value?.text ?? "", "is", age)
}

// Sources/Client/TenonClient/TenonClient.docc/ReadConsistency.md
func example32(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let balances = try await accounts.transaction { try await $0.getMany(["alice", "bob"]) }
    print(balances.map { $0?.text ?? "" })
}

// Sources/Client/TenonClient/TenonClient.docc/ReadConsistency.md
func example33(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await accounts.snapshot(of: ["account/", "fees"]) { snapshot in
        for item in try await snapshot.scan(prefix: "account/") { print(item.key, item.value.bytes) }
        print(try await snapshot.get("fees")?.text ?? "0")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ScanningPages.md
func example34(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    for try await item in accounts.scan(prefix: "account/") {
        print(item.key.text ?? "", item.value.text ?? "")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ScanningPages.md
func example35(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    for try await item in accounts.scan(from: "account/100", to: "account/200", isReversed: true) {
        print(item.key.text ?? "")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/ScanningPages.md
func example36(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let range = ScanRange(prefix: "account/")
    var page = try await accounts.page(range, limit: 20)
    if let text = page.next?.description {  // Send this text to the browser.
        page = try await accounts.page(range, limit: 20, after: PageCursor(text))
    }
    print(page.items.count)
}

// Sources/Client/TenonClient/TenonClient.docc/ScanningPages.md
func example37(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let version = try await accounts.holdNewestVersion()
    for prefix in ["account/", "entry/"] {
        for try await item in accounts.scan(prefix: prefix, at: version) { print(item.key) }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TenonClient.md
func example38(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    try await withTenonClient(endpoints: ["127.0.0.1:7501"]) { tenon in
        let accounts = tenon.keyspace("default")
        let version = try await accounts.put("alice", "100")
        try await accounts.put("alice", "90", if: .version(version))
        print(try await accounts.get("alice")?.text ?? "no account")  // 90
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TestingLocally.md
enum Program39 {
    func `a transfer moves money`() async throws {
        try await withMemoryTenon(keyspaces: ["bank"], splitAt: ["m"]) { tenon in
            let bank = tenon.keyspace("bank")
            try await bank.transaction(then: [.add(-10, to: "alice"), .add(10, to: "zoe")])
            #expect(try await bank.get("zoe")?.text == "10")
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TestingLocally.md
enum Program40 {
    func `a payment runs once`(seed: Int) async throws {
        let faults: Set<MemoryFault> = [.loseAnswers, .loseLeader]
        try await withMemoryTenon(seed: UInt64(seed), faults: faults) { tenon, cluster in
            let bank = tenon.keyspace("default")
            for payment in 1...5 {
                while true {
                    do {
                        try await bank.transaction(
                            if: [.key("paid/\(payment)", .absent)],
                            then: [.put("paid/\(payment)", ""), .add(10, to: "shop")])
                        break
                    } catch let error as TenonError where error.outcome == .unknown {
                        continue
                    }
                }
            }
            #expect(try await bank.get("shop")?.text == "50")
            #expect(cluster.count(of: .loseAnswers) > 0)
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TestingLocally.md
enum Program41 {
    func `a session expires`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let sessions = tenon.keyspace("default")
            try await sessions.put("session/4711", "alice", expiresIn: .seconds(3_600))
            try await cluster.advanceTime(by: .seconds(3_600))
            #expect(try await sessions.get("session/4711") == nil)
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TimeoutsAndLimits.md
func example42(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    var configuration = TenonClient.Configuration()
    configuration.timeout = .seconds(2)
    try await withTenonClient(endpoints: ["127.0.0.1:7501"], configuration: configuration) { tenon in
        let accounts = tenon.keyspace("default")
        try await accounts.put("alice", "100", timeout: .milliseconds(500))
    }
}

// Sources/Client/TenonClient/TenonClient.docc/TimeoutsAndLimits.md
func example43(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    do {
        try await accounts.put("alice", "100")
    } catch let error as TenonError
        where error.kind == .overloaded && error.outcome == .notApplied
    {
        try await Task.sleep(for: error.retryAfter ?? .milliseconds(100))
        try await accounts.put("alice", "100")
    }
}

// Sources/Client/TenonClient/TenonClient.docc/UnknownOutcomes.md
func example44(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    /// Withdraws an amount once, even if the caller repeats the call with the same payment number.
    func pay(_ amount: Int64, payment: String, in accounts: Keyspace) async throws {
        try await accounts.transaction(once: "alice/payment/\(payment)", request: amount) { tx in
            tx.add(-amount, to: "alice/balance", within: 0 ... .max)
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/WatchingChanges.md
func example45(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    let changes = try await accounts.watch(prefix: "order/")
    try await accounts.put("order/1", "paid")
    for try await event in changes {
        for case .put(let key, let value) in event.changes { print(key, "is now", value) }
        break  // A real program continues until its task is cancelled.
    }
}

// Sources/Client/TenonClient/TenonClient.docc/WatchingChanges.md
func example46(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    /// Counts the changes of orders. Each change counts once, even if the program restarts.
    func countChanges(in orders: Keyspace) async throws {
        let position = try await orders.get("counter/position").map { try WatchPosition(bytes: $0.bytes) }
        let changes = try await orders.watch(prefix: "order/", after: position)
        for try await event in changes.withProgress(every: .seconds(10)) {
            try await orders.transaction(then: [
                .add(Int64(event.changes.count), to: "counter/changes"),
                .put("counter/position", event.position.bytes),
            ])
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/WatchingChanges.md
func example47(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    /// Keeps a copy of all rates, until the task is cancelled.
    func followRates(in keys: Keyspace, show: ([Bytes: Bytes]) -> Void) async throws {
        let (items, changes) = try await keys.mirror(prefix: "rate/")
        var rates: [Bytes: Bytes] = [:]
        for try await item in items { rates[item.key] = item.value.bytes }
        show(rates)
        for try await event in changes {
            for change in event.changes {
                switch change {
                case .put(let key, let value): rates[key] = value
                case .delete(let key): rates[key] = nil
                case .deleteRange(let from, let to):
                    rates = rates.filter { key, _ in key < from || to.map { key >= $0 } == true }
                }
            }
            show(rates)
        }
    }
}

// Sources/Client/TenonClient/TenonClient.docc/WatchingChanges.md
func example48(_ tenon: TenonClient, _ accounts: Keyspace) async throws {
    for past in try await accounts.history(of: "alice") {
        print(past.version, past.bytes?.text ?? "deleted")
    }
}
