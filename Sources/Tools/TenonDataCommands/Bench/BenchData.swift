import TenonClient
import TenonCore
import TenonTerminal

/// The work before and after the measurement: storing the keys, and reading the values back.
struct BenchData: Sendable {
    let keyspace: Keyspace
    let keys: BenchKeys

    private static let keysOfReadMax = 512
    private static let readsInFlight = 8

    private var keysOfRead: Int {
        BenchFill.batchCount(ofSize: keys.valueSize, limit: BenchData.keysOfReadMax)
    }

    /// Keeps the stock of the room true for a run that writes values of its size.
    ///
    /// - Parameter fills: whether the run reads, so that all keys must exist. A sample cannot show
    ///   this, because a short run of puts leaves a few gaps. It shows keys that were deleted.
    func prepare(_ room: BenchRoom, fills: Bool) async throws {
        var stock = try await room.stock()
        if let size = stock?.valueSize, size != keys.valueSize {
            stock = nil
            try await room.setStock(nil)
        }
        guard fills else { return }
        if let stock, stock.count >= keys.count, try await !needsValues() { return }
        try await fillIn()
        try await room.setStock(BenchRoom.Stock(count: keys.count, valueSize: keys.valueSize))
    }

    /// Stores all keys again, and returns their versions.
    func refill(_ room: BenchRoom) async throws -> [Version] {
        try await prepare(room, fills: false)
        var versions = [Version](repeating: .zero, count: Int(keys.count))
        try await fillIn { first, stored in
            versions.replaceSubrange(Int(first)..<Int(first) + stored.count, with: stored)
        }
        return versions
    }

    private func fillIn(stored: (UInt64, [Version]) -> Void = { _, _ in }) async throws {
        try await BenchFill(keyspace: keyspace, recordBytes: keys.valueSize).store(
            keys.count, "keys", record: { (keys.key($0), keys.value($0, sequence: 0)) },
            stored: stored)
    }

    private func needsValues() async throws(TenonError) -> Bool {
        let step = max(1, keys.count / UInt64(keysOfRead))
        let sample = stride(from: 0, to: keys.count, by: Int(step)).map { $0 } + [keys.count - 1]
        return try await keyspace.readMany(sample.map(keys.key)).contains {
            $0.value?.bytes.count != keys.valueSize
        }
    }

    /// The result of reading the values back.
    struct Comparison: Sendable {
        var compared = 0
        /// Missing values, values that the benchmark never wrote, and values older than an
        /// acknowledged write.
        var mismatches = 0
        /// The change of the sum of all accounts; nil if the sum was not checked.
        var sumChange: Int64?
    }

    /// Reads back every written key, and checks the value. The value must belong to this key, and
    /// must not be older than the newest acknowledged write.
    func compare(_ written: [BenchWorker.Written]) async throws -> Comparison {
        var newest: [UInt64: Version] = [:]
        for write in written {
            newest[write.place] = max(newest[write.place] ?? .zero, write.version)
        }
        let places = newest.keys.sorted()
        return try await withThrowingTaskGroup(of: Comparison.self) { group in
            var sum = Comparison()
            var running = 0
            for start in stride(from: 0, to: places.count, by: keysOfRead) {
                let part = places[start..<min(places.count, start + keysOfRead)]
                let expected = part.map { ($0, newest[$0] ?? .zero) }
                if running == BenchData.readsInFlight, let found = try await group.next() {
                    running -= 1
                    sum.add(found)
                    Console.progress("compared: \(sum.compared) of \(places.count) keys")
                }
                running += 1
                group.addTask { try await compare(part: expected) }
            }
            for try await found in group { sum.add(found) }
            Console.progressEnded()
            return sum
        }
    }

    private func compare(
        part: [(place: UInt64, version: Version)]
    ) async throws(TenonError) -> Comparison {
        let values = try await keyspace.readMany(
            part.map { keys.key($0.place) }, timeout: .seconds(60)
        ).map(\.value)
        var found = Comparison()
        for (expected, value) in zip(part, values) {
            found.compared += 1
            guard let value, value.version >= expected.version,
                keys.isOurs(value.bytes, at: expected.place)
            else {
                found.mismatches += 1
                continue
            }
        }
        return found
    }
}

extension BenchData {
    /// The largest number of accounts whose sum is checked. The check also reads unused accounts.
    static let accountsMax: UInt64 = 10_000_000

    /// The result of one pass over all accounts.
    struct Balance: Equatable, Sendable {
        /// The number of accounts that have a value.
        private(set) var accounts = 0
        private(set) var sum: Int64 = 0
        /// A hash of the versions, which changes with each write.
        private var versions = 0

        /// Adds an account. A value that is no number counts as 0, because no transfer changes it.
        mutating func add(_ value: Bytes, version: Version) {
            accounts += 1
            sum &+= Addition.number(in: value) ?? 0
            versions &+= version.hashValue
        }

        /// Returns the result of two equal passes in a row; nil if three passes have no such pair.
        ///
        /// A single pass could see half of a late transfer, whose call has timed out. A pass at a
        /// fixed version could take longer than the retention.
        static func settled(_ pass: () async throws -> Balance) async rethrows -> Balance? {
            var last: Balance?
            for _ in 0..<3 {
                let next = try await pass()
                if next == last { return next }
                last = next
            }
            return nil
        }
    }

    /// Returns the key of the account with a number.
    typealias AccountKey = @Sendable (UInt64) -> Bytes

    /// Returns the balance at one moment; nil if the accounts keep changing, or are too many.
    func settledBalance(of account: @escaping AccountKey) async throws -> Balance? {
        guard keys.count <= BenchData.accountsMax else { return nil }
        defer { Console.progressEnded() }
        return try await Balance.settled { try await readBalance(of: account) }
    }

    /// Compares the sum of the accounts with an earlier one, if both are known.
    func compareSum(of account: @escaping AccountKey, with opening: Balance?) async throws
        -> Comparison
    {
        guard let opening, let closing = try await settledBalance(of: account) else {
            return Comparison()
        }
        return Comparison(from: opening, to: closing)
    }

    private func readBalance(of account: @escaping AccountKey) async throws -> Balance {
        try await withThrowingTaskGroup(of: [StoredValue].self) { group in
            var balance = Balance()
            let starts = stride(from: 0, to: keys.count, by: BenchData.keysOfReadMax)
            for (number, start) in starts.enumerated() {
                if number >= BenchData.readsInFlight, let values = try await group.next() {
                    for value in values { balance.add(value.bytes, version: value.version) }
                    Console.progress("adding up: \(start) of \(keys.count) accounts")
                }
                let places = start..<min(keys.count, start + UInt64(BenchData.keysOfReadMax))
                group.addTask {
                    try await keyspace.readMany(places.map(account), timeout: .seconds(60))
                        .compactMap(\.value)
                }
            }
            for try await values in group {
                for value in values { balance.add(value.bytes, version: value.version) }
            }
            return balance
        }
    }
}

extension BenchData.Comparison {
    /// Compares two sums. After a run with more keys, the opening sum need not be 0.
    init(from opening: BenchData.Balance, to closing: BenchData.Balance) {
        self.init(compared: closing.accounts, sumChange: closing.sum &- opening.sum)
    }

    /// Adds the counts of another comparison.
    mutating func add(_ other: BenchData.Comparison) {
        compared += other.compared
        mismatches += other.mismatches
    }
}
