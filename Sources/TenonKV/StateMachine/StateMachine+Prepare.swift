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
        case .delete, .transaction: return true
        case .deleteRange, .get, .raiseHistoryFloor, .raiseRulesFloor, .contentDigest: return false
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
        switch operation {
        case .put(_, _, .none), .deleteRange, .raiseHistoryFloor, .raiseRulesFloor, .contentDigest:
            return []
        case .put(let key, _, _), .delete(let key, _), .get(let key): return [key]
        case .transaction(let transaction):
            var keys = transaction.conditions.map(\.key)
            for operations in [transaction.then, transaction.else] {
                for operation in operations {
                    // A transaction contains no transactions, so no deeper level follows.
                    switch operation {
                    case .put(_, _, .none): continue
                    case .put(let key, _, _), .delete(let key, _), .get(let key): keys.append(key)
                    default: continue
                    }
                }
            }
            return keys
        }
    }
}
