import TenonClient
import TenonCore

/// Reads the history of a range key by key: the value at a version, and the later writes.
struct KeyWrites {
    /// A value with the end of its lifetime.
    struct Value: Hashable, Sendable {
        var bytes: Bytes
        var due: Timestamp?
    }

    struct Write {
        var version: Timestamp
        /// Nil for a deletion.
        var value: Value?
    }

    /// The largest size of the writes of one key, in bytes.
    private static let keyBytesMax = 256 << 20

    private let keys: KeyInterval
    private var items: RunMerge
    private var fold: ValueFold
    /// The later deletions of ranges that begin at or before the current key.
    private var deletions: [(version: Timestamp, end: Bytes?)] = []
    private let lastChosen: Timestamp
    private let laterMax: Int

    /// - Parameters:
    ///   - lastChosen: the version up to which all writes matter.
    ///   - laterMax: the number of writes of a key that matter after this version.
    init(
        of keys: KeyInterval, after start: Timestamp, through present: Timestamp,
        in history: KeyspaceHistory, lastChosen: Timestamp, laterMax: Int
    ) {
        self.keys = keys
        self.lastChosen = lastChosen
        self.laterMax = laterMax
        (items, fold) = history.items(of: keys, from: start, through: present)
    }

    /// Returns the next key with later writes, the oldest first; nil after the last key.
    mutating func next() async throws -> (key: Bytes, first: Value?, writes: [Write])? {
        while let key = try await items.nextKey() {
            try Task.checkCancellation()
            let own = try await takeWrites(of: key)
            let first = fold.record(of: key).map { Value(bytes: $0.value, due: $0.due) }
            deletions.removeAll { $0.end.map { $0 <= key } ?? false }
            guard key >= keys.lower, !own.isEmpty || !deletions.isEmpty else { continue }
            return (key, first, ordered(own + deletions.map { Write(version: $0.version) }))
        }
        return nil
    }

    private mutating func takeWrites(of key: Bytes) async throws -> [Write] {
        var (writes, dues) = ([Write](), [Timestamp: Timestamp]())
        var (bytes, bytesOfTrim) = (0, 1 << 20)
        fold.begin(key)
        while let (item, base) = try await items.take(key) {
            fold.add(item, from: base)
            guard item.version > fold.version else { continue }
            switch item.content {
            case .expiry(let due): if item.version <= lastChosen { dues[item.version] = due }
            case .deleteRange(let end): deletions.append((item.version, end?.compacted()))
            case .delete: writes.append(Write(version: item.version))
            case .put(let value):
                writes.append(Write(version: item.version, value: Value(bytes: value)))
            }
            bytes += item.byteCount
            guard bytes > bytesOfTrim else { continue }
            bytes = try trim(&writes, of: key)
            bytesOfTrim = max(bytesOfTrim, 2 * bytes)
        }
        return writes.map { write in
            let value = write.value.map { Value(bytes: $0.bytes, due: dues[write.version]) }
            return Write(version: write.version, value: value)
        }
    }

    /// Drops the writes of a busy key that do not matter. Returns the size of the others.
    private func trim(_ writes: inout [Write], of key: Bytes) throws -> Int {
        writes = ordered(writes)
        for place in writes.indices {
            let own = writes[place].value?.bytes.compacted()
            writes[place].value = own.map { Value(bytes: $0) }
        }
        let bytes = writes.reduce(0) {
            $0 + MemoryLayout<Write>.stride + ($1.value?.bytes.count ?? 0)
        }
        guard bytes <= Self.keyBytesMax else {
            throw BackupError(
                .refused,
                "the key \(key) has too many versions in the chosen time: undo its newest part first"
            )
        }
        return bytes
    }

    /// Returns the writes that matter, one for each version. Parts and pages can repeat a write, and
    /// a put survives a deletion of its own version.
    private func ordered(_ writes: [Write]) -> [Write] {
        guard writes.count > 1 else { return writes }
        var (result, later) = ([Write](), 0)
        let sorted = writes.sorted {
            ($0.version, $0.value == nil ? 1 : 0) < ($1.version, $1.value == nil ? 1 : 0)
        }
        for write in sorted where write.version != result.last?.version {
            if write.version > lastChosen { later += 1 }
            guard later <= laterMax else { break }
            result.append(write)
        }
        return result
    }
}
