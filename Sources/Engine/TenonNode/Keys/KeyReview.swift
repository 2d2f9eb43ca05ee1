package import TenonCore
import TenonStore
import TenonWire

/// The keys that the log and the open stores of a node use at one moment.
struct KeyUse {
    var log = KeyUsage()
    /// The key with which the log thread writes.
    var logKey = KeyID.plain
    /// An entry for each keyspace that has an open replica.
    var stores: [KeyspaceID: KeyUsage] = [:]
    /// The keyspaces with a snapshot under way, whose files are in no store.
    var travelling: Set<KeyspaceID> = []
}

/// Compares the ledger with the use of keys. A ``FolderSurvey`` must confirm that no other files
/// exist, before the node deletes the spare keys (Rule K2).
struct KeyReview {
    private(set) var spareLogKeys: Set<KeyRecord> = []
    private(set) var spareStoreKeys: Set<KeyRecord> = []
    /// The destructions without a receipt whose keyspaces have no replica here any more.
    private(set) var clearedKeyspaces: [EncryptionPlan.Deed] = []
    /// Whether the whole log is under the newest key.
    private(set) var isLogCurrent = false
    /// The sizes, and the work that must precede the deletion of further keys.
    private(set) var status = EncryptionStatus()

    /// - Parameter keyspaces: the keyspaces that need a key for new files.
    init(_ ledger: KeyLedger, _ use: KeyUse, _ plan: EncryptionPlan, keyspaces: Set<KeyspaceID>) {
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
    var hasSpares: Bool {
        !spareLogKeys.isEmpty || !spareStoreKeys.isEmpty || !clearedKeyspaces.isEmpty
    }

    /// Keeps the keys of each keyspace that has a stray folder. If a folder's manifest names no
    /// known key, the folder may belong to any keyspace.
    mutating func keepKeys(for survey: FolderSurvey, in ledger: KeyLedger) {
        let named = ledger.storeKeys.filter { survey.strayKeys.contains($0.id) }
        let (isKnown, held) = (Set(named.map(\.id)) == survey.strayKeys, Set(named.map(\.keyspace)))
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

/// The files of a data folder that ``KeyUse`` does not cover.
package struct FolderSurvey: Sendable {
    /// A folder that belongs to no open store, such as a quarantined replica or a split's new
    /// tablet. Nil if there is none.
    let strayFolder: String?
    /// The keys of the manifests in all such folders; ``KeyID/plain`` stands for an unknown key.
    let strayKeys: Set<KeyID>
    /// Whether the identity, the directory or the access rules are not under the newest key.
    private(set) var hasOutdatedCopies = false

    /// Looks at a data folder. Brings each ``NumberFile`` under the newest key, because no other
    /// job writes these files. Blocks the thread.
    ///
    /// - Parameter known: the folders of the open stores.
    package init(
        of folder: String, known: Set<String>, keyring: (any Keyring)?, _ fileSystem: any FileSystem
    ) throws(FileError) {
        var paths: [String] = []
        for parent in [NodeFolder.tablets(in: folder), NodeFolder.snapshots(in: folder)]
        where try fileSystem.exists(parent) {
            paths += try fileSystem.list(parent).map { "\(parent)/\($0)" }
            // A deleted folder must not return after a power cut.
            try fileSystem.syncDirectory(parent)
        }
        paths.removeAll(where: known.contains)
        strayFolder = paths.first
        strayKeys = Set(paths.map { ClosedStore.manifestKey(in: $0, fileSystem) })
        let logKey = keyring?.current ?? KeyID.plain
        func isOutdated(_ file: CheckedFile) throws(FileError) -> Bool {
            let path = "\(folder)/\(file.name)"
            guard try fileSystem.exists(path) else { return false }
            let head = try fileSystem.open(path, .read).read(at: 0, count: SealedBox.overheadBytes)
            return SealedBox.key(of: head) != logKey
        }
        for list in NumberFile.all where try isOutdated(list.file) {
            let numbers = try list.read(from: folder, fileSystem, keyring: keyring)
            try list.write(numbers, in: folder, fileSystem, keyring: keyring)
        }
        hasOutdatedCopies =
            SealedIdentity.key(of: try NodeFolder.identityBytes(in: folder, fileSystem)) != logKey
        for file in [DirectoryFile.file, RulesCopy.file] where try isOutdated(file) {
            hasOutdatedCopies = true
        }
        // A replaced file must not return after a power cut either.
        try fileSystem.syncDirectory(folder)
    }
}
