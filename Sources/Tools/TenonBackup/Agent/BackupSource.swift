package import TenonAudit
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
    func activity(of node: NodeID) async throws(TenonError) -> NodeActivity
    /// Changes the backup's record, and returns the version of the directory.
    func send(_ order: BackupOrder) async throws(TenonError) -> Timestamp
    /// Returns the keys for backups. Only a cluster with encryption knows this request.
    func backupKeys() async throws -> [KeyRecord]
    /// Records the place of an encrypted backup.
    func note(_ place: BackupPlace) async throws
    /// Returns the number of the last audit record; nil without the right to read the audit log.
    func lastAuditNumber() async throws -> UInt64?
    /// Returns a page of audit records, from `number` on.
    func auditRecords(from number: UInt64) async throws -> [AuditLog.Stored]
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

    package func note(_ place: BackupPlace) async throws {
        try await direct(.key(.custody(.notePlace(place))))
    }

    package func lastAuditNumber() async throws -> UInt64? {
        do {
            return try await AuditLog(self).head().number
        } catch let error as TenonError where error.kind == .denied {
            return nil
        }
    }

    package func auditRecords(from number: UInt64) async throws -> [AuditLog.Stored] {
        try await AuditLog(self).records(from: number)
    }
}

extension BackupSource {
    /// Returns a version that includes each acknowledged write to `keys`, from their leaders.
    func presentVersion(of keys: KeyInterval, in keyspace: KeyspaceID) async throws(TenonError)
        -> Timestamp
    {
        try await present(of: keys, in: keyspace, reaching: .zero).version
    }

    /// Returns this version, and the lowest rules floor of the tablets, after they have reached
    /// `version`.
    func present(of keys: KeyInterval, in keyspace: KeyspaceID, reaching version: Timestamp)
        async throws(TenonError) -> (version: Timestamp, rulesFloor: Timestamp)
    {
        var keys = keys
        var newest = Timestamp.zero
        var floor = Timestamp.newest
        while true {
            let request = BackupRequest(.present, of: keys, after: nil, through: version)
            let page = try await backupPage(request, of: keyspace)
            newest = max(newest, page.present)
            floor = min(floor, page.rulesFloor)
            guard let next = page.next else { return (newest, floor) }
            keys.lower = next
        }
    }

    /// Returns the present version of a tablet's keys; nil if a leader does not answer.
    func presentVersion(ifAnswering tablet: TabletDescriptor) async throws -> Timestamp? {
        do throws(TenonError) {
            return try await presentVersion(of: tablet.keys, in: tablet.keyspace)
        } catch {
            guard error.kind != .denied, error.kind != .cancelled else { throw error }
            return nil
        }
    }

    /// Throws if the cluster denies the access rules or the audit log.
    func requireAuditor(in directory: Directory) async throws {
        guard try await accessRules() != nil else { throw BackupError.noAuditor }
        // An audit log that does not answer must not keep the agent from copying data.
        guard directory.keyspace(named: AuditKeys.keyspace) != nil,
            let isDenied = try? await lastAuditNumber() == nil
        else { return }
        if isDenied { throw BackupError.noAuditor }
    }
}

extension TenonError {
    /// Whether a later attempt fails in the same way, until a person acts.
    var isLasting: Bool { [.denied, .invalid, .cancelled].contains(kind) }
}

extension Directory {
    /// Whether a keyspace was destroyed, so that the cluster has no key for its files.
    func hasDestroyed(_ keyspace: KeyspaceID) -> Bool { encryption?.isDestroyed(keyspace) ?? false }
}
