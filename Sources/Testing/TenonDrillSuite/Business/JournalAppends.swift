import TenonClient
import TenonCore

/// Appends entries to journals. Each entry has the next number, and is written only if its key has
/// no value.
///
/// An acknowledged entry never disappears. If the outcome of an append is unknown, the next append
/// repeats the entry. The repetition either writes the entry, or finds the entry in its place.
final class JournalAppends: BusinessLoad {
    let scenario = BusinessScenario.journal
    let tally = BusinessTally()
    private let store: any BusinessStore
    private let journals: Locked<[Journal]>

    /// A journal. Only a single client at a time writes to a journal.
    private struct Journal: Sendable {
        let prefix: String
        /// The number of the next entry. All entries with lower numbers are known to exist.
        var next = 1
        var isBusy = false
    }

    init(_ store: any BusinessStore, _ homes: [String]) {
        self.store = store
        let writers = BusinessScenario.journal.clients
        journals = Locked(
            homes.flatMap { home in
                (0..<writers).map { Journal(prefix: "\(home)\($0)-") }
            })
    }

    func prepare() async throws(TenonError) {}

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        guard let place = take(Int(random.below(UInt64(journals.withLock { $0.count })))) else {
            return
        }
        defer { journals.withLock { $0[place].isBusy = false } }
        let (prefix, number) = journals.withLock { ($0[place].prefix, $0[place].next) }
        let value = JournalAppends.entry(number, of: prefix)
        do throws(TenonError) {
            try await store.putIfAbsent(JournalAppends.key(number, of: prefix), value)
        } catch {
            // The entry exists, because an earlier append wrote it and its answer was lost.
            guard error.kind == .conditionFailed else { throw error }
            tally.check(error.current?.bytes == value, "entry \(number) of \(prefix) is another")
        }
        journals.withLock { $0[place].next = number + 1 }
    }

    /// Reserves the first free journal from `start` on, and returns its place. Returns nil if all
    /// journals are busy.
    private func take(_ start: Int) -> Int? {
        journals.withLock { journals in
            for step in journals.indices {
                let place = (start + step) % journals.count
                if !journals[place].isBusy {
                    journals[place].isBusy = true
                    return place
                }
            }
            return nil
        }
    }

    /// Checks that all known entries exist, in their order. A journal may have one more entry,
    /// whose outcome was unknown.
    func settle() async throws(TenonError) {
        for journal in journals.withLock({ $0 }) {
            let items = try await store.all(journal.prefix).items
            for (number, item) in zip(1..., items) {
                tally.check(
                    item.key == JournalAppends.key(number, of: journal.prefix)
                        && item.value.bytes == JournalAppends.entry(number, of: journal.prefix),
                    "entry \(number) of \(journal.prefix) is missing or another")
            }
            tally.check(
                items.count == journal.next - 1 || items.count == journal.next,
                "\(journal.prefix) has \(items.count) entries of \(journal.next - 1) known")
        }
    }

    /// Returns the key of an entry. The keys sort in the order of the entries' numbers.
    private static func key(_ number: Int, of prefix: String) -> Bytes {
        Bytes(prefix + String(1_000_000_000 + number))
    }

    private static func entry(_ number: Int, of prefix: String) -> Bytes {
        Bytes("\(prefix)\(number) of the journal")
    }
}
