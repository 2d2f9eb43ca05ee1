import TenonCore
import TenonWire

extension Node {
    func perform(_ actions: [Formation.Action], now: Instant) {
        for action in actions { perform(action, now: now) }
    }

    private func perform(_ action: Formation.Action, now: Instant) {
        switch action {
        case .save(let cluster):
            var changed = identity
            changed.cluster = cluster == .none ? ClusterID(using: &generator) : cluster
            save(changed)
        case .propose(let cluster, let nodes):
            for node in nodes { peers.send(.proposeCluster(cluster), to: node) }
        case .acknowledge(let cluster, let founder):
            peers.send(.acknowledgeCluster(cluster), to: founder)
        case .announce(let cluster, let nodes):
            for node in nodes { peers.send(.announceCluster(cluster), to: node) }
        case .begin(let cluster):
            notice(.info, .clusterFormed, "the cluster is formed: \(cluster)")
            spreadElections(now: now)
            wantTurn()
        case .refuse(let reason):
            reached(.folderRefused)
            effects.halt = reason
            effects.isHaltFinal = true
        }
    }

    /// Writes the identity to the data folder. The node uses it when the write is durable.
    func save(_ changed: FolderIdentity) { writeIdentity(changed, for: .saveIdentity(changed)) }

    /// Starts a job that writes the identity, under the newest key if the folder has keys.
    func writeIdentity(_ changed: FolderIdentity, for purpose: JobPurpose) {
        let dataFolder = self.dataFolder
        let (fileSystem, keys) = (opening.fileSystem, opening.folderKeys)
        // A recovery must find the members in each folder that belongs to a cluster (Rule C10).
        let isFounding = identity.cluster != changed.cluster && !isPlanted(.foundersNotSaved)
        let founders = isFounding ? cluster.directory : nil
        start(
            purpose, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                if let founders {
                    try DirectoryFile.write(
                        founders, in: dataFolder, fileSystem: fileSystem, keyring: keys?.logKeyring)
                }
                try NodeFolder.write(changed, in: dataFolder, fileSystem: fileSystem, keys: keys)
            })
    }

    func identitySaved(_ changed: FolderIdentity, now: Instant) {
        guard changed.logicVersion == identity.logicVersion else {
            identity.logicVersion = changed.logicVersion
            return followLogic()
        }
        identity = changed
        perform(formation.saved(changed.cluster), now: now)
    }
}
