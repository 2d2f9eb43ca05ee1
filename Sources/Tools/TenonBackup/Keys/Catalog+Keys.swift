import TenonCore

/// The keys that rounds need. A catalog offers only the versions that its reader's keys open.
extension Catalog {
    /// The end of a message about rounds that need other keys.
    static let keyRemedy = "add --keys with the recovery key or with another export"

    /// Returns the sentence about one of the ``damaged`` files, which may only lack its key.
    package func problem(with name: String) -> String {
        lockedFiles.contains(name)
            ? "\(name) needs another key: \(Catalog.keyRemedy)" : "\(name) is damaged or missing"
    }

    /// The sentence for a backup without any version to restore.
    package var reasonForNoWindow: String {
        lockedFiles.isEmpty && lockedKeys.isEmpty
            ? "the first full backup is not complete yet"
            : "the given keys open no full backup: \(Catalog.keyRemedy)"
    }

    /// Reads all manifests if an older agent has written the index, which then names no keys.
    package mutating func learnKeys(from target: any BackupTarget) async throws {
        guard target is EncryptedTarget, manifests.contains(where: { $0.namesKeys != true }) else {
            return
        }
        self = try await Catalog(detail, of: target, usesIndex: false)
    }

    /// Whether the files of a keyspace in a round need a key that the reader lacks.
    func isLocked(_ keyspace: Manifest.Keyspace) -> Bool {
        keyspace.key.map { lockedKeys.contains(KeyID($0)) } ?? false
    }

    /// Notes the keys of a manifest that `target` lacks.
    mutating func noteKeys(of manifest: Manifest, in target: any BackupTarget) {
        guard let target = target as? EncryptedTarget else { return }
        let named = manifest.keyspaces.compactMap(\.key).map { KeyID($0) }
        lockedKeys.formUnion(named.filter { !target.has($0) })
    }

    /// Returns the keyspaces at `version` whose files need a key that the reader lacks.
    func lockedKeyspaces(at version: Timestamp) -> [String] {
        keyspaces(at: version).filter(isLocked).map(\.name)
    }
}

extension Manifest {
    /// Records the key of each keyspace that has a file in this round.
    mutating func nameKeys(by key: (KeyspaceID, StoredFile) async throws -> KeyID?) async rethrows {
        let files = Dictionary(
            parts.compactMap { part in part.files.first.map { (part.keyspace, $0) } }
        ) { first, _ in first }
        for place in keyspaces.indices {
            guard let file = files[keyspaces[place].id] else { continue }
            keyspaces[place].key = try await key(keyspaces[place].id, file)?.rawValue
        }
        namesKeys = true
    }

    /// Gives each keyspace without files its previous key, so that quiet rounds join a stretch.
    mutating func inheritKeys(from previous: Manifest?) {
        guard let previous, previous.epoch == epoch, namesKeys == true else { return }
        let known = Dictionary(previous.keyspaces.map { ($0.id, $0) }) { first, _ in first }
        for place in keyspaces.indices where keyspaces[place].key == nil {
            keyspaces[place].key = known[keyspaces[place].id]?.key
        }
    }
}
