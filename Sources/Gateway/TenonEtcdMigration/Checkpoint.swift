import FoundationEssentials
import TenonCore
package import TenonEtcd

/// How far a migration is. The keyspace stores it as JSON, so these names never change.
package struct Checkpoint: Codable, Equatable, Sendable {
    /// The phases, in their order.
    package enum Phase: String, Codable, Sendable {
        case copying, following, serving, rollingBack, rolledBack
    }

    /// The current phase.
    package var phase: Phase
    /// The identity of etcd's cluster.
    var cluster: UInt64
    /// The revision of the first copy; from `serving` on, that of the cut-over.
    var revision: Int64
    /// The key with which the first copy continues.
    var nextKey: Data = RemoteEtcd.zero

    /// Returns nil if the keyspace was never part of a migration.
    package static func read(from keyspace: KeyspaceTransfer) throws -> Checkpoint? {
        guard !keyspace.checkpoint.isEmpty else { return nil }
        guard !SnapshotRestore.isIncomplete(in: keyspace) else {
            throw MigrationError.refused("a restore is incomplete: repeat `snapshot restore`")
        }
        guard
            let found = try? JSONDecoder().decode(Self.self, from: Data(keyspace.checkpoint.array))
        else {
            throw MigrationError.refused("a newer tenon-gateway began this migration: use that one")
        }
        return found
    }

    func encoded() throws -> Bytes { Bytes(Array(try JSONEncoder().encode(self))) }
}
