package import TenonClient
package import TenonCore
package import TenonWire

/// The cluster as an undo uses it. Tests replace the cluster by a model.
package protocol UndoCluster: BackupSource {
    /// Runs a transaction, and returns its version; nil if a condition has failed.
    func commit(_ transaction: Transaction, in keyspace: String) async throws -> Timestamp?
    /// Returns the newest values of keys.
    func values(of keys: [Bytes], in keyspace: String) async throws -> [StoredValue?]
    /// Makes the tablets keep the history since `version` for ten more minutes, or ends that hold.
    func hold(_ isHeld: Bool, since version: Timestamp, in keyspace: String) async throws
    /// Records an undo in the audit log, if the two-person rule allows the undo.
    func announce(_ notice: UndoNotice) async throws
}

extension TenonClient: UndoCluster {
    package func commit(_ transaction: Transaction, in name: String) async throws -> Timestamp? {
        let result = try await keyspace(name).run(transaction, timeout: nil)
        return result.succeeded ? result.version : nil
    }

    package func values(of keys: [Bytes], in name: String) async throws -> [StoredValue?] {
        try await keyspace(name).getMany(keys)
    }

    package func hold(_ isHeld: Bool, since version: Timestamp, in name: String) async throws {
        if isHeld {
            try await keyspace(name).holdHistory(of: ScanRange(), at: version)
        } else {
            try await keyspace(name).releaseHistory(of: ScanRange(), at: version)
        }
    }

    package func announce(_ notice: UndoNotice) async throws {
        try await direct(.beginUndo(notice))
    }
}

/// The keyspace of an undo, as the directory showed it at the start.
struct UndoSubject: Sendable {
    let cluster: any UndoCluster
    let directory: Directory
    let id: KeyspaceID
    let name: String
    /// Whether a transaction of the undo has committed.
    let hasWritten = Locked(false)

    var safeguards: KeyspaceSafeguards { directory.safeguards[id] }

    /// Returns the tablet that had a key at the start.
    func tablet(of key: Bytes) -> TabletID? { directory.tablet(of: id, holding: key)?.id }

    /// Returns a version that includes each write to `keys` that was acknowledged before this call.
    func presentVersion(of keys: KeyInterval) async throws -> Timestamp {
        let parts = directory.tablets(of: id).map { $0.keys.clipped(to: keys) }
        return try await parts.filter { !$0.isEmpty }.map(width: 64) {
            try await cluster.presentVersion(of: $0, in: id)
        }.max() ?? .zero
    }
}
