package import TenonCore
package import TenonWire

/// The keys that the log and the open stores of a node use at one moment.
package struct KeyUse {
    package internal(set) var log = KeyUsage()
    /// The key with which the log thread writes.
    package internal(set) var logKey = KeyID.plain
    /// An entry for each keyspace that has an open replica.
    package var stores: [KeyspaceID: KeyUsage] = [:]
    /// The keyspaces with a snapshot under way, whose files are in no store.
    package var travelling: Set<KeyspaceID> = []
    /// Whether a replica keeps the files of an interrupted snapshot, which can be plain.
    package var hasSnapshotRemains = false

    /// Begins with the keys of the log, and without stores.
    package init(log: KeyUsage = KeyUsage(), logKey: KeyID = KeyID.plain) {
        self.log = log
        self.logKey = logKey
    }
}

/// Compares the ledger with the use of keys. A ``FolderSurvey`` must confirm that no other files
/// exist, before the node deletes the spare keys (Rule K2).
package struct KeyReview {
    private(set) var spareLogKeys: Set<KeyRecord> = []
    package private(set) var spareStoreKeys: Set<KeyRecord> = []
    /// The destructions without a receipt whose keyspaces have no replica here any more.
    private(set) var clearedKeyspaces: [EncryptionPlan.Deed] = []
    /// Whether the whole log is under the newest key.
    private(set) var isLogCurrent = false
    /// The sizes, and the work that must precede the deletion of further keys.
    package private(set) var status = EncryptionStatus()

    /// - Parameter keyspaces: the keyspaces that need a key for new files.
    package init(
        _ ledger: KeyLedger, _ use: KeyUse, _ plan: EncryptionPlan, keyspaces: Set<KeyspaceID>
    ) {
        let newest = ledger.currentStoreKeys
        for key in ledger.storeKeys
        where newest[key.keyspace] != key || !keyspaces.contains(key.keyspace) {
            if use.travelling.contains(key.keyspace) {
                status.work = "waits for a snapshot"
            } else if use.stores[key.keyspace]?.bytesByKey[key.id] == nil
                || isPlanted(.keyDeletedInUse)
            {
                spareStoreKeys.insert(key)
            }
        }
        if use.hasSnapshotRemains { status.work = "waits for a snapshot" }
        let current = ledger.logKeys.last?.id
        isLogCurrent = count(use.log, current: current) && use.logKey == current
        if isLogCurrent {
            spareLogKeys = Set(ledger.logKeys.dropLast())
        } else {
            status.work = "rewrites its log"
        }
        for keyspace in use.stores.keys.sorted()
        where !count(use.stores[keyspace] ?? KeyUsage(), current: newest[keyspace]?.id) {
            status.work = "rewrites tables"
        }
        let begun = Set(ledger.receipts.map(\.destruction))
        for destruction in plan.destructions where !begun.contains(destruction) {
            if use.stores[destruction.keyspace] == nil {
                clearedKeyspaces.append(destruction)
            } else {
                status.work = "removes the replicas of a destroyed keyspace"
            }
        }
    }

    /// Whether a survey would let the node delete a key, or begin a destruction.
    package var hasSpares: Bool {
        !spareLogKeys.isEmpty || !spareStoreKeys.isEmpty || !clearedKeyspaces.isEmpty
    }

    /// Keeps the keys of each keyspace that has a stray folder. If a folder's manifest names no
    /// known key, the folder may belong to any keyspace.
    package mutating func keepKeys(for survey: FolderSurvey, in ledger: KeyLedger) {
        let named = ledger.storeKeys.filter { survey.strayKeys.contains($0.id) }
        let isKnown = Set(named.map(\.id)) == survey.strayKeys
        let held = Set(named.map(\.keyspace))
        spareStoreKeys.subtract(ledger.storeKeys.filter { !isKnown || held.contains($0.keyspace) })
        clearedKeyspaces.removeAll { !isKnown || held.contains($0.keyspace) }
    }

    /// Adds the sizes to the status. Returns whether only the key `current` is in use.
    private mutating func count(_ usage: KeyUsage, current: KeyID?) -> Bool {
        let used = usage.usedKeys
        for key in used {
            let bytes = UInt64(usage.bytesByKey[key] ?? 0)
            switch key {
            case .plain: status.plainBytes += bytes
            case current: status.currentBytes += bytes
            default: status.outdatedBytes += bytes
            }
        }
        return used.allSatisfy { $0 == current }
    }
}
