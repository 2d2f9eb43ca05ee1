import TenonCore
import TenonStore

/// The background jobs under way, each with its purpose.
struct JobTable {
    private var purposes: [JobID: JobPurpose] = [:]
    private var next: UInt64 = 1

    mutating func add(_ purpose: JobPurpose) -> JobID {
        let job = JobID(next)
        next += 1
        purposes[job] = purpose
        return job
    }

    /// Whether a job will delete `folder`, or is deleting it. - Complexity: O(jobs).
    func isDeleting(_ folder: String) -> Bool {
        purposes.values.contains { purpose in
            switch purpose {
            case .slicesEnded(let other, _), .deleteFolder(let other, _): other == folder
            default: false
            }
        }
    }

    /// Whether a job writes the folder's identity. - Complexity: O(jobs).
    var isSavingIdentity: Bool {
        purposes.values.contains { purpose in
            switch purpose {
            case .saveIdentity, .keys(.sealIdentity): true
            default: false
            }
        }
    }

    /// Whether a job outside of the open stores may write with an earlier keyring.
    var holdsKeyring: Bool {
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
enum JobPurpose {
    case tablet(TabletID, ReplicaID, TabletJob)
    /// Opens the store and the state machine of a new replica. `isRecorded` means that the
    /// replica's record is durable, so that every later start opens the replica as well.
    case openReplica(ReplicaRecord, isRecorded: Bool)
    /// Writes the node's copy of the directory.
    case saveDirectory
    /// Writes the node's copy of the access rules.
    case saveRules
    case keys(KeyJob)
    /// Writes the folder's identity with a new cluster ID or a new logic version.
    case saveIdentity(FolderIdentity)
    case snapshotSend(SnapshotKey)
    case snapshotReceive(SnapshotKey)
    /// Waits for earlier urgent jobs that may still write to a folder. The node then deletes the
    /// folder.
    case slicesEnded(folder: String, of: TabletID)
    /// Deletes a folder that is no longer in use.
    case deleteFolder(String, of: TabletID)
    /// Deletes files that are no longer in use.
    case cleanUp(TabletID)
    /// Asks for the disk's free space.
    case measureDisk
}
