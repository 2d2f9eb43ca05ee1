import TenonCore
import TenonKV
import TenonStore
import TenonWaiting

/// The keys that entries will read when they are applied, and the facts about these keys.
///
/// The replica loads the blocks while Raft still replicates the entries. So a committed entry
/// rarely waits for the disk (Rule S9).
struct FetchedAhead {
    /// The reads of an entry.
    struct Element {
        let term: Term
        let reads: ReadSet
        /// Whether a job is loading missing blocks.
        var isLoading = false
        /// The bytes of ``reads`` that count towards the sum of all entries.
        fileprivate var bytes = 0

        init(term: Term, reads: ReadSet) {
            self.term = term
            self.reads = reads
        }

        init(_ entry: Entry) { self.init(term: entry.term, reads: ReadSet(KeyRead.all(of: entry))) }
    }

    /// Bytes of facts that are kept for later entries. Above this bound, the replica looks for the
    /// blocks of an entry only when the entry is next to apply.
    private static let bytesMax = 4 << 20
    /// The largest number of entries for which blocks are loaded early.
    private static let entriesMax = 8_192

    /// The elements by index. If another leader replaces an entry, the new element replaces the old
    /// element.
    private var elements: [LogIndex: Element] = [:]
    private var bytes = 0
    /// Consecutive entries of one term that read nothing. They need no elements.
    private var plain = (term: Term.zero, first: LogIndex.zero, last: LogIndex.zero)

    /// Whether the reads of an entry are known.
    func knows(_ entry: Entry) -> Bool {
        isPlain(entry.index, entry.term) || element(entry.index, entry.term) != nil
    }

    private func isPlain(_ index: LogIndex, _ term: Term) -> Bool {
        term == plain.term && plain.first <= index && index <= plain.last
    }

    /// Notes that an entry reads nothing. Returns false if it needs an element anyway, because
    /// earlier entries that read nothing are not applied yet.
    mutating func notePlain(_ index: LogIndex, _ term: Term) -> Bool {
        if term == plain.term, index == plain.last.next {
            plain.last = index
        } else if plain.first > plain.last || term != plain.term {
            plain = (term, index, index)
        }
        return isPlain(index, term)
    }

    /// Returns the element for the apply of an entry.
    func elementForApply(of entry: Entry) -> Element {
        element(entry.index, entry.term)
            ?? (isPlain(entry.index, entry.term)
                ? Element(term: entry.term, reads: ReadSet()) : Element(entry))
    }

    /// Returns the element of an entry; nil if there is none for this index and term.
    func element(_ index: LogIndex, _ term: Term) -> Element? {
        guard let element = elements[index], element.term == term else { return nil }
        return element
    }

    /// Whether blocks may be loaded early for another entry.
    var hasRoom: Bool {
        elements.count < FetchedAhead.entriesMax && bytes < FetchedAhead.bytesMax
    }

    mutating func set(_ element: Element, at index: LogIndex) {
        bytes -= elements[index]?.bytes ?? 0
        var element = element
        element.bytes = element.reads.bytes
        bytes += element.bytes
        elements[index] = element
    }

    /// Removes the element of an entry that was applied.
    mutating func remove(_ index: LogIndex) {
        if index >= plain.first { plain.first = index.next }
        guard !elements.isEmpty else { return }
        bytes -= elements.removeValue(forKey: index)?.bytes ?? 0
        precondition(
            bytes == 0 || bytes > 0 && !elements.isEmpty,
            "\(bytes) B of facts are counted for \(elements.count) entries")
    }

    mutating func removeAll() { self = FetchedAhead() }
}

/// Writes that are not proposed yet, because blocks of the keys that they read are missing.
struct FetchingWrites {
    struct Write {
        var command: Bytes
        var reads: ReadSet
        var waiter: RequestWaiter
    }

    /// The largest number of waiting writes. Further writes are refused as `overloaded`, because
    /// the disk is too slow for them.
    private static let writesMax = 4_096
    /// The largest sum of the bytes of commands, facts and missing blocks. The oldest write may
    /// exceed this bound, so that large writes cannot push each other out for ever.
    private static let bytesMax = 64 << 20

    private var writes: [UInt64: (write: Write, bytes: Int)] = [:]
    private var bytes = 0
    /// Bytes of the commands of all waiting writes, without their blocks.
    private(set) var commandBytes = 0
    private var nextNumber: UInt64 = 1

    /// Keeps a write until `read` has loaded the missing blocks.
    ///
    /// - Parameter earlier: the number that the write got for an earlier load, and keeps.
    /// - Returns: the number of the write; nil if too many writes wait already.
    mutating func add(_ write: Write, for read: BlockRead, as earlier: UInt64? = nil) -> UInt64? {
        let size = write.command.count + read.bytes + write.reads.bytes
        let number = earlier ?? nextNumber
        guard bytes + size <= FetchingWrites.bytesMax || writes.keys.allSatisfy({ $0 > number }),
            writes.count < FetchingWrites.writesMax
        else { return nil }
        nextNumber = max(nextNumber, number + 1)
        writes[number] = (write, size)
        bytes += size
        commandBytes += write.command.count
        return number
    }

    mutating func take(_ number: UInt64) -> Write? {
        guard let found = writes.removeValue(forKey: number) else { return nil }
        bytes -= found.bytes
        commandBytes -= found.write.command.count
        precondition(
            bytes == 0 || bytes > 0 && !writes.isEmpty,
            "\(bytes) B are counted for \(writes.count) writes that wait for blocks")
        return found.write
    }

    /// Removes all writes, and returns them in the order in which they were added.
    mutating func removeAll() -> [Write] {
        let all = writes.sorted { $0.key < $1.key }.map(\.value.write)
        writes = [:]
        bytes = 0
        commandBytes = 0
        return all
    }
}
