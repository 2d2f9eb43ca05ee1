package import TenonCore
package import TenonDataDirectory
package import TenonKV
package import TenonLog
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
package import TenonRaft
import TenonStore

/// A replica of a stopped node, opened as at a start. Tools that repair a data directory read its
/// log and its state machine.
package struct StoppedReplica {
    /// Bytes of blocks that the store may keep in memory.
    private static let cacheBytes = 4 << 20

    package let term: Term
    /// The log starts after this position.
    package let base: LogPosition
    package let last: LogPosition
    package let commit: LogIndex
    package let membership: Membership
    /// The acknowledged entries that the log has lost; nil if there are none.
    package let lost: Raft.Lost?
    /// The position at which the log must begin again; nil if the log leads up to the store's data.
    package let logReset: LogPosition?
    package let machine: StateMachine
    /// The reason why the content of this replica differs from the majority's (Rule S5). Nil if no
    /// difference is known, and also if the replicas differ but no majority agrees.
    package let difference: String?

    /// Opens a replica. Blocks the thread.
    ///
    /// The replica's data does not change. But the store renews its manifest, and deletes files
    /// that the manifest does not name.
    ///
    /// - Parameters:
    ///   - log: the replica's part of the recovered log; nil if the log has nothing of the replica.
    ///   - metadata: all metadata of the recovered log.
    package init(
        _ record: ReplicaRecord, _ log: RecoveredTablet?, metadata: [(key: UInt64, value: Bytes)],
        in folder: DataDirectory, fileSystem: any FileSystem
    ) throws {
        var configuration = NodeConfiguration(name: folder.identity.name, members: [])
        configuration.isStartedWithJoin = true
        let opening = ReplicaOpening(
            configuration: configuration, fileSystem: fileSystem,
            tabletsDirectory: folder.tabletsDirectory,
            cache: BlockCache(bytesMax: StoppedReplica.cacheBytes), epoch: folder.identity.epoch,
            folderKeys: folder.keys)
        var note: RepairNote?
        for (key, value) in metadata
        where RepairNote.tablet(ofKey: key) == record.tablet && !value.isEmpty {
            note = try RepairNote(decoding: value)
        }
        if note?.replica != record.replica { note = nil }
        let tablet = try opening.tablet(
            record, log, try opening.openStore(record), note: note, seed: 1, now: .zero)
        let divergence = try metadata.first {
            DivergenceNote.tablet(ofKey: $0.key) == record.tablet && !$0.value.isEmpty
        }.map { try DivergenceNote(decoding: $0.value) }
        difference = divergence.flatMap { note in
            note.replica == record.replica && note.epoch == folder.identity.epoch
                && note.remedy == .rebuild ? note.reason : nil
        }
        term = tablet.raft.term
        base = tablet.raft.basePosition
        last = tablet.raft.lastPosition
        commit = tablet.raft.commit
        membership = tablet.raft.membership
        lost = tablet.raft.lost
        logReset = tablet.raft.takeReady().logReset
        machine = tablet.machine
    }

    /// Applies the next entry to ``machine``, only in memory. Blocks the thread.
    package func apply(_ entry: Entry) throws {
        let reads = ReadSet(KeyRead.all(of: entry))
        while true {
            switch try machine.apply(entry, reads: reads) {
            case .done: return
            case .needs(let missing): reads.add(try missing.run())
            case .more: continue
            }
        }
    }

    /// Returns the file and its problem if the initializer has failed for lack of a key or a
    /// cipher.
    package static func keyProblem(in error: any Error) -> (file: String, problem: KeyError)? {
        guard case StoreError.key(let file, let problem) = error else { return nil }
        return (file, problem)
    }
}
