package import TenonClient
package import TenonCore
package import TenonWire

/// The cluster as the agent of a backup uses it. Tests replace the cluster by a model.
package protocol BackupSource: Sendable {
    /// Returns a directory that is at least as new as `version`.
    func describe(notBefore version: Timestamp) async throws(TenonError) -> Directory
    /// Returns the access rules; nil without the right to read them.
    func accessRules() async throws(TenonError) -> AccessRules?
    func backupPage(_ request: BackupRequest, of keyspace: KeyspaceID) async throws(TenonError)
        -> BackupPage
    /// Changes the backup's record, and returns the version of the directory.
    func send(_ order: BackupOrder) async throws(TenonError) -> Timestamp
}

extension TenonClient: BackupSource {
    package func accessRules() async throws(TenonError) -> AccessRules? {
        do throws(TenonError) {
            return try await accessReport().rules
        } catch {
            guard error.kind == .denied else { throw error }
            return nil
        }
    }

    package func send(_ order: BackupOrder) async throws(TenonError) -> Timestamp {
        try await direct(.backup(order))
    }
}

extension TenonError {
    /// Whether a later attempt fails in the same way, until a person acts.
    var isLasting: Bool { [.denied, .invalid, .cancelled].contains(kind) }
}

extension Directory {
    /// Throws unless the cluster knows the requests of backups (Rule U1).
    func requireBackups() throws {
        guard logic.required >= .backups else {
            throw BackupError(
                .refused,
                "backups need logic version \(LogicVersion.backups), and the cluster has version "
                    + "\(logic.inForce): see `tenon upgrade status`")
        }
    }
}
