import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonPeerWire
import TenonWire

/// The messages and the write of a ``ClusterMigration`` (Rule U3).
extension Peers {
    /// Whether a migration keeps this node from serving.
    package var isMigrating: Bool { migration != nil }

    /// The reason why a migration keeps this node from serving; nil without a migration.
    package var migrationReason: String? { migration?.reason }

    /// Tells the members that this node runs, and carries out the next step of the migration.
    func continueMigration() {
        guard migration != nil, isFounded else { return }
        sendToAll(.cluster(.haveDirectory(cluster.directory.version)))
        switch migration?.tick() {
        case .report(let reason): loop.notice(.warning, .nodeStarted, reason)
        case .save(let version):
            var changed = identity
            changed.clusterVersion = version
            save(changed)
        case nil: break
        }
    }

    /// Lets the migration learn from the message of an accepted peer.
    func noteForMigration(_ message: NodeMessage, from node: NodeID) {
        guard let program = registry.program(of: node) else { return }
        switch message {
        case .cluster(.haveDirectory(let version)):
            migration?.heard(copy: version, of: node, running: program)
        // A node that waits sends no heartbeats.
        case .nodeHeartbeat: migration?.heardServingMember(running: program)
        default: break
        }
    }

    /// Begins to vote and to serve, because the data directory has the new version.
    func endMigration(now: Instant) {
        migration = nil
        loop.notice(
            .info, .nodeStarted,
            "migrated \(loop.dataDirectory) to cluster version \(identity.clusterVersion)")
        news.append(.clusterFormed)
        loop.wantTurn()
    }
}
