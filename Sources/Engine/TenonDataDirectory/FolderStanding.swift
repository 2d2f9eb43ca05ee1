package import TenonCore
package import TenonWire

/// The history of this node's data directory, and the proof that the folder is outdated, if a peer
/// has given one (Rules I1, I2).
///
/// The history is in the file `boots`. The file `outdated` keeps the node from starting, whatever
/// its content is.
package struct FolderStanding: Sendable {
    private static let mark = NumberFile(name: "outdated")

    /// The operator's statement with which an outdated folder serves again.
    package static let statement = "writes may be lost and transactions torn"

    /// The end of each message about an old copy of a folder.
    package static let copyRemedy =
        "If this is a second copy of a node, delete it. Otherwise, put the node's newest folder "
        + "back, or replace the node with `tenon node invite NAME --replace` and an empty folder. "
        + "If no majority is left, see `tenon recover dismiss --help`"

    /// The end of each message about the empty folder of a founder.
    package static let emptyRemedy =
        "wiped: join as a new node, with another empty folder. If no majority is left, run `tenon "
        + "recover` first. To found a new cluster, stop all old members, and empty this folder"

    package let history: BootHistory
    /// The boot that a peer remembers and that the folder lacks; nil without such a proof.
    private var lackedBoot: BootNumber?

    /// Adds the current boot to the history on disk. Blocks the thread.
    ///
    /// - Parameter position: the position of the log before this boot has written to it.
    package init(of folder: DataDirectory, at position: UInt64, _ fileSystem: any FileSystem)
        throws(FileError)
    {
        let identity = folder.identity
        let current = BootPoint(boot: identity.boot, nonce: identity.nonce, position: position)
        // Until a migration has saved its version, an older program can still boot here. Before
        // version 5, its boots would leave gaps in the history (Rule U3).
        guard identity.cluster != .none, identity.clusterVersion >= .rangeTransactions,
            !isPlanted(.bootsForgotten)
        else {
            history = BootHistory(current, after: [])
            return
        }
        let file = NumberFile.boots
        let keyring = folder.keys?.logKeyring
        let old = try file.read(from: folder.directory, fileSystem, keyring: keyring)
        let earlier = stride(from: 0, to: old.count - 2, by: 3).map {
            BootPoint(boot: BootNumber(old[$0]), nonce: old[$0 + 1], position: old[$0 + 2])
        }
        history = BootHistory(current, after: earlier)
        do throws(FileError) {
            try file.write(
                history.starts.flatMap { [$0.boot.rawValue, $0.nonce, $0.position] },
                in: folder.directory, fileSystem, keyring: keyring)
        } catch {
            guard error.reason == .noSpace else { throw error }
            // A node must start on a full disk, but a history without this boot would end it later.
            try file.remove(from: folder.directory, fileSystem)
        }
    }

    /// Notes that the folder lacks a part of `boot`.
    package mutating func noteOutdated(by boot: BootNumber) { lackedBoot = boot }

    /// Marks the folder if it is outdated. Blocks the thread.
    package func record(in directory: String, _ fileSystem: any FileSystem) throws(FileError) {
        guard let lackedBoot else { return }
        try Self.mark.write([lackedBoot.rawValue], in: directory, fileSystem, keyring: nil)
    }

    /// Whether a folder is marked as outdated. Blocks the thread.
    static func isMarked(_ directory: String, _ fileSystem: any FileSystem) throws(FileError)
        -> Bool
    {
        try fileSystem.exists("\(directory)/\(mark.name)")
    }

    /// Makes all peers accept the folder of a stopped node, although it may be outdated. Blocks the
    /// thread.
    ///
    /// - Returns: false if the folder belongs to no cluster.
    package static func accept(
        _ directory: String, fileSystem: any FileSystem, masterKey: (any KeyProvider)? = nil
    ) throws(FolderError) -> Bool {
        guard
            var folder = try DataDirectory.openStopped(
                directory, fileSystem: fileSystem, masterKey: masterKey),
            folder.identity.cluster != .none
        else { return false }
        do throws(FileError) {
            var identity = folder.identity
            let lacked = try mark.read(from: directory, fileSystem, keyring: nil).first ?? 0
            identity.boot = BootHistory.accepted(after: max(identity.boot, BootNumber(lacked)))
            try folder.save(identity)
            try mark.remove(from: directory, fileSystem)
        } catch {
            throw .file(error)
        }
        return true
    }
}
