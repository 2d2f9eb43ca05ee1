internal import TenonChecker
internal import TenonCore

extension Check {
    /// A transaction deletes its ranges in all tablets at its version (Rule S10).
    package static let rangesGoAtOnce = Check("ranges are deleted at once")
}

/// The value that a key has at a version.
struct KeyState: Hashable {
    var key: Bytes
    var version: Timestamp
    var value: Bytes?
}

/// The notes of a ledger, which transactions write without conditions and delete by ranges.
///
/// Only the lock on a range orders its deletion with the other uses of a note. The check replays
/// the transactions in the order of their versions, and compares each read.
struct LedgerNotes {
    /// The numbers of the notes among the keys of a room.
    static let numbers = LedgerWorkload.accountsPerRoom..<10

    let keys: [Bytes]
    private let rooms: [KeyRoom]
    /// The effects of each acknowledged transaction.
    private(set) var transactions: [[KeyState]] = []
    var changes: [KeyState] { transactions.flatMap(\.self) }
    /// The effects of the transactions with an unknown outcome, at the version zero.
    private var doubtful: Set<KeyState> = []
    private var reads: [(key: Bytes, version: Timestamp, value: StoredValue?)] = []

    init(in all: [KeyRoom]) {
        rooms = Array(all.prefix(3))
        keys = rooms.flatMap { LedgerNotes.numbers.map($0.key) }
    }

    /// Returns a transaction that reads notes, may delete ranges, and then writes notes.
    func transaction(number: UInt64, _ generator: inout SeededGenerator) -> Transaction {
        let chosen = rooms.shuffled(using: &generator).prefix(1 + Int(generator.below(3)))
        var (gets, writes): ([Operation], [Operation]) = ([], [])
        for room in chosen {
            let drawn = (0..<4).map { _ in generator.pick(Array(LedgerNotes.numbers)) }
            gets.append(.get(key: room.key(drawn[0])))
            if generator.happens(percent: 40) {
                let (first, last) = (min(drawn[1], drawn[2]), max(drawn[1], drawn[2]))
                writes.append(.deleteRange(from: room.key(first), to: room.key(last + 1)))
            }
            writes.append(
                .put(key: room.key(drawn[3]), value: Bytes("note \(number)"), condition: .none))
        }
        return Transaction(conditions: [], then: gets + writes)
    }

    /// Records a read at `version`.
    mutating func saw(_ value: StoredValue?, of key: Bytes, at version: Timestamp) {
        reads.append((key, version, value))
    }

    /// Records a transaction that has ended.
    mutating func note(_ operation: HistoryOperation) {
        guard case .transaction(let transaction) = operation.action, operation.result != .fail
        else { return }
        let version = operation.version ?? .zero
        let effects = keys.compactMap { key in
            transaction.then.last { $0.pair?.key == key || $0.deletedRange?.contains(key) == true }
                .map { KeyState(key: key, version: version, value: $0.pair?.value) }
        }
        guard operation.result == .ok else { return doubtful.formUnion(effects) }
        transactions.append(effects)
        for case (.get(let key), .value(let value)) in zip(transaction.then, operation.results) {
            saw(value, of: key, at: version.previous)
        }
    }

    /// Returns the first read that neither the last change nor a doubtful change explains.
    func violation() -> String? {
        let ordered = Dictionary(grouping: changes.sorted { $0.version < $1.version }, by: \.key)
        for (key, version, value) in reads {
            let last = ordered[key]?.last { $0.version <= version }
            if value?.bytes == last?.value, value == nil || value?.version == last?.version {
                continue
            }
            let isLater = value.map { $0.version > last?.version ?? .zero } ?? true
            if isLater, doubtful.contains(KeyState(key: key, version: .zero, value: value?.bytes)) {
                continue
            }
            return
                "at \(version), \(key) has \(value?.bytes ?? "no value"), but its last change is "
                + (last.map { "\($0)" } ?? "none")
        }
        return nil
    }
}
