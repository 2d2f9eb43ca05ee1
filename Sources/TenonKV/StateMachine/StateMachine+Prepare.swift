package import TenonCore
package import TenonStore

extension StateMachine {
    /// Returns the missing blocks of the keys that ``apply(_:blocks:)`` reads for this entry (Rule
    /// S9). On `.needs`, the caller loads them into `blocks` and calls again. Changes nothing.
    ///
    /// A malformed entry is `.ready`, because `apply` reports the error. The number is the same as
    /// that of ``prefetch(_:blocks:)``.
    package func prepare(_ entry: Entry, blocks: PinnedBlocks) -> StoreRead<Int> {
        prefetch(StateMachine.keysRead(by: entry), blocks: blocks)
    }

    /// Returns the keys that an entry reads when it is applied; none for plain puts. The keys are
    /// slices of the entry's payload. A malformed entry reads nothing, because `apply` reports the
    /// error.
    package static func keysRead(by entry: Entry) -> [Bytes] {
        guard entry.kind == .commands else { return [] }
        var keys: [Bytes] = []
        do throws(DecodingError) {
            let batch = try CommandBatch(payload: entry.payload)
            var commands = batch.commandReaders()
            while let command = try commands.next() {
                // One byte decides for most commands: a plain put reads nothing.
                guard try CommandReads.mayRead(command) else { continue }
                keys += try CommandReads.keys(of: command)
            }
        } catch {
            return []
        }
        return keys
    }

    /// Returns the keys that a command reads when it is applied. A malformed command reads nothing.
    package static func keysRead(by command: Bytes) -> [Bytes] {
        do throws(DecodingError) { return try CommandReads.keys(of: command) } catch { return [] }
    }

    /// Returns the missing blocks of `keys`, which a command or an entry will read (Rule S9). If no
    /// block is missing, returns the size of the current values in bytes.
    ///
    /// After `.ready`, an apply with the same `blocks` finds all these keys in memory, as long as
    /// ``Store/contentGeneration`` does not change.
    package func prefetch(_ keys: [Bytes], blocks: PinnedBlocks) -> StoreRead<Int> {
        var missing: BlockRead?
        var valueBytes = 0
        for key in keys {
            switch store.get(.user(key), at: .newest, blocks: blocks) {
            case .needs(let read):
                if missing == nil { missing = read } else { missing?.merge(read) }
            case .ready(let found): valueBytes += found?.bytes.count ?? 0
            }
        }
        return missing.map { .needs($0) } ?? .ready(valueBytes)
    }
}

/// Finds the keys that an encoded command reads when it is applied.
enum CommandReads {
    /// Whether the command can read keys. A put reads its key only if it has a condition, which is
    /// the first byte after the header.
    static func mayRead(_ command: Bytes) throws(DecodingError) -> Bool {
        var reader = ByteReader(command)
        let header = try CommandHeader(from: &reader)
        switch header.kind {
        case .put: return try reader.uint8() != 0
        case .delete, .transaction, .prepare, .expire: return true
        case .deleteRange, .get, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor,
            .contentDigest, .add, .addExpiring,
            .putExpiring, .commit, .abort, .refuse, .forget:
            return false
        }
    }

    static func keys(of command: Bytes) throws(DecodingError) -> [Bytes] {
        var reader = ByteReader(command)
        let header = try CommandHeader(from: &reader)
        return keys(of: try Operation(kind: header.kind, from: &reader))
    }

    /// Returns the keys that an operation reads, possibly with repetitions. For a transaction,
    /// these are the keys of both lists, because only the apply decides which list runs.
    static func keys(of operation: Operation) -> [Bytes] {
        if case .expire(let expiries) = operation { return expiries.map(\.key) }
        guard let transaction = operation.steps else {
            return keyRead(by: operation).map { [$0] } ?? []
        }
        return transaction.conditions.map(\.key) + transaction.then.compactMap(keyRead)
            + transaction.else.compactMap(keyRead)
    }

    /// Returns the key that an operation on a single key reads; nil if it reads none.
    private static func keyRead(by operation: Operation) -> Bytes? {
        switch operation {
        case .put(_, _, .none), .putExpiring: nil
        default: operation.key
        }
    }
}
