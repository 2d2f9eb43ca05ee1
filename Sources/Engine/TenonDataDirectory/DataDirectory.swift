package import TenonCore
package import TenonNodeSettings
package import TenonWire

/// The identity of a data directory: the content of the file `node` in this folder (Rules I1, I2).
package struct FolderIdentity: Hashable, Sendable {
    package var name: String
    package var node: NodeID
    package var folder: FolderID
    /// ``ClusterID/none`` until the node belongs to a cluster.
    package var cluster: ClusterID
    /// The number of the node's last start. Each start raises this number.
    package var boot: BootNumber
    /// A random number of the last start. Two processes on copies of a folder have different
    /// nonces.
    package var nonce: UInt64
    /// A digest of the settings that must be equal on all nodes: the `--cluster` list, the number
    /// of tablets and the session bounds.
    package var memberListDigest: UInt64
    package var epoch: Epoch
    /// The highest epoch of a member that ended this node; 0 if there is none. A recovery had
    /// continued without this node, which never serves again in its old epoch (Rule C10).
    package var fencedBy = Epoch(0)
    /// The nodes that the recoveries of this cluster declared lost, in ascending order.
    package var lost: [NodeID] = []
    /// The cluster version that a program must know to use the folder (Rule U1).
    package var clusterVersion = ClusterVersion.first

    static let magic: UInt32 = 0x4E4E_5431  // "1TNN"
    private static let formatVersion: UInt16 = 3
    /// Maximum number of lost nodes. With this bound, the file fits into the 64 KiB that a start
    /// reads.
    private static let lostMax = 10 * Directory.nodesMax

    /// Layout:
    ///
    ///     magic 4 · version 2 · cell 2 · name · node 4 · folder 16 · cluster 16 · boot 8 ·
    ///     nonce 8 · epoch 8 · member list digest 8 · fenced by 8 · lost count 4 ·
    ///     (lost node 4) for each · cluster version 2 · CRC-32C of all bytes before 4
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        writer.uint32(FolderIdentity.magic)
        writer.uint16(FolderIdentity.formatVersion)
        writer.uint16(0)
        writer.lengthPrefixed(name)
        writer.identifier(node)
        writer.identifier(folder)
        writer.identifier(cluster)
        writer.identifier(boot)
        writer.uint64(nonce)
        writer.identifier(epoch)
        writer.uint64(memberListDigest)
        writer.identifier(fencedBy)
        writer.uint32(UInt32(lost.count))
        for node in lost { writer.identifier(node) }
        writer.identifier(clusterVersion)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }

    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        try self.init(decoding: bytes, format: FolderIdentity.formatVersion)
    }

    /// Reads today's format, or format 1, which has no cluster version.
    init(decoding bytes: [UInt8], format: UInt16) throws(DecodingError) {
        var reader = try ByteReader.checked(bytes, magic: FolderIdentity.magic, version: format)
        _ = try reader.uint16()
        name = try reader.lengthPrefixedText("name", atMost: Limits.nameBytesMax)
        node = try reader.identifier(NodeID.self)
        folder = try reader.identifier(FolderID.self)
        cluster = try reader.identifier(ClusterID.self)
        boot = try reader.identifier(BootNumber.self)
        nonce = try reader.uint64()
        epoch = try reader.identifier(Epoch.self)
        memberListDigest = try reader.uint64()
        fencedBy = try reader.identifier(Epoch.self)
        let count = try reader.count("lost nodes", itemBytes: 4, atMost: FolderIdentity.lostMax)
        for _ in 0..<count { lost.append(try reader.identifier(NodeID.self)) }
        if format != FolderMigration.oldFormat {
            clusterVersion = try reader.identifier(ClusterVersion.self)
        }
        try reader.finish()
    }

    /// Whether the cluster was founded with the `--cluster` list that has this digest.
    package func isFounded(withList digest: UInt64) -> Bool {
        memberListDigest == digest || memberListDigest == FolderMigration.oldListDigest(digest)
    }

    package init(
        name: String, node: NodeID, folder: FolderID, nonce: UInt64, memberListDigest: UInt64
    ) {
        self.name = name
        self.node = node
        self.folder = folder
        cluster = .none
        boot = BootNumber(1)
        self.nonce = nonce
        epoch = .first
        self.memberListDigest = memberListDigest
    }
}

