import TenonCore
import TenonDirectory
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonReplica

/// The migration of one folder from format 1 (Rule U2).
@Suite(.needs(.optimisedEngine)) struct FolderMigrationTests {
    private let disk = SimulatedDisk(seed: 1)
    private var configuration = NodeConfiguration(
        name: "n1", members: ClusterMember.ranked((1...3).map { ("n\($0)", "127.0.0.1:1920\($0)") })
    )
    private var identity: FolderIdentity
    private var copy: Directory

    init() throws {
        configuration.mayMigrate = true
        identity = FolderIdentity(
            name: "n1", node: NodeID(1), folder: FolderID(high: 1, low: 2), nonce: 3,
            memberListDigest: configuration.memberListDigest)
        identity.cluster = ClusterID(high: 4, low: 5)
        identity.epoch = Epoch(2)
        identity.lost = [NodeID(3)]
        copy = InitialDirectory.content(
            configuration.members.map {
                Directory.Node(id: $0.id, name: $0.name, address: $0.address, locality: "")
            }, count: 2)
        try disk.createDirectory(OldFolder.path)
        try OldFolder.write(identity, copy, to: disk)
    }

    private func open(_ disk: SimulatedDisk) throws(FolderError) -> DataDirectory {
        var generator = SeededGenerator(seed: 1)
        return try DataDirectory.open(
            fileSystem: disk, directory: OldFolder.path, configuration: configuration,
            generator: &generator)
    }

    /// Whether a start finds the old identity and the old copy of the directory.
    private func isWhole(_ disk: SimulatedDisk) throws -> Bool {
        let found = try open(disk).identity
        var expected = identity
        // The digest in the golden folders, which have the same list.
        expected.memberListDigest = 0xF73B_7DEE_1FE3_A61E
        (expected.boot, expected.nonce) = (found.boot, found.nonce)
        return try DirectoryFile.read(from: OldFolder.path, fileSystem: disk) == copy
            && found == expected && found.boot > identity.boot
    }

    /// Returns the disks that a start can leave if it crashes at any of its operations.
    private func crashes(of disk: SimulatedDisk, _ draws: inout SeededGenerator) -> [SimulatedDisk]
    {
        var disks: [SimulatedDisk] = []
        for operations in 0... {
            for survival in [nil, nil, Survival.nothing, .random, .random] {
                let trial = disk.copy(seed: draws.next())
                trial.crashAfter(operations: operations)
                _ = try? open(trial)
                guard trial.isCrashed else { return disks }
                if let survival { trial.cutPower(keeping: survival) } else { trial.crashProcess() }
                disks.append(trial)
            }
        }
        return disks
    }

    /// Whether the folder is whole after each crash, and after each further crash of the next
    /// start.
    private func survivesCrashes() throws -> Bool {
        var draws = SeededGenerator(seed: 1)
        let disks = crashes(of: disk, &draws)
        try #require(disks.count >= 50)
        return try disks.allSatisfy { try (crashes(of: $0, &draws) + [$0]).allSatisfy(isWhole) }
    }

    @Test func `a migration survives two crashes at any operations`() throws {
        #expect(try survivesCrashes())
    }

    #if PLANTED_FAULTS
        @Test func `the crashes find an identity that is migrated first`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .identityMigratedFirst
                let survives = try FolderMigrationTests().survivesCrashes()
                precondition(!survives, "the planted fault is not found")
            }
        }
    #endif

    @Test func `only the first start migrates`() throws {
        #expect(try open(disk).isMigrated)
        #expect(try !open(disk).isMigrated)
    }

    @Test func `a full disk only delays the migration`() throws {
        disk.capacityBytes = disk.usedBytes + 200
        expectRefusal("no space")
        disk.capacityBytes = nil
        #expect(try isWhole(disk))
    }

    @Test func `a damaged copy of the directory is ignored, as at every start`() throws {
        disk.flipBit(1, at: 70, of: OldFolder.path + "/directory")
        #expect(try open(disk).isMigrated)
        #expect(try DirectoryFile.read(from: OldFolder.path, fileSystem: disk) == nil)
    }

    private func expectRefusal(_ text: String) {
        let paths = ["/node", "/directory"].map { OldFolder.path + $0 }
        let before = paths.map(disk.contents)
        let error = #expect(throws: FolderError.self) { try open(disk) }
        #expect(error?.description.contains(text) == true)
        #expect(paths.map(disk.contents) == before)
    }

    @Test mutating func `a start without the flag leaves the old format`() {
        configuration.mayMigrate = false
        expectRefusal("--migrate")
    }

    @Test mutating func `a start with wrong settings leaves the old format`() {
        configuration.tabletCount = 2
        expectRefusal("another --cluster list")
        configuration.name = "n2"
        expectRefusal("belongs to node n1")
    }

    @Test mutating func `a folder that waits for a recovery is left to the old program`() throws {
        try disk.replace(DataDirectory.recoveryPlanName, in: OldFolder.path, with: [1])
        expectRefusal("with the old program")
        try disk.remove("\(OldFolder.path)/\(DataDirectory.recoveryPlanName)")
        identity.fencedBy = Epoch(3)
        try OldFolder.write(identity, copy, to: disk)
        expectRefusal("with the old program")
    }

    @Test func `the rules learn of old keyspaces, and the name audit becomes free`() throws {
        var records: [(key: Bytes, value: StoredValue)] = []
        func state(after change: DirectoryChange) throws -> DirectoryState {
            for case .put(let key, let value, _) in change.operations {
                records.append((key, StoredValue(bytes: value, version: Timestamp(1))))
            }
            return try DirectoryState(records, at: Timestamp(1))
        }
        var change = DirectoryChange(DirectoryState())
        for id in [KeyspaceID(7), .audit] {
            change.put(Directory.Keyspace(id: id, name: "audit", replicas: 3))
        }
        change.put(DirectoryNumbers(node: NodeID(4), keyspace: KeyspaceID(8), tablet: TabletID(9)))
        let time = WallTime(milliseconds: 1)
        let adoption = try state(after: change).rulesForOldKeyspaces(at: time)
        let adopted = try state(after: #require(adoption))
        #expect(adopted.directory.keyspaces.map(\.name) == ["audit-of-release-0-1", "audit"])
        #expect(adopted.rules.lastKeyspace == KeyspaceID(7))
        #expect(adopted.rulesForOldKeyspaces(at: time) == nil)
    }
}
