internal import TenonCore

/// The folder of a store or of a checkpoint. Its methods convert file errors to store errors.
struct StoreFolder: Sendable {
    let fileSystem: any FileSystem
    let path: String
    /// The keys of the folder's files; nil if the node has none.
    var keyring: (any Keyring)?

    /// The key for new files.
    var currentKey: KeyID { keyring?.current ?? .plain }

    func path(of name: String) -> String { path + "/" + name }

    /// The path of the parent folder.
    var parentPath: String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    /// The folder for a snapshot that is being received.
    var incoming: StoreFolder {
        StoreFolder(
            fileSystem: fileSystem, path: path(of: StoreFolder.incomingName), keyring: keyring)
    }
    static let incomingName = "incoming"

    /// Creates a file. Replaces a file of the same name, which only a failed attempt can have left.
    func createFile(_ name: String) throws(StoreError) -> any File {
        let path = path(of: name)
        do throws(FileError) {
            if try fileSystem.exists(path) { try fileSystem.remove(path) }
            return try fileSystem.open(path, .create)
        } catch {
            throw StoreError(unreferenced: error)
        }
    }

    /// Opens a file that a manifest names. A missing file is therefore damage.
    func openForReading(_ name: String) throws(StoreError) -> any File {
        let path = path(of: name)
        do throws(FileError) {
            return try fileSystem.open(path, .read)
        } catch {
            if error.reason == .notFound { throw .damaged(file: path, reason: "missing") }
            throw .file(error)
        }
    }

    /// Removes files that no manifest names. Returns the number of files that could not be removed.
    /// The next open of the store removes these files.
    ///
    /// With encryption, the removal is durable: a power cut must not bring back a readable table.
    func removeUnreferenced(_ names: [String]) -> Int {
        var left = 0
        for name in names {
            do throws(FileError) {
                try fileSystem.remove(path(of: name))
            } catch {
                if error.reason != .notFound { left += 1 }
            }
        }
        let needsSync = currentKey != .plain && left < names.count
        return needsSync && (try? fileSystem.syncDirectory(path)) == nil ? names.count : left
    }

    /// Removes the unfinished files of a failed job, then syncs the folder. Some file systems free
    /// the space only after this sync, and the next attempt needs the space (Rule L6).
    func discard(_ names: [String]) {
        guard removeUnreferenced(names) < names.count else { return }
        do throws(FileError) {
            try fileSystem.syncDirectory(path)
        } catch {
            // The caller throws the error of the job, which tells more than this error.
            return
        }
    }

    /// Removes this folder, which is not in use. Returns false if the removal fails.
    func removeUnreferencedTree() -> Bool {
        do throws(FileError) {
            try fileSystem.removeTree(path)
            return true
        } catch {
            return false
        }
    }

    /// Runs calls with the keys for the file `name`, and converts their errors.
    func withKeys<Result>(
        for name: String, _ body: ((any Keyring)?) throws(KeyError) -> Result
    ) throws(StoreError) -> Result {
        do throws(KeyError) {
            return try body(keyring)
        } catch {
            throw StoreError(error, in: path(of: name))
        }
    }

    /// Runs calls on files that no manifest names yet, and converts their errors.
    func unreferenced<Result>(
        _ body: (any FileSystem) throws(FileError) -> Result
    ) throws(StoreError) -> Result {
        do throws(FileError) {
            return try body(fileSystem)
        } catch {
            throw StoreError(unreferenced: error)
        }
    }
}
