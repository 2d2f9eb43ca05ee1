import TenonClient
package import TenonCore
package import TenonKeys
package import TenonWire

/// A key of a backup that only a recovery key opens. Each key has a file of its own, so a
/// destruction removes it without any secret (Rule B4).
struct WrappedKeyFile: SealedFile {
    /// The name `keys/KEYSPACE-KEY-GENERATION-FINGERPRINT`. Its last two parts describe the
    /// recovery key.
    struct Name: Hashable, Sendable {
        let keyspace: KeyspaceID
        let key: KeyID
        let generation: UInt64
        let fingerprint: String

        init(of record: KeyRecord, for recipient: RecoveryRecipient) {
            (keyspace, key) = (record.keyspace, record.id)
            (generation, fingerprint) = (recipient.generation, recipient.fingerprint)
        }

        /// Also accepts the temporary file of an interrupted write, whose fingerprint has a suffix.
        init?(_ path: String) {
            let parts = path.dropFirst(WrappedKeyFile.name.count + 1).split(
                separator: "-", maxSplits: 3)
            guard parts.count == 4, let keyspace = UInt32(parts[0]), let key = UInt32(parts[1]),
                let generation = UInt64(parts[2])
            else { return nil }
            (self.keyspace, self.key) = (KeyspaceID(keyspace), KeyID(key))
            (self.generation, fingerprint) = (generation, String(parts[3]))
        }

        /// Whether the key of the cluster's pair opens the file, and no recovery key.
        var isForPartner: Bool { generation == 0 }

        var path: String {
            "\(WrappedKeyFile.name)/\(keyspace)-\(key)-\(generation)-\(fingerprint)"
        }
    }

    /// The name of the folder.
    static let name = "keys"

    /// The ``KeyRecord`` under RSAES-OAEP with SHA-256.
    @Stored var rsaOAEP: Bytes
}

extension BackupTarget {
    func wrappedKeyNames() async throws -> [WrappedKeyFile.Name] {
        try await list(WrappedKeyFile.name).compactMap { WrappedKeyFile.Name($0) }
    }

    /// Returns nil if the file is missing or damaged.
    func wrappedKey(_ name: WrappedKeyFile.Name) async throws -> Bytes? {
        var damaged: [String] = []
        return try await WrappedKeyFile.read(name.path, from: self, damaged: &damaged)?.rsaOAEP
    }

    /// Returns the target as a holder of exports and recovery keys sees it.
    package func unlocked(
        by stored: StoredKeys, warn: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws -> any BackupTarget {
        var keys = stored.exported
        guard !stored.recoveryKeys.isEmpty else {
            return try await unlocked(with: keys, warn: warn)
        }
        let names = try await wrappedKeyNames()
        for recovery in stored.recoveryKeys {
            let own = names.filter { $0.fingerprint == recovery.recipient.fingerprint }
            keys += try await own.map(width: Catalog.readsMax) { name -> KeyRecord? in
                let key = try await self.wrappedKey(name).flatMap(recovery.unwrap)
                if key == nil { warn("\(self)/\(name.path) is damaged") }
                return key
            }.compactMap(\.self)
        }
        guard keys.isEmpty else { return try await unlocked(with: keys, warn: warn) }
        let given = stored.recoveryKeys.map(\.recipient.fingerprint).joined(separator: ", ")
        let wanted = names.filter { !$0.isForPartner }.max { $0.generation < $1.generation }
        let remedy =
            switch try await isEncrypted() {
            case nil: "it contains no backup, so check the location"
            case false?: "it is not encrypted; if you expect this, leave out --keys"
            case true?:
                "give \(wanted.map { "recovery key \($0.fingerprint), or " } ?? "")a key export"
            }
        throw BackupError(.refused, "recovery key \(given) opens no key in \(self): \(remedy)")
    }

    /// Returns the backup's newest recovery key, if it is among the stored keys.
    package func newestRecipient(among stored: StoredKeys) async throws -> RecoveryRecipient? {
        guard !stored.recoveryKeys.isEmpty else { return nil }
        let newest = try await wrappedKeyNames().filter { !$0.isForPartner }.max {
            $0.generation < $1.generation
        }
        return stored.recoveryKeys.map(\.recipient).first { $0.fingerprint == newest?.fingerprint }
    }

    /// Whether this is a backup with keys for a recovery key.
    package func hasWrappedKeys() async throws -> Bool {
        guard try await BackupLabel.read(from: self) != nil else { return false }
        return try await !wrappedKeyNames().isEmpty
    }

    /// Returns the files with wrapped keys of a keyspace; nil if this is no backup of the cluster.
    package func wrappedKeys(of keyspace: KeyspaceID, in cluster: ClusterID) async throws
        -> [String]?
    {
        // A disk that is away looks like an empty folder.
        guard try await BackupLabel.read(from: self)?.cluster == cluster else { return nil }
        return try await wrappedKeyNames().filter { $0.keyspace == keyspace }.map(\.path)
    }

    /// Removes the wrapped keys of a destroyed keyspace. Throws unless they are gone afterwards.
    package func removeWrappedKeys(of keyspace: KeyspaceID, in cluster: ClusterID) async throws {
        guard let files = try await wrappedKeys(of: keyspace, in: cluster) else {
            throw BackupError(.refused, "no backup of this cluster is there")
        }
        guard !isPlanted(.wrappedKeysOutliveDestruction) else { return }
        for file in files { try await remove(file) }
        guard try await wrappedKeys(of: keyspace, in: cluster) == [] else {
            throw BackupError(.target, "the store still lists them")
        }
    }
}