/// The reason why a data directory cannot be used. The description tells the operator how to
/// continue.
package enum FolderError: Error, Sendable, CustomStringConvertible {
    case inUse(directory: String)
    case otherNode(directory: String, owner: String, wanted: String)
    case otherMembers(directory: String)
    /// A node wants to join with a folder that has the empty first replicas of a founder (Rule I3).
    case preparedAsFounder(directory: String)
    /// Another build has written the folder, in this version of the format.
    case otherFormat(directory: String, version: UInt64)
    /// The folder has a cluster version outside of those that this program knows (Rule U1).
    case otherLogic(directory: String, ClusterVersion, known: ClosedRange<ClusterVersion>)
    case damaged(path: String, reason: String)
    /// A recovery of this folder has begun, and is not complete.
    case recoveryUnfinished(directory: String)
    /// A recovery has continued without the folder's node (Rule C10).
    case fenced(directory: String, name: String, Epoch, by: Epoch)
    /// A peer has shown that the folder is an old or second copy, or was wiped (Rules I1, I2).
    case outdated(directory: String, isEmpty: Bool)
    /// The folder belongs to no cluster, and the node must not found one (Rule I1).
    case foundingForbidden(directory: String)
    /// The folder or its cluster is encrypted, and the master key is missing or wrong.
    case masterKey(directory: String, MasterKeyError)
    case file(FileError)

    package var description: String {
        switch self {
        case .inUse(let directory):
            "\(directory) is in use by another process: stop it, or give another --data"
        case .otherNode(let directory, let owner, let wanted):
            "\(directory) belongs to node \(owner), not to \(wanted): give \(wanted)'s own --data"
        case .otherMembers(let directory):
            "\(directory) was made with another --cluster list or --tablets: "
                + "start it with the same ones. A list with new addresses must name all founders "
                + "and only members, and needs a formed cluster"
        case .preparedAsFounder(let directory):
            "\(directory) was prepared for a founder, but belongs to no cluster and has no data: "
                + "join with an empty folder"
        case .otherFormat(let directory, UInt64(FolderMigration.oldFormat)):
            "\(directory) is from release 0.1, and only that release can recover it: complete "
                + "`tenon recover` with the old program. Then use `tenon serve --migrate`"
        case .otherFormat(let directory, let version):
            "\(directory) is from another build of tenon, with format \(version): export the data "
                + "with that build, and import it into a new cluster"
        case .otherLogic(let directory, let version, let known):
            "\(directory) has \(version.remedy(for: known))"
        case .damaged(let path, let reason):
            "\(path) is damaged (\(reason)): restore the folder or replace the node"
        case .recoveryUnfinished(let directory):
            "\(directory) has a recovery that did not come to its end: stop, and run "
                + "`tenon recover apply` on it again, with "
                + "\(directory)/\(DataDirectory.recoveryPlanName) "
                + "as its plan"
        case .fenced(let directory, let name, let epoch, let newer):
            "\(directory) is in epoch \(epoch), and its node met a member in epoch \(newer): a "
                + "recovery went on without it. If \(name) was declared lost, join it as a new "
                + "node, with an empty folder. If it was a survivor, run `tenon recover "
                + "apply` with "
                + "that recovery's plan. If no recovery took place, the other node was a copy: "
                + "disconnect the copy and run `tenon recover dismiss`"
        case .outdated(let directory, isEmpty: true):
            "\(directory) is empty, and has met a member with data: \(FolderStanding.emptyRemedy)"
        case .outdated(let directory, isEmpty: false):
            "\(directory) was rolled back or cloned: a member remembers a state that it lacks. "
                + FolderStanding.copyRemedy
        case .foundingForbidden(let directory):
            "\(directory) belongs to no cluster, and --founding-wait is never: mount the node's "
                + "folder, or join as a new node. To found a cluster, leave the setting out"
        case .masterKey(let directory, let error): "\(directory): \(error)"
        case .file(let error): "\(error)"
        }
    }
}

