import Synchronization
import TenonChecker
import TenonClient
import TenonCore

/// Moves money between accounts in different tablets (Rule S10). In a drill with cities, each
/// tablet has another home.
///
/// The sum of all balances never changes, at any version. At the end, ``TransactionCheck`` searches
/// all reads and transfers for a cycle.
final class Clearing: BusinessLoad {
    let scenario = BusinessScenario.clearing
    let journal = BusinessJournal([])
    private let store: any BusinessStore
    /// The accounts. Neighbors in this list are in different tablets.
    private let accounts: [Bytes]
    /// The number of values so far. Each value is a balance and its number, so values are unique.
    private let values = Atomic(0)

    private static let accountsPerTablet = 10
    private static let openingBalance = 1_000
    /// One in this number of operations checks the sum, on average.
    private static let stepsOfCheck: UInt64 = 10

    /// - Parameter prefixes: A key prefix in each tablet.
    init(_ store: any BusinessStore, _ prefixes: [Bytes]) {
        self.store = store
        accounts = (0..<Clearing.accountsPerTablet).flatMap { number in
            prefixes.map { Bytes($0.array + "clearing-\(number)".utf8) }
        }
    }

    func prepare() async throws(TenonError) {
        try await commit(accounts.map { ($0, nil, Clearing.openingBalance) })
    }

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        let first = Int(random.below(UInt64(accounts.count)))
        let keys = [accounts[first], accounts[(first + 1) % accounts.count]]
        let found = try await read(keys).compactMap(\.self)
        guard found.count == 2 else { return journal.check(false, "one of \(keys) is gone") }
        if random.below(Clearing.stepsOfCheck) == 0 {
            let version = max(found[0].version, found[1].version)
            return checkSum(of: try await store.values(of: accounts, at: version))
        }
        let amount = Int(random.below(201)) - 100
        try await commit([
            (keys[0], found[0].bytes, Clearing.balance(found[0]) - amount),
            (keys[1], found[1].bytes, Clearing.balance(found[1]) + amount),
        ])
    }

    func settle() async throws(TenonError) {
        checkSum(of: try await read(accounts))
        let violation = TransactionCheck.violation(in: journal.history)
        journal.check(violation == nil, violation ?? "")
    }

    private func checkSum(of values: [StoredValue?]) {
        let sum = values.reduce(0) { $0 + ($1.map(Clearing.balance) ?? 0) }
        let expected = accounts.count * Clearing.openingBalance
        journal.check(sum == expected, "all accounts hold \(sum), not \(expected)")
    }

    private func read(_ keys: [Bytes]) async throws(TenonError) -> [StoredValue?] {
        let sentAt = DrillClock.now
        let found = try await store.values(of: keys, at: nil)
        let operations = zip(keys, found).map { key, value in
            HistoryOperation(
                worker: 0, sentAt: sentAt, answeredAt: DrillClock.now, action: .get(key: key),
                result: .ok, read: value.map { .value($0.bytes) } ?? .absent)
        }
        journal.record { $0 += operations }
        return found
    }

    /// Sets balances, on the condition that each account still has its previous value.
    private func commit(_ changes: [(key: Bytes, previous: Bytes?, balance: Int)])
        async throws(TenonError)
    {
        let transaction = Transaction(
            conditions: changes.map {
                KeyCondition(key: $0.key, condition: $0.previous.map { .value($0) } ?? .absent)
            },
            then: changes.map {
                let number = values.add(1, ordering: .relaxed).newValue
                return .put(key: $0.key, value: Bytes("\($0.balance) \(number)"), condition: .none)
            })
        var operation = HistoryOperation(
            worker: 0, sentAt: DrillClock.now, answeredAt: nil, action: .transaction(transaction),
            result: .unknown)
        defer { journal.record { [operation] in $0.append(operation) } }
        do {
            operation.succeeded = try await store.commit(
                if: transaction.conditions, then: transaction.then)
            operation.result = .ok
            operation.answeredAt = DrillClock.now
        } catch {
            if error.outcome == .notApplied { operation.result = .fail }
            throw error
        }
    }

    private static func balance(_ value: StoredValue) -> Int {
        value.text?.split(separator: " ").first.flatMap { Int($0) } ?? 0
    }
}
