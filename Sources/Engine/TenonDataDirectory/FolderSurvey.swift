package import TenonCore
import TenonStore

/// The files of a data directory that ``KeyUse`` does not cover.
package struct FolderSurvey: Sendable {
    /// A folder that belongs to no open store, such as a quarantined replica or a split's new
    /// tablet. Nil if there is none.
    package let strayFolder: String?
    /// The keys of the manifests in all such folders; ``KeyID/plain`` stands for an unknown key.
    let strayKeys: Set<KeyID>
    /// Whether the identity, the directory or the access rules are not under the newest key.
    package private(set) var hasOutdatedCopies = false

    /// Looks at a data directory. Brings each ``NumberFile`` under the newest key, because no other
    /// job writes these files. Blocks the thread.
    ///
    /// - Parameter known: the folders of the open stores.
    package init(
        of folder: String, known: Set<String>, keyring: (any Keyring)?, _ fileSystem: any FileSystem
    ) throws(FileError) {
        var paths: [String] = []
        for parent in [DataDirectory.tablets(in: folder), DataDirectory.snapshots(in: folder)]
        where try fileSystem.exists(parent) {
            paths += try fileSystem.list(parent).map { "\(parent)/\($0)" }
            // A deleted folder must not return after a power cut.
            try fileSystem.syncDirectory(parent)
        }
        paths.removeAll(where: known.contains)
        // A crash can leave the empty folder of a replica that the log never recorded.
        paths.removeAll { (try? fileSystem.list($0))?.isEmpty == true }
        strayFolder = paths.first
        strayKeys = Set(paths.map { ClosedStore.manifestKey(in: $0, fileSystem) })
        let logKey = keyring?.current ?? KeyID.plain
        func isOutdated(_ file: CheckedFile) throws(FileError) -> Bool {
            let path = "\(folder)/\(file.name)"
            guard try fileSystem.exists(path) else { return false }
            let head = try fileSystem.open(path, .read).read(at: 0, count: SealedBox.overheadBytes)
            return SealedBox.key(of: head) != logKey
        }
        for list in NumberFile.all where try isOutdated(list.file) {
            let numbers = try list.read(from: folder, fileSystem, keyring: keyring)
            try list.write(numbers, in: folder, fileSystem, keyring: keyring)
        }
        hasOutdatedCopies =
            SealedIdentity.key(of: try DataDirectory.identityBytes(in: folder, fileSystem))
            != logKey
        for file in [DirectoryFile.file, CheckedFile.rules] where try isOutdated(file) {
            hasOutdatedCopies = true
        }
        // A replaced file must not return after a power cut either.
        try fileSystem.syncDirectory(folder)
    }
}
