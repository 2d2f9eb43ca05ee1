package import TenonCore
package import TenonWire

/// All data keys of a node: the secret content of the file `keys`.
///
/// The keys of a disk belong to its node. So a node creates and deletes them without asking other
/// nodes, and an absent node delays no rotation. Only the keys of backups are common to all nodes.
package struct KeyLedger: Hashable, Sendable {
    /// The keys of the log and of the small files. The last one encrypts new data.
    package var logKeys: [KeyRecord] = []
    /// The keys of the stores. The last key of each keyspace encrypts new data.
    package var storeKeys: [KeyRecord] = []
    /// The keys of backups, sorted by ID. A destroyed key keeps its record.
    package var backupKeys: [KeyRecord] = []
    package var receipts: [DestructionReceipt] = []

    /// The newest store key of each keyspace.
    var currentStoreKeys: [KeyspaceID: KeyRecord] {
        Dictionary(storeKeys.map { ($0.keyspace, $0) }, uniquingKeysWith: { $1 })
    }

    /// Creates a ledger without keys.
    package init() {}

    /// Returns the keys that may still open data of a destroyed keyspace.
    package func keys(thatMayOpen destruction: EncryptionPlan.Deed) -> [KeyID] {
        let receipt = receipts.first { $0.destruction == destruction }
        let own = (storeKeys + backupKeys).filter {
            $0.keyspace == destruction.keyspace && $0.hasMaterial
        }
        return (own + logKeys.filter { receipt?.keyIDs.contains($0.id) ?? true }).map(\.id)
    }

    /// Creates the keys that the plan needs for the log and for `keyspaces`.
    package mutating func follow(
        _ plan: EncryptionPlan, for keyspaces: [KeyspaceID], _ maker: KeyMaker
    ) {
        if logKeys.last.map({ $0.generation < plan.generation }) ?? true {
            renewLogKey(plan, maker)
        }
        let newest = currentStoreKeys
        let due = keyspaces.filter { keyspace in
            newest[keyspace].map { $0.generation < plan.generation(of: keyspace) } ?? true
        }
        storeKeys += maker.keys(for: due, plan, besides: storeKeys)
        let destroyed = Set(plan.destructions.map(\.keyspace))
        for index in backupKeys.indices where destroyed.contains(backupKeys[index].keyspace) {
            backupKeys[index].material = .empty
        }
    }

    private mutating func renewLogKey(_ plan: EncryptionPlan, _ maker: KeyMaker) {
        logKeys += maker.keys(for: [.directory], plan, besides: logKeys)
    }

    /// Adds the keys of a snapshot as outdated keys, so the node rewrites the snapshot's tables.
    ///
    /// - Returns: false, without a change, if a key is invalid or its ID is taken.
    package mutating func borrow(_ foreign: [KeyRecord], of keyspace: KeyspaceID) -> Bool {
        var known = storeKeys.filter { $0.keyspace == keyspace }
        let count = known.count
        guard count > 0 else { return false }
        for key in foreign {
            let namesake = known.first { $0.id == key.id }
            guard key.keyspace == keyspace, key.hasMaterial, namesake ?? key == key else {
                return false
            }
            if namesake == nil { known.append(key) }
        }
        storeKeys.insert(contentsOf: known[count...], at: 0)
        return true
    }

    /// Deletes the keys that no file needs (Rule K2), and continues destructions (Rule K3).
    package mutating func retire(
        after review: KeyReview, _ plan: EncryptionPlan, _ maker: KeyMaker, at time: WallTime
    ) {
        let before = storeKeys
        storeKeys.removeAll(where: review.spareStoreKeys.contains)
        logKeys.removeAll(where: review.spareLogKeys.contains)
        if logKeys.count == 1, review.isLogCurrent {
            for index in receipts.indices where receipts[index].completedAt == nil {
                receipts[index].completedAt = time
            }
        }
        guard !review.clearedKeyspaces.isEmpty else { return }
        for destruction in review.clearedKeyspaces {
            let used = before.filter { $0.keyspace == destruction.keyspace } + logKeys
            receipts.append(DestructionReceipt(of: destruction, keyIDs: used.map(\.id)))
        }
        receipts.sort { $0.destruction.generation < $1.destruction.generation }
        receipts = receipts.suffix(2 * EncryptionPlan.deedsMax)
        // The replicas are gone, so the log copies none of their entries to the new key.
        if !isPlanted(.destructionKeepsLogKey) { renewLogKey(plan, maker) }
    }

    /// Adds the keys of backups from another node. A destruction and an export are never undone.
    package mutating func merge(backupKeys others: [KeyRecord]) {
        var merged: [KeyRecord] = []
        for key in (backupKeys + others).sorted(by: { $0.id < $1.id }) {
            guard merged.last?.id == key.id else {
                merged.append(key)
                continue
            }
            if key.isExported { merged[merged.count - 1].isExported = true }
            if !key.hasMaterial { merged[merged.count - 1].material = .empty }
        }
        if merged.count <= KeyRecord.listMax { backupKeys = merged }
    }
}

extension KeyLedger: WireValue {
    /// Layout: log keys · store keys · backup keys · receipts.
    package func encode(to writer: inout ByteWriter) {
        for list in [logKeys, storeKeys, backupKeys] { writer.list(list) }
        writer.list(receipts)
    }

    /// The lists have no bounds, because the node must read every ledger that it has written.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let bound = reader.remaining
        logKeys = try reader.list("keys", atMost: bound)
        storeKeys = try reader.list("keys", atMost: bound)
        backupKeys = try reader.list("keys", atMost: bound)
        receipts = try reader.list("receipts", atMost: bound)
    }
}

/// Creates data keys. Their IDs are random, so nodes need no agreement about them.
package struct KeyMaker {
    package let provider: any KeyProvider

    /// Creates a maker whose keys come from `provider`.
    package init(provider: any KeyProvider) {
        self.provider = provider
    }

    /// Returns a key for each keyspace, with IDs that `others` do not have.
    package func keys(
        for keyspaces: [KeyspaceID], _ plan: EncryptionPlan, besides others: [KeyRecord]
    )
        -> [KeyRecord]
    {
        guard !keyspaces.isEmpty else { return [] }
        var taken = Set(others.map(\.id) + [.plain])
        return keyspaces.map { keyspace in
            var id = KeyID.plain
            while !taken.insert(id).inserted {
                id = KeyID(CRC32C(provider.makeMaterial().revealed.array).rawValue)
            }
            return KeyRecord(
                id: id, cipher: plan.cipher, keyspace: keyspace,
                generation: plan.generation(of: keyspace), material: provider.makeMaterial())
        }
    }
}
