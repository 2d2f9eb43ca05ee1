import TenonCore
import TenonClient

/// The load of the drill `restore`. Each transaction appends to a journal in one tablet, and changes
/// an account in another tablet.
final class JournalLoad: Sendable {
    private static let workers = 16
    private static let accounts: UInt64 = 1_000

    /// The journal's keys that were acknowledged, with their versions.
    private let journal = Locked<[(key: Bytes, version: Version)]>([])

    var acknowledged: [(key: Bytes, version: Version)] { journal.withLock { $0 } }

    /// Writes records of 1,000 random bytes, in all tablets.
    static func fill(_ keyspace: Keyspace, bytes: Int, seed: UInt64) async throws {
        let batches = bytes / 1_000_000 + 1
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (place, letter) in ["0", "A", "V", "s"].enumerated() {
                group.addTask {
                    var random = SeededGenerator(seed: seed &+ UInt64(place))
                    for batch in stride(from: place, to: batches, by: 4) {
                        let records = (0..<1_000).map { number in
                            let key =
                                "\(letter)/\(hexadecimal(UInt64(batch * 1_000 + number), digits: 10))"
                            return (key: Bytes(key), value: value(words: 125, &random))
                        }
                        try await keyspace.putMany(records, timeout: .seconds(120))
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    private static func value(words: Int, _ random: inout SeededGenerator) -> Bytes {
        var writer = ByteWriter(capacity: 8 * words)
        for _ in 0..<words { writer.uint64(random.next()) }
        return Bytes(writer.take())
    }

    /// Writes until the task is cancelled.
    func run(on keyspace: Keyspace, seed: UInt64) async {
        await withTaskGroup(of: Void.self) { group in
            for worker in 0..<JournalLoad.workers {
                group.addTask { await self.work(worker, keyspace, seed: seed &+ UInt64(worker)) }
            }
        }
    }

    private func work(_ worker: Int, _ keyspace: Keyspace, seed: UInt64) async {
        var random = SeededGenerator(seed: seed)
        for number in 0... {
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return }
            let key = Bytes("journal/\(worker)/\(number)")
            let account = "1/account/\(random.below(JournalLoad.accounts))"
            let value = JournalLoad.value(words: 12, &random)
            let change: TransactionStep =
                switch random.below(10) {
                case 0: .delete(account)
                case 1: .deleteRange(prefix: account)
                default: .put(account, value)
                }
            // A write that has failed is no promise, so the drill does not look for it.
            if let result = try? await keyspace.transaction(then: [.put(key, value), change]) {
                journal.withLock { $0.append((key, result.version)) }
            }
        }
    }
}