/// A node's data directory: its lock and its identity.
package struct DataDirectory: Sendable {
    package let directory: String
    package private(set) var identity: FolderIdentity
    /// The keys that the folder had when it was opened; nil if it is not encrypted.
    package private(set) var keys: FolderKeys?
    /// Whether this start has migrated the folder from an older format.
    package let isMigrated: Bool
    /// The lock on the folder, which lasts as long as this value or a copy of this value.
    private let lock: any FileLock
    private let fileSystem: any FileSystem

    package var logDirectory: String { DataDirectory.logDirectory(in: directory) }
    /// Returns the folder of the log within the data directory `directory`.
    package static func logDirectory(in directory: String) -> String { directory + "/cell-0/log" }
    package var tabletsDirectory: String { DataDirectory.tablets(in: directory) }
    static func tablets(in directory: String) -> String { directory + "/cell-0/tablets" }
    /// The folder for the checkpoints that this node sends to peers. Each start of the node deletes
    /// them.
    package var snapshotsDirectory: String { DataDirectory.snapshots(in: directory) }

    /// The name of the file that holds the plan of an unfinished recovery (Rule C10).
    package static let recoveryPlanName = "recovery"

    package static func snapshots(in directory: String) -> String {
        directory + "/cell-0/snapshots"
    }

    /// Locks and opens the folder `directory`, or creates the folder. Raises the boot number, which
    /// is durable when this method returns (Rule I2). Blocks the thread.
    package static func open(
        fileSystem: any FileSystem, directory: String, configuration: NodeConfiguration,
        generator: inout some RandomNumberGenerator
    ) throws(FolderError) -> DataDirectory {
        do {
            return try openUnwrapped(
                fileSystem: fileSystem, directory: directory, configuration: configuration,
                generator: &generator)
        } catch let error as FolderError {
            throw error
        } catch let error as FileError {
            throw .file(error)
        } catch {
            throw .damaged(path: directory + "/node", reason: "\(error)")
        }
    }

    private static func openUnwrapped(
        fileSystem: any FileSystem, directory: String, configuration: NodeConfiguration,
        generator: inout some RandomNumberGenerator
    ) throws -> DataDirectory {
        try fileSystem.createDirectory(directory)
        guard let lock = try fileSystem.lock(directory + "/LOCK") else {
            throw FolderError.inUse(directory: directory)
        }
        var identity: FolderIdentity
        let keys = try durableKeys(in: directory, fileSystem, configuration.keyProvider)
        let (found, migration) = try readAnyFormat(in: directory, fileSystem, keys)
        if keys == nil { try requireMasterKey(configuration.keyProvider, directory, fileSystem) }
        if (found?.cluster ?? ClusterID.none) == .none, !configuration.isStartedWithJoin,
            configuration.foundingWait == nil
        {
            throw FolderError.foundingForbidden(directory: directory)
        }
        if let found {
            identity = found
            // This check comes first, because the next one can write a file (Rule U3).
            try requireVersion(identity, isOldFormat: migration != nil, configuration, directory)
            try check(identity, belongsTo: configuration, directory: directory, fileSystem, keys)
            try requireNoRecovery(identity, directory, fileSystem)
            if try FolderStanding.isMarked(directory, fileSystem) {
                throw FolderError.outdated(directory: directory, isEmpty: found.cluster == .none)
            }
            try migration?.run()
            identity.boot = identity.boot.next
            identity.nonce = generator.next()
        } else {
            identity = FolderIdentity(
                name: configuration.name,
                node: configuration.isStartedWithJoin ? NodeID(0) : configuration.me.id,
                folder: FolderID(using: &generator), nonce: generator.next(),
                memberListDigest: configuration.isStartedWithJoin
                    ? 0 : configuration.memberListDigest)
        }
        if identity.cluster == .none {
            identity.clusterVersion = configuration.clusterVersions.upperBound
        }
        var folder = DataDirectory(
            directory: directory, identity: identity, keys: keys, isMigrated: migration != nil,
            lock: lock,
            fileSystem: fileSystem)
        try fileSystem.createDirectory(folder.logDirectory)
        try fileSystem.createDirectory(folder.tabletsDirectory)
        try fileSystem.syncDirectory(directory + "/cell-0")
        try folder.save(identity)
        // Without this sync, a power cut could delete the whole folder. The node would then return
        // as a wiped node.
        try fileSystem.syncDirectory(parent(of: directory))
        return folder
    }

    /// Reads the keys. The node may have died before its last keys were durable (Rule K1).
    private static func durableKeys(
        in directory: String, _ fileSystem: any FileSystem, _ provider: (any KeyProvider)?
    ) throws -> FolderKeys? {
        let keys = try FolderKeys.read(from: directory, fileSystem, provider)
        if keys != nil { try fileSystem.syncDirectory(directory) }
        return keys
    }

    /// Refuses a folder without keys if its cluster is encrypted, and the node cannot follow.
    private static func requireMasterKey(
        _ provider: (any KeyProvider)?, _ directory: String, _ fileSystem: any FileSystem
    ) throws {
        do {
            try DirectoryFile.read(from: directory, fileSystem: fileSystem)?.encryption?
                .require(provider)
        } catch let error as MasterKeyError {
            throw FolderError.masterKey(directory: directory, error)
        }
    }

    /// Returns the identity in a folder, and the migration that the folder needs, if any.
    private static func readAnyFormat(
        in directory: String, _ fileSystem: any FileSystem, _ keys: FolderKeys?
    ) throws -> (FolderIdentity?, FolderMigration?) {
        do {
            return (try readIdentity(in: directory, fileSystem, keys), nil)
        } catch FolderError.otherFormat(_, UInt64(FolderMigration.oldFormat)) {
            let migration = try FolderMigration(of: directory, fileSystem)
            return (migration.identity, migration)
        }
    }

    /// Returns the content of the file `node`.
    static func identityBytes(
        in directory: String, _ fileSystem: any FileSystem
    ) throws(FileError) -> [UInt8] {
        let file = try fileSystem.open(directory + "/node", .read)
        return try file.read(at: 0, count: min(file.size(), 64 << 10))
    }

    /// Returns the identity in a folder; nil if the folder does not belong to a node.
    private static func readIdentity(
        in directory: String, _ fileSystem: any FileSystem, _ keys: FolderKeys?
    ) throws -> FolderIdentity? {
        guard try fileSystem.exists(directory + "/node") else { return nil }
        do {
            let file = try identityBytes(in: directory, fileSystem)
            return try FolderIdentity(decoding: SealedIdentity.open(file, with: keys?.logKeyring))
        } catch DecodingError.unknownKind("format version", let version) {
            throw FolderError.otherFormat(directory: directory, version: version)
        }
    }

    /// Refuses a data directory that is too new, or that is too old and must not be migrated.
    private static func requireVersion(
        _ identity: FolderIdentity, isOldFormat: Bool, _ configuration: NodeConfiguration,
        _ directory: String
    ) throws(FolderError) {
        let live = configuration.clusterVersions
        guard !configuration.mayMigrate else {
            return try require(ClusterVersion.first...live.upperBound, identity, directory)
        }
        guard !isOldFormat else { throw .otherLogic(directory: directory, .migrated, known: live) }
        try require(live, identity, directory)
    }

    /// Refuses the data directory of a cluster if its version is not among the `known` versions.
    private static func require(
        _ known: ClosedRange<ClusterVersion>, _ identity: FolderIdentity, _ directory: String
    ) throws(FolderError) {
        guard identity.cluster == .none || known.contains(identity.clusterVersion) else {
            throw .otherLogic(directory: directory, identity.clusterVersion, known: known)
        }
    }

    /// Refuses a folder if its recovery is incomplete, or if a recovery has continued without its
    /// node.
    private static func requireNoRecovery(
        _ identity: FolderIdentity, _ directory: String, _ fileSystem: any FileSystem
    ) throws {
        if try fileSystem.exists("\(directory)/\(DataDirectory.recoveryPlanName)") {
            throw FolderError.recoveryUnfinished(directory: directory)
        }
        guard identity.fencedBy <= identity.epoch else {
            throw FolderError.fenced(
                directory: directory, name: identity.name, identity.epoch, by: identity.fencedBy)
        }
    }

    /// Locks the folder of a stopped node, for a recovery. The boot number does not change. Blocks
    /// the thread.
    ///
    /// - Returns: nil if the folder does not belong to a node.
    package static func openStopped(
        _ directory: String, fileSystem: any FileSystem, masterKey: (any KeyProvider)? = nil
    ) throws(FolderError) -> DataDirectory? {
        do {
            guard try fileSystem.exists(directory + "/node") else { return nil }
            guard let lock = try fileSystem.lock(directory + "/LOCK") else {
                throw FolderError.inUse(directory: directory)
            }
            let keys = try durableKeys(in: directory, fileSystem, masterKey)
            guard let identity = try readIdentity(in: directory, fileSystem, keys) else {
                return nil
            }
            try require(ClusterVersion.first...ClusterVersion.newest, identity, directory)
            return DataDirectory(
                directory: directory, identity: identity, keys: keys, isMigrated: false, lock: lock,
                fileSystem: fileSystem)
        } catch let error as FolderError {
            throw error
        } catch let error as FileError {
            throw .file(error)
        } catch {
            throw .damaged(path: directory + "/node", reason: "\(error)")
        }
    }

    /// Returns the folder that contains `directory`.
    private static func parent(of directory: String) -> String {
        var path = Substring(directory)
        while path.count > 1, path.last == "/" { path.removeLast() }
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    private static func check(
        _ identity: FolderIdentity, belongsTo configuration: NodeConfiguration, directory: String,
        _ fileSystem: any FileSystem, _ keys: FolderKeys?
    ) throws {
        guard identity.name == configuration.name else {
            throw FolderError.otherNode(
                directory: directory, owner: identity.name, wanted: configuration.name)
        }
        // A joined node has its number and the common settings from the cluster, not from its
        // options.
        if configuration.isStartedWithJoin {
            guard identity.cluster == .none, identity.node != NodeID(0) else { return }
            throw FolderError.preparedAsFounder(directory: directory)
        }
        // If the node's name has another number, the `--cluster` lists differ.
        let isOriginal = identity.isFounded(withList: configuration.memberListDigest)
        if isOriginal, identity.node == configuration.me.id { return }
        let list = ChangedList(
            configuration: configuration, identity: identity, directory: directory,
            fileSystem: fileSystem, keyring: keys?.logKeyring)
        guard try list.accept() else { throw FolderError.otherMembers(directory: directory) }
    }

    /// Replaces the identity. The new identity is durable when this method returns: the method
    /// writes and syncs a new file, renames this file over the old file, and syncs the folder.
    package mutating func save(_ identity: FolderIdentity) throws(FileError) {
        try DataDirectory.write(identity, in: directory, fileSystem: fileSystem, keys: keys)
        self.identity = identity
    }

    /// Gives the folder keys before it joins an encrypted cluster, so that it never has plain data.
    package mutating func prepareKeys(for cluster: Directory, _ provider: (any KeyProvider)?)
        throws(FolderError)
    {
        guard let plan = cluster.encryption else { return }
        try prepareKeys(for: plan, keyspaces: [], provider)
    }

    /// Gives a founder with a master key its keys before its cluster forms.
    package mutating func prepareFoundingKeys(_ provider: (any KeyProvider)?) throws(FolderError) {
        guard provider != nil, identity.cluster == .none else { return }
        try prepareKeys(
            for: EncryptionPlan(cipher: .aes256GCM), keyspaces: [.directory, .default], provider)
    }

    private mutating func prepareKeys(
        for plan: EncryptionPlan, keyspaces: [KeyspaceID], _ provider: (any KeyProvider)?
    ) throws(FolderError) {
        guard keys == nil else { return }
        let made: FolderKeys
        do { made = try .make(for: plan, keyspaces: keyspaces, provider) } catch {
            throw .masterKey(directory: directory, error)
        }
        do { try made.write(in: directory, fileSystem) } catch { throw .file(error) }
        keys = made
    }

    /// Records that this node has joined a cluster as node `node`. `content` is the cluster's
    /// directory. The record is durable when this method returns. If the process crashes before the
    /// new identity is in place, the folder has not joined.
    package mutating func join(
        as node: NodeID, _ content: Directory
    ) throws(FileError) {
        precondition(identity.cluster == .none, "\(directory) is of \(identity.cluster)")
        try DirectoryFile.write(
            content, in: directory, fileSystem: fileSystem, keyring: keys?.logKeyring)
        var joined = identity
        joined.node = node
        joined.cluster = content.cluster
        joined.epoch = content.epoch
        joined.memberListDigest = content.memberListDigest
        joined.clusterVersion = content.logic.required
        try save(joined)
    }

    /// Writes `identity` to the folder `directory`. Blocks the thread, so a running node calls this
    /// method in a job on another thread.
    package static func write(
        _ identity: FolderIdentity, in directory: String, fileSystem: any FileSystem,
        keys: FolderKeys?
    ) throws(FileError) {
        let file = SealedIdentity.seal(identity.encoded(), with: keys?.logKeyring)
        try fileSystem.replace("node", in: directory, with: file)
    }
}
