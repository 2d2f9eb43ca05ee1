package import TenonCore

extension Store {
    /// Continues with other keys. ``nextJob(canBegin:hasTurn:)`` then rewrites all files that have
    /// another key than the current key. Running jobs keep their keys.
    package func use(keyring: (any Keyring)?) {
        guard let keyring else { return }
        folder.keyring = keyring.succeeding(folder.currentKey)
        rekeying.keysChanged()
    }

    /// The bytes of the tables under each key. The keys of the manifest and of running jobs count
    /// with one byte. Checkpoints and a snapshot that is being received do not count.
    ///
    /// - Complexity: O(tables).
    package var keyUsage: KeyUsage {
        var usage = KeyUsage()
        for table in levels.tables.joined() { usage.add(table.entry.bytes, under: table.keyID) }
        for key in rekeying.keysBesideTables { usage.add(1, under: key) }
        return usage
    }

    /// Whether a file is not encrypted with the current key. - Complexity: O(tables).
    package var wantsRekeying: Bool {
        folder.currentKey != .plain && keyUsage.usedKeys.contains { $0 != folder.currentKey }
    }
}

/// Chooses the files that a store must write again under its current key (Rule L8).
struct Rekeying {
    /// The key of the manifest; nil if the store has none.
    private var manifestKey: KeyID?
    /// The running jobs, with the keys under which they write.
    private var jobs: [(kind: StoreJobKind, key: KeyID)] = []
    /// False if the last search found no work, and neither the files nor the keys have changed.
    private(set) var mayHaveWork = true

    init(manifestKey: KeyID?) { self.manifestKey = manifestKey }

    /// The keys of the manifest, and of the files that jobs are writing.
    var keysBesideTables: [KeyID] { jobs.map(\.key) + (manifestKey.map { [$0] } ?? []) }

    mutating func keysChanged() { mayHaveWork = true }

    mutating func jobBegan(_ kind: StoreJobKind, under key: KeyID) { jobs.append((kind, key)) }

    mutating func jobEnded(_ kind: StoreJobKind, wroteManifest: Bool) {
        guard let place = jobs.firstIndex(where: { $0.kind == kind }) else {
            preconditionFailure("the end of a \(kind) among the jobs \(jobs)")
        }
        let key = jobs.remove(at: place).key
        if wroteManifest { (manifestKey, mayHaveWork) = (key, true) }
    }

    /// Returns the next rewrite that needs at most `bytesFree`; nil if there is none. Deep tables
    /// come first, because compactions may rewrite the others meanwhile.
    mutating func pick(_ levels: Levels, key: KeyID, bytesFree: Int) -> RekeyPlan? {
        mayHaveWork = false
        guard key != .plain else { return nil }
        for level in levels.tables.indices.reversed() {
            for table in levels.tables[level] where table.keyID != key {
                mayHaveWork = true
                guard table.entry.bytes <= bytesFree else { continue }
                return RekeyPlan(outputLevel: level, runs: [[table]])
            }
        }
        guard let manifestKey, manifestKey != key else { return nil }
        mayHaveWork = true
        return RekeyPlan(outputLevel: 0, runs: [])
    }
}

/// Rewrites a table in its place. Without a table, the plan rewrites only the manifest.
struct RekeyPlan: MergePlan {
    let outputLevel: Int
    let runs: [[Table]]

    var kind: StoreJobKind { .compaction(fromLevel: outputLevel) }
    var record: FlushRecord? { nil }
    var memtable: Memtable? { nil }
    var isMove: Bool { runs.isEmpty }
    var levelZeroInputs: [Table] { [] }
}
