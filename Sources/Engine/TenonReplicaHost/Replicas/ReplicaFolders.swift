package import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonReplica

/// The paths of the replicas' folders, and the jobs that delete them.
package final class ReplicaFolders {
    private let loop: NodeLoop

    /// The folder that has the folders of all replicas.
    private let parent: String

    init(_ loop: NodeLoop, in parent: String) {
        self.loop = loop
        self.parent = parent
    }

    /// Returns the path of a replica's folder.
    func path(of record: ReplicaRecord) -> String {
        "\(parent)/\(record.folderName)"
    }

    /// Deletes a folder that is no longer in use. An earlier store job may still write to the
    /// folder, in the urgent lane or in the bulk lane. So the deletion passes through both lanes.
    func remove(_ path: String, of tablet: TabletID) {
        loop.start(.slicesEnded(folder: path, of: tablet), lane: .urgent) { .done }
    }

    /// Deletes a folder to which no job of the urgent lane writes.
    ///
    /// - Parameter parent: the folder to sync, if a power cut must not bring the files back.
    package func removeInBulkLane(
        _ path: String, of tablet: TabletID, syncing parent: String? = nil
    ) {
        let fileSystem = loop.fileSystem
        loop.start(
            .deleteFolder(path, of: tablet), lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try fileSystem.removeTree(path)
                if let parent { try fileSystem.syncDirectory(parent) }
            })
    }

    /// Deletes the damaged store that was set aside from the folder `directory`, if there is one.
    func removeDamagedStore(beside directory: String, of tablet: TabletID) {
        let aside = directory + ReplicaOpening.damagedSuffix
        let fileSystem = loop.fileSystem
        loop.start(
            .cleanUp(tablet), lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try fileSystem.removeTree(aside)
            })
    }

    /// Deletes the folder of a removed replica, and its damaged store if that was set aside.
    func remove(ofReplica replica: ReplicaID, in tablet: TabletID) {
        let folder = "\(parent)/\(ReplicaRecord.folderName(tablet, replica))"
        remove(folder, of: tablet)
        removeDamagedStore(beside: folder, of: tablet)
    }
}
