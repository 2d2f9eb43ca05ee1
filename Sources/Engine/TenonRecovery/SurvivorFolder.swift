import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNode
import TenonWire

/// The data folder of a stopped node, opened for a recovery (Rule C10). The folder is locked while
/// this value exists.
///
/// The log is opened as at a start, so its end is durable (Rule L3). The boot number does not
/// change, so a folder can be opened any number of times. Damage is not repaired, and damaged
/// stores are not moved away.
struct SurvivorFolder {
    var folder: DataDirectory
    let log: Log
    let recovery: LogRecovery
    let fileSystem: any FileSystem

    /// - Parameter configuration: the sizes of the log's segments. If nil, the sizes come from the
    ///   segment files.
    /// - Throws: ``RecoveryError``, an error of a data folder.
    init(
        opening directory: String, fileSystem: any FileSystem,
        configuration: LogConfiguration? = nil, masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) {
        try self.init(
            SurvivorFolder.lock(directory, fileSystem, masterKey), fileSystem: fileSystem,
            configuration: configuration)
    }

    /// Opens the log of a folder that is already locked.
    init(
        _ folder: DataDirectory, fileSystem: any FileSystem, configuration: LogConfiguration?
    ) throws(RecoveryError) {
        self.fileSystem = fileSystem
        self.folder = folder
        do throws(LogError) {
            let sizes: LogConfiguration
            if let configuration {
                sizes = configuration
            } else {
                sizes = try .found(in: folder.logDirectory, fileSystem: fileSystem)
            }
            (log, recovery) = try Log.open(
                fileSystem: fileSystem, directory: folder.logDirectory, configuration: sizes,
                keyring: folder.keys?.logKeyring)
        } catch {
            throw .log(directory: folder.directory, error)
        }
    }

    /// Locks the folder and reads the node's identity, but does not open the log.
    static func lock(
        _ directory: String, _ fileSystem: any FileSystem, _ masterKey: (any KeyProvider)?
    ) throws(RecoveryError) -> DataDirectory {
        let opened: DataDirectory?
        do throws(FolderError) {
            opened = try DataDirectory.openStopped(
                directory, fileSystem: fileSystem, masterKey: masterKey)
        } catch {
            throw .folder(error)
        }
        guard let opened else { throw .noFolder(directory: directory) }
        guard opened.identity.cluster != .none, opened.identity.node != NodeID(0) else {
            throw .notAMember(directory: directory)
        }
        return opened
    }
}
