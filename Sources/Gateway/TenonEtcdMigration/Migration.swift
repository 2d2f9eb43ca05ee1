package import TenonEtcd
import TenonEtcdMessages

/// The two sides of a migration, and the guards that all its steps share.
package struct Migration {
    let etcd: RemoteEtcd
    let keyspace: KeyspaceTransfer
    /// Takes a line of progress, many times per second.
    let report: (String) -> Void

    /// Changes nothing yet.
    package init(
        etcd: EtcdSession, keyspace: KeyspaceTransfer, report: @escaping (String) -> Void
    ) {
        (self.etcd, self.keyspace, self.report) = (RemoteEtcd(connection: etcd), keyspace, report)
    }

    /// Returns the checkpoint, if it belongs to this etcd and has one of the phases.
    func checkpoint(in phases: Checkpoint.Phase...) async throws -> Checkpoint {
        guard let found = try Checkpoint.read(from: keyspace) else {
            throw MigrationError.refused("the keyspace has no copy of etcd: run `migrate copy`")
        }
        guard phases.contains(found.phase) else { throw MigrationError.refused(found.phase.advice) }
        guard try await etcd.header().clusterID == found.cluster else {
            throw MigrationError.refused("the keyspace is the copy of another etcd: check --etcd")
        }
        return found
    }

    /// Stops all gateways and other steps. Refuses if one of them has outdated the caller's checks.
    func claim() async throws {
        let (phase, wasBlank) = (try Checkpoint.read(from: keyspace)?.phase, keyspace.isBlank)
        try await keyspace.close()
        let now = try Checkpoint.read(from: keyspace)?.phase
        if now == phase, now != nil || keyspace.isBlank == wasBlank { return }
        if now == nil || now == .serving {
            try await keyspace.release(revision: keyspace.revision, checkpoint: keyspace.checkpoint)
        }
        throw MigrationError.refused("another program has changed the keyspace: repeat the command")
    }

    func save(_ checkpoint: Checkpoint) async throws {
        try await keyspace.apply([], checkpoint: checkpoint.encoded())
    }
}

extension Checkpoint.Phase {
    /// The state, and the next step.
    package var advice: String {
        switch self {
        case .copying: "the copy is incomplete: run `migrate copy`"
        case .following: "the copy is complete: stop etcd's clients, and run `migrate cut-over`"
        case .serving: "gateways serve the keyspace: `migrate roll-back` returns to etcd"
        case .rollingBack: "a roll-back is incomplete: run `migrate roll-back`"
        case .rolledBack: "etcd has the data again: `migrate copy --restart` begins anew"
        }
    }
}
