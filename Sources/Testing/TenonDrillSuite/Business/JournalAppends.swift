import TenonClient
import TenonCore

/// Appends entries to journals. Each entry has the next number, and is written only if its key has
/// no value.
///
/// An acknowledged entry never disappears. If the outcome of an append is unknown, the next append
/// repeats the entry. The repetition either writes the entry, or finds the entry in its place.
final class JournalAppends: BusinessLoad {
    let scenario = BusinessScenario.journal
    let journal = BusinessJournal([])
    private let store: any BusinessStore
    private let books: Locked<[Book]>

    /// A journal. Only a single client at a time writes to a journal.
    private struct Book: Sendable {
        let prefix: String
        /// The number of the next entry. All entries with lower numbers are known to exist.
        var next = 1
        var isBusy = false
    }

    init(_ store: any BusinessStore, _ homes: [String]) {
        self.store = store
        let writers = BusinessScenario.journal.clients
        books = Locked(
            homes.flatMap { home in
                (0..<writers).map { Book(prefix: "\(home)\($0)-") }
            })
    }

    func prepare() async throws(TenonError) {}

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        guard let place = take(Int(random.below(UInt64(books.withLock { $0.count })))) else {
            return
        }
        defer { books.withLock { $0[place].isBusy = false } }
        let (prefix, number) = books.withLock { ($0[place].prefix, $0[place].next) }
        let value = JournalAppends.entry(number, of: prefix)
        do throws(TenonError) {
            try await store.putIfAbsent(JournalAppends.key(number, of: prefix), value)
        } catch {
            // The entry exists, because an earlier append wrote it and its answer was lost.
            guard error.kind == .conditionFailed else { throw error }
            journal.check(error.current?.bytes == value, "entry \(number) of \(prefix) is another")
        }
        books.withLock { $0[place].next = number + 1 }
    }

    /// Reserves the first free journal from `start` on, and returns its place. Returns nil if all
    /// journals are busy.
    private func take(_ start: Int) -> Int? {
        books.withLock { books in
            for step in books.indices {
                let place = (start + step) % books.count
                if !books[place].isBusy {
                    books[place].isBusy = true
                    return place
                }
            }
            return nil
        }
    }

    /// Checks that all known entries exist, in their order. A journal may have one more entry,
    /// whose outcome was unknown.
    func settle() async throws(TenonError) {
        for book in books.withLock({ $0 }) {
            let items = try await store.all(book.prefix).items
            for (number, item) in zip(1..., items) {
                journal.check(
                    item.key == JournalAppends.key(number, of: book.prefix)
                        && item.value.bytes == JournalAppends.entry(number, of: book.prefix),
                    "entry \(number) of \(book.prefix) is missing or another")
            }
            journal.check(
                items.count == book.next - 1 || items.count == book.next,
                "\(book.prefix) has \(items.count) entries of \(book.next - 1) known")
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
