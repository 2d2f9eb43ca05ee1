internal import TenonDispatch
package import TenonWire

/// The keys of backups, for the `tenon` command and other tools of this package.
extension TenonClient {
    /// Returns the keys for a backup: at least one for each keyspace that is not destroyed, or none
    /// if the cluster is not encrypted.
    package func backupKeys() async throws(TenonError) -> [KeyRecord] {
        guard try await describeAtLeader().encryption != nil else { return [] }
        try await direct(.key(.enrolAgent))
        return try await keys(.forBackup)
    }

    /// Sends a request to the directory's leader. Call it only if the cluster is encrypted.
    package func keys(_ request: KeyRequest) async throws(TenonError) -> [KeyRecord] {
        let answer = try await perform(.ask(.keys(request)), .tablet(.directory), timeout: nil)
        let list: WireList<KeyRecord> = try answer.value()
        return list.values
    }
}
