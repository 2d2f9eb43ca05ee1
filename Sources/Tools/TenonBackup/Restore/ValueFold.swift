import TenonCore

/// Finds the value that each key had at a version, from the items of a ``RunMerge``.
struct ValueFold {
    typealias Base = (keys: KeyInterval, chain: Coverage.Chain)

    private struct Deletion: HeapElement {
        let version: Timestamp
        let end: Bytes?

        func precedes(_ other: Deletion) -> Bool { version > other.version }
    }

    let version: Timestamp
    /// The ranges from the current key on.
    private var bases: ArraySlice<Base>
    /// The deletions of ranges that begin at or before the current key, the newest first.
    private var deletions = Heap<Deletion>()
    private var newest: BackupItem?
    private var dues: [Timestamp: Timestamp] = [:]

    /// - Parameter bases: sorted ranges that cover all keys.
    init(at version: Timestamp, bases: [Base]) {
        self.version = version
        self.bases = bases[...]
    }

    /// Begins the next key.
    mutating func begin(_ key: Bytes) {
        bases = bases.drop { !$0.keys.contains(key) }
        precondition(!bases.isEmpty, "no base has \(key)")
        newest = nil
        if !dues.isEmpty { dues = [:] }
    }

    private var chain: Coverage.Chain { bases[bases.startIndex].chain }

    /// Takes an item of the current key.
    ///
    /// - Parameter base: the part with values from which the item comes; nil for a change.
    mutating func add(_ item: BackupItem, from base: PartID?) {
        guard item.version <= version else { return }
        switch item.content {
        case .expiry(let due): dues[item.version] = due
        case .deleteRange(let end): deletions.insert(Deletion(version: item.version, end: end))
        case .put, .delete:
            let counts = base.map { $0 == chain.base } ?? (item.version > chain.baseVersion)
            if counts, item.version > newest?.version ?? .zero { newest = item }
        }
    }

    /// Ends the current key. Returns nil if the key had no value.
    mutating func record(of key: Bytes) -> StateReader.Record? {
        while let end = deletions.first?.end, end <= key { deletions.removeFirst() }
        // A write survives a deletion of its own version, because that deletion came first.
        guard let newest, case .put(let value) = newest.content,
            deletions.first?.version ?? .zero <= max(newest.version, chain.baseVersion)
        else { return nil }
        return StateReader.Record(key: key, value: value, due: dues[newest.version])
    }
}
