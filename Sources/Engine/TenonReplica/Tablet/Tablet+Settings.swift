package import TenonCore
import TenonDirectory
import TenonKV
package import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire

/// Settings from the directory that this replica follows.
struct TabletSettings {
    /// Bytes of data above which the leader asks for a split; 0 for never.
    var splitAboveBytes: UInt64 = 0
    /// Decides when the leader samples its requests (Rule D1).
    var loadSplits = LoadSplitMode.off
    var gate = KeyspaceGate.open
    /// Whether another voter is in a more preferred city.
    var isRemote = false
    /// The cluster version of the entries that this replica proposes (Rule S6).
    var clusterVersion = ClusterVersion.oldestLive
    /// The number of the last change of the node's settings that the replica has (``Renewal``).
    var revision: UInt64 = 0
}

/// The settings that a replica takes from its node.
extension Tablet {
    /// Takes the settings of the keyspace from the directory of `node`.
    ///
    /// - Returns: whether the replica needs a turn.
    /// - Complexity: O(log keyspaces + log nodes).
    package func follow(_ cluster: ClusterView, on node: NodeID) -> Bool {
        settings.isRemote = cluster.isRemote(node, id)
        settings.clusterVersion = isPlanted(.newestLogicAtOnce) ? .newest : cluster.versionInForce
        // Until tablet 1 has committed a migration, new tables keep their older formats.
        store.logic = isPlanted(.newestLogicAtOnce) ? .newest : cluster.directory.logic.inForce
        raft.dataSites = cluster.sites.sites(of: keyspace)
        guard keyspace != .directory else {
            history.retention = configuration.retention
            return false
        }
        let listed = cluster.directory.keyspace(keyspace)
        history.retention = listed.map {
            $0.retention > .zero ? $0.retention : configuration.retention
        }
        history.backups = keyspace.isSystem ? [] : cluster.directory.backups
        history.standby = keyspace.isSystem ? nil : cluster.directory.standby?.heldFrom
        raft.mayShareLeases = settings.clusterVersion >= .safeDefaults
        // Without shared promises, a lease needs the group's own heartbeats (Rule C15).
        let usedLeases = exchange(&raft.usesLeases, with: listed?.policy.reads == .lease)
        settings.splitAboveBytes = listed?.splitBytesMin ?? 0
        settings.loadSplits = isPlanted(.loadSplitsUnasked) ? .on : listed?.loadSplits ?? .off
        settings.gate = keyspace.isSystem ? .open : KeyspaceGate(listed?.state)
        return usedLeases != raft.usesLeases
    }

    /// Takes the election priority of the node. It is lower if the tablet has another voter in a
    /// more preferred city.
    ///
    /// - Returns: whether the priority has changed, so that the replica needs a turn.
    func follow(_ own: LeaderPriority) -> Bool {
        let priority = own == .first && settings.isRemote ? .remote : own
        guard raft.priority != priority else { return false }
        raft.priority = priority
        return true
    }
}

/// The setting that the access rules decide.
extension TabletStatus {
    /// Whether no value expires, by the rules of the replica's last visit.
    package var keepsDueValues: Bool { tablet.expiry.keepsDueValues }
}
