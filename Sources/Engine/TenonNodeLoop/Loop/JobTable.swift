package import TenonCore
package import TenonDataDirectory
package import TenonPeerWire

/// The background jobs under way, each with its purpose.
package struct JobTable {
    private var purposes: [JobID: JobPurpose] = [:]
    private var next: UInt64 = 1

    mutating func add(_ purpose: JobPurpose) -> JobID {
        let job = JobID(next)
        next += 1
        purposes[job] = purpose
        return job
    }

    /// Whether a job will delete `folder`, or is deleting it. - Complexity: O(jobs).
    package func isDeleting(_ folder: String) -> Bool {
        purposes.values.contains { purpose in
            switch purpose {
            case .slicesEnded(let other, _), .deleteFolder(let other, _): other == folder
            default: false
            }
        }
    }

    /// Whether a job writes the folder's identity. - Complexity: O(jobs).
    package var isSavingIdentity: Bool {
        purposes.values.contains { purpose in
            switch purpose {
            case .saveIdentity, .keys(.sealIdentity): true
            default: false
            }
        }
    }

    /// Whether a job outside of the open stores may write with an earlier keyring.
    package var holdsKeyring: Bool {
        purposes.values.contains { purpose in
            switch purpose {
            case .openReplica, .saveDirectory, .saveRules, .saveIdentity, .keys(.sealIdentity): true
            default: false
            }
        }
    }

    /// Removes a job that has ended, and returns its purpose.
    mutating func finish(_ job: JobID) -> JobPurpose {
        guard let purpose = purposes.removeValue(forKey: job) else {
            preconditionFailure("job \(job) finished twice, or was never started")
        }
        return purpose
    }
}

/// The purpose of a background job of the node.
package enum JobPurpose {
    case tablet(TabletID, ReplicaID, TabletJob)
    /// Opens the store and the state machine of a new replica. `isRecorded` means that the
    /// replica's record is durable, so that every later start opens the replica as well.
    case openReplica(ReplicaRecord, isRecorded: Bool)
    /// Writes the node's copy of the directory.
    case saveDirectory
    /// Decodes and indexes a long copy of the directory that this node has sent.
    case decodeDirectory(from: NodeID)
    /// Indexes the records that a scan has read from this replica of tablet 1, after this entry.
    case indexDirectory(ReplicaID, LogIndex)
    /// Frees memory that is no longer in use.
    case freeMemory
    /// Writes the node's copy of the access rules.
    case saveRules
    case keys(KeyJob)
    /// Writes the folder's identity with a new cluster ID or a new cluster version.
    case saveIdentity(FolderIdentity)
    case snapshotSend(SnapshotKey)
    case snapshotReceive(SnapshotKey)
    /// Writes or removes files of the archive.
    case archiveChange
    /// Reads entries of the archive for a node.
    case archiveRead(for: NodeID)
    /// Waits for earlier urgent jobs that may still write to a folder. The node then deletes the
    /// folder.
    case slicesEnded(folder: String, of: TabletID)
    /// Deletes a folder that is no longer in use.
    case deleteFolder(String, of: TabletID)
    /// Deletes files that are no longer in use.
    case cleanUp(TabletID)
    /// Asks for the disk's free space.
    case measureDisk

    /// The owner of the files that the job uses.
    var key: JobKey {
        switch self {
        case .tablet(let id, _, _), .slicesEnded(_, let id), .deleteFolder(_, let id),
            .cleanUp(let id):
            .tablet(id)
        case .openReplica(let record, _): .tablet(record.tablet)
        case .snapshotSend(let key), .snapshotReceive(let key): .tablet(key.tablet)
        case .saveDirectory, .saveRules, .saveIdentity, .measureDisk, .keys: .node
        case .archiveChange, .archiveRead, .decodeDirectory, .indexDirectory, .freeMemory: .node
        }
    }
}

/// The purpose of a tablet's background job.
package enum TabletJob: Sendable, Hashable {
    /// Blocks for a client's read, with the number of the read.
    case blocksForRead(UInt64)
    /// Blocks for a write that is not proposed yet, with the number of the write.
    case blocksForWrite(UInt64)
    /// Blocks for an entry that will be applied.
    case blocksForEntry(LogIndex, Term)
    /// Blocks for the state machine's restore.
    case restoreBlocks
    /// Blocks for the content digest that is being computed.
    case digestBlocks
    /// Blocks for a watch that is behind.
    case watchBlocks
    /// Work on the sorted backlog of such a watch, with the number of the job.
    case watchSpool(UInt64)
    /// Blocks for the search for expired values.
    case expiryBlocks
    /// Blocks for a page that the source of a merge sends.
    case mergeBlocks
    /// Blocks for the scan of the directory.
    case directoryBlocks
    /// A slice of a flush, a merge or another store job.
    case storeSlice
    /// A slice of a table that the scrubber verifies.
    case scrubSlice
}

/// A background job of the work on keys.
package enum KeyJob {
    case wrap, check, save, survey, sealIdentity
}
