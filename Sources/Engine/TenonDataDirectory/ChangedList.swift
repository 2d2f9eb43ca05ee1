package import TenonCore
package import TenonNodeSettings
import TenonWire

/// A founder's `--cluster` list that differs from the list of the formation. Such a list gives only
/// addresses, and never decides voters (Rule I1).
///
/// The file `list` has the digest of the last accepted list, and then the number of each listed
/// node.
package struct ChangedList {
    package let configuration: NodeConfiguration
    package let identity: FolderIdentity
    package let directory: String
    package let fileSystem: any FileSystem
    package let keyring: (any Keyring)?

    /// Prepares the check of the data directory `directory`.
    package init(
        configuration: NodeConfiguration, identity: FolderIdentity, directory: String,
        fileSystem: any FileSystem, keyring: (any Keyring)?
    ) {
        self.configuration = configuration
        self.identity = identity
        self.directory = directory
        self.fileSystem = fileSystem
        self.keyring = keyring
    }

    /// Checks the list, and remembers it. Returns whether the node may start. Blocks the thread.
    func accept() throws(FileError) -> Bool {
        let list = configuration.members
        // If the list is the first one, then `--tablets` or the node's number is wrong.
        let isSameList = (1...NodeConfiguration.tabletCountMax).contains {
            identity.isFounded(withList: ClusterMember.digest(of: list, tabletCount: $0))
        }
        guard !isSameList, identity.cluster != .none else { return false }
        guard
            let saved = try DirectoryFile.read(
                from: directory, fileSystem: fileSystem, keyring: keyring)
        else { return try !membersWithoutDirectory().isEmpty }
        // The copy without a version is from the formation, which may not have ended.
        guard saved.version > .zero, namesFounders(of: saved) else { return false }
        let remembered = try rememberedNumbers()
        let numbers = list.compactMap { saved.node(named: $0.name) }.map { UInt64($0.id.rawValue) }
        // An unknown name can mean that the folder is from another, smaller cluster. In a
        // remembered list, it is a member that has left.
        guard numbers.count == list.count else { return remembered != nil }
        if numbers != remembered {
            try NumberFile.acceptedList.write(
                [configuration.memberListDigest] + numbers, in: directory, fileSystem,
                keyring: keyring)
        }
        return true
    }

    /// Returns the nodes to ask if the file `directory` is unusable; empty if the folder cannot
    /// tell their numbers. A hello exposes a wrong number. Blocks the thread.
    package func membersWithoutDirectory() throws(FileError) -> [ClusterMember] {
        let list = configuration.members
        let remembered = try rememberedNumbers()
        if let remembered, remembered.count == list.count {
            return zip(list, remembered).map {
                ClusterMember(
                    id: NodeID(UInt32(truncatingIfNeeded: $1)), name: $0.name, address: $0.address)
            }
        }
        // Without these files, the cluster is not formed, and a changed list must not form it.
        let hadDirectory = try fileSystem.exists("\(directory)/\(DirectoryFile.file.name)")
        let hasOwnRank = list.contains { $0.name == identity.name && $0.id == identity.node }
        return hasOwnRank && (hadDirectory || remembered != nil) ? list : []
    }

    /// Returns the saved numbers of the listed nodes; nil if the folder has not accepted this list.
    private func rememberedNumbers() throws(FileError) -> [UInt64]? {
        let saved = try NumberFile.acceptedList.read(from: directory, fileSystem, keyring: keyring)
        return saved.first == configuration.memberListDigest ? Array(saved.dropFirst()) : nil
    }

    /// Whether the folder is a founder's, and the list names all founders that stay in the cluster.
    private func namesFounders(of saved: Directory) -> Bool {
        let names = configuration.members.map(\.name)
        let founders = identity.withoutLost(saved.nodes).filter {
            $0.folder == FolderID(high: 0, low: 0)
        }
        return founders.contains { $0.id == identity.node }
            && founders.allSatisfy { $0.state == .leaving || names.contains($0.name) }
    }
}
