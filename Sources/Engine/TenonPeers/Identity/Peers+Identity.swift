package import TenonCore
package import TenonDataDirectory
package import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonWire

/// The formation of the cluster (Rule I1), and the identity in the data directory.
extension Peers {
    /// Begins the formation, or goes on with one that a restart has interrupted.
    package func beginFormation(now: Instant) { perform(formation.start(), now: now) }

    /// Repeats the messages of the formation or of a migration, which may be lost.
    package func continueFormation(now: Instant) {
        let reminders = formation.reminders()
        if !reminders.isEmpty { reached(.formationRepeated) }
        perform(reminders + formation.tick(now: now), now: now)
        continueMigration()
    }

    /// Carries out the decisions of the ``Formation``.
    func perform(_ actions: [Formation.Action], now: Instant) {
        for action in actions { perform(action, now: now) }
    }

    private func perform(_ action: Formation.Action, now: Instant) {
        switch action {
        case .save(let cluster):
            var changed = identity
            changed.cluster = cluster == .none ? ClusterID(using: &loop.generator) : cluster
            save(changed)
        case .propose(let cluster, let nodes):
            for node in nodes { links.send(.proposeCluster(cluster), to: node) }
        case .acknowledge(let cluster, let founder):
            links.send(.acknowledgeCluster(cluster), to: founder)
        case .announce(let cluster, let nodes):
            for node in nodes { links.send(.announceCluster(cluster), to: node) }
        case .begin(let cluster):
            loop.notice(.info, .clusterFormed, "the cluster is formed: \(cluster)")
            news.append(.clusterFormed)
            loop.wantTurn()
        case .refuse(let reason):
            reached(.folderRefused)
            loop.haltForGood(reason)
        }
    }

    /// Writes the identity to the data directory. The node uses it when the write is durable.
    func save(_ changed: FolderIdentity) { writeIdentity(changed, for: .saveIdentity(changed)) }

    /// Starts a job that writes the identity, under the newest key if the folder has keys.
    package func writeIdentity(_ changed: FolderIdentity, for purpose: JobPurpose) {
        let dataDirectory = loop.dataDirectory
        let fileSystem = loop.fileSystem
        let keys = loop.folderKeys
        // A recovery must find the members in each folder that belongs to a cluster (Rule C10).
        let isFounding = identity.cluster != changed.cluster && !isPlanted(.foundersNotSaved)
        let founders = isFounding ? cluster.directory : nil
        loop.start(
            purpose, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                if let founders {
                    try DirectoryFile.write(
                        founders, in: dataDirectory, fileSystem: fileSystem,
                        keyring: keys?.logKeyring)
                }
                try DataDirectory.write(
                    changed, in: dataDirectory, fileSystem: fileSystem, keys: keys)
            })
    }

    /// Uses an identity whose write is durable.
    package func identitySaved(_ changed: FolderIdentity, now: Instant) {
        guard changed.clusterVersion == identity.clusterVersion else {
            identity.clusterVersion = changed.clusterVersion
            return migration == nil ? followLogic() : endMigration(now: now)
        }
        identity = changed
        perform(formation.saved(changed.cluster), now: now)
    }
}

/// A node's part in the last step of an upgrade (Rule U1):
///
///     1. tablet 1 commits the required cluster version V
///     2. each node saves V in its data directory, and tells the directory's leader
///     3. after all members have done so, tablet 1 commits V as the version in force
///
/// So an old program never meets an entry, a file or a message of version V.
extension Peers {
    /// Returns the newest cluster version that a member knows; nil if the member does not answer.
    package func program(of node: NodeID) -> ClusterVersion? {
        guard node != id else { return configuration.clusterVersions.upperBound }
        return isAnswering(node) ? registry.program(of: node) : nil
    }

    /// Saves the required version in the data directory, or reports that it is saved. Runs after
    /// each announcement of the directory's leader, so a lost report is repeated.
    package func followLogic() {
        let logic = cluster.directory.logic
        guard logic.required > identity.clusterVersion else {
            if identity.clusterVersion > logic.inForce, cluster.directory.version > .zero {
                tell(.logicSaved(identity.clusterVersion), to: cluster.leader)
            }
            return
        }
        guard configuration.clusterVersions.contains(logic.required) else {
            loop.haltForGood(
                "the cluster has \(logic.required.remedy(for: configuration.clusterVersions))")
            return
        }
        guard !loop.jobs.isSavingIdentity else { return }
        var changed = identity
        changed.clusterVersion = logic.required
        save(changed)
    }
}
