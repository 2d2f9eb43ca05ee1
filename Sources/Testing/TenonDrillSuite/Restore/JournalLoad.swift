import TenonClient
import TenonCore

/// The load of the drill `restore`. Each transaction appends to a journal in one tablet, and changes
/// an account in another tablet.
struct JournalLoad: Sendable {
    /// An acknowledged key of the journal.
    typealias Entry = (key: Bytes, version: Version)

    private static let workers = 16
    private static let accounts: UInt64 = 1_000

    let keyspace: Keyspace
    let seed: UInt64

    /// Writes records of 1,000 random bytes, in all tablets.
    func fill(bytes: Int) async throws {
        let (batches, letters) = (bytes / 1_000_000 + 1, ["0", "A", "V", "s"])
        let _: [Never] = try await Workers.collect(from: letters.count) { place in
            var random = SeededGenerator(seed: seed &+ UInt64(place))
            for batch in stride(from: place, to: batches, by: letters.count) {
                let records = (0..<1_000).map { number in
                    let name = hexadecimal(UInt64(batch * 1_000 + number), digits: 10)
                    return (
                        key: Bytes("\(letters[place])/\(name)"), value: random.value(words: 125)
                    )
                }
                try await keyspace.putMany(records, timeout: .seconds(120))
            }
            return []
        }
    }

    /// Writes until the task is cancelled, and returns the acknowledged entries.
    func run() async throws -> [Entry] {
        try await Workers.collect(from: JournalLoad.workers) { await work(as: $0) }
    }

    private func work(as worker: Int) async -> [Entry] {
        var (random, entries) = (SeededGenerator(seed: seed &+ UInt64(worker)), [Entry]())
        for number in 0... {
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { break }
            let key = Bytes("journal/\(worker)/\(number)")
            let account = "1/account/\(random.below(JournalLoad.accounts))"
            let value = random.value(words: 12)
            let change: TransactionStep =
                switch random.below(10) {
                case 0: .delete(account)
                case 1: .deleteRange(prefix: account)
                default: .put(account, value)
                }
            // A write that has failed is no promise, so the drill does not look for it.
            if let result = try? await keyspace.transaction(then: [.put(key, value), change]) {
                entries.append((key, result.version))
            }
        }
        return entries
    }
}
