import TenonCore
import TenonLog
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonDataDirectory
@testable import TenonNode

/// The keys of backups, and the destruction of a keyspace (Rules K3, K4).
@Suite(.needs(.optimisedEngine)) struct DestructionTests {
    /// Returns the parts of a copied disk with data of `default` that `keys` open.
    private static func opened(
        _ copy: SimulatedDisk, by keys: [KeyRecord], _ bank: EncryptedCluster
    )
        throws -> [String]
    {
        let (disk, options) = (copy.copy(seed: 1), bank.cluster.options)
        let keyring = bank.cluster.keyService.keyring(keys, current: .plain)
        let tablets = DataDirectory.tablets(in: SimulatedHost.directory)
        let log = try? Log.open(
            fileSystem: disk, directory: DataDirectory.logDirectory(in: SimulatedHost.directory),
            configuration: options.log, keyring: keyring)
        let stores = try disk.list(tablets).filter { name in
            let store = try? Store.open(
                fileSystem: disk, directory: "\(tablets)/\(name)", configuration: options.store,
                cache: BlockCache(bytesMax: 1 << 20), keyring: keyring)
            return store != nil && !name.hasPrefix("1-")
        }
        return stores + (log == nil ? [] : ["log"])
    }

    /// Destroys `default` while node 3 is down, and with a power cut of node 1 in the middle.
    static func destroy() throws {
        let bank = try EncryptedCluster()
        let (cluster, backupKey) = (bank.cluster, try bank.keys(.forBackup)?.newest(of: .default))
        func allKeys() throws -> [KeyRecord] {
            try (1...3).map(bank.ledger).flatMap { $0.logKeys + $0.storeKeys + $0.backupKeys }
        }
        let stolen = (1...3).map { cluster.host($0).disk.copy(seed: 1) }
        try bank.require(opened(stolen[0], by: allKeys(), bank).count == 3, "the control fails")
        cluster.crash(3)
        try bank.direct(.key(.destroy(keyspace: "default", .default)))
        cluster.run(for: .milliseconds(250))
        try bank.restart(1)
        try bank.settle()
        try bank.restart(3)
        try bank.require(cluster.host(3).node?.receipt(ofDestroyed: .default) == nil, "too early")
        try bank.settle()
        for node in 1...3 {
            try bank.restart(node)
            let parts = try opened(stolen[node - 1], by: allKeys(), bank)
            try bank.require(parts.isEmpty, "a key still opens \(parts) of node \(node)")
            let receipt = try #require(cluster.host(node).node?.receipt(ofDestroyed: .default))
            #expect(try bank.ledger(of: node).keys(thatMayOpen: receipt.destruction) == [])
        }
        let material = try #require(backupKey).material
        #expect(try !allKeys().contains { $0.material == material })
        #expect(try bank.keys(.forBackup)?.map(\.keyspace) == [.directory])
    }

    @Test func `after a destruction, no key of the cluster opens a copy of the keyspace`() throws {
        try Self.destroy()
    }

    @Test func `a repeated order spares a new keyspace of the same name`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        try bank.change(.destroy(keyspace: "default", .default))
        #expect(bank.cluster.directoryComes { $0.keyspaces.isEmpty })
        try bank.direct(.createKeyspace(name: "default", KeyspaceSettings()))
        try bank.change(.destroy(keyspace: "default", .default))
        for wrong in [KeyspaceID(2), KeyspaceID(9), .directory, .audit] {
            #expect(bank.cluster.direct(.key(.destroy(keyspace: "other", wrong))) != nil)
        }
        #expect(bank.cluster.directory?.keyspaces.map(\.isDropped) == [false])
    }

    @Test func `a drop and a rotation keep the keys of backups`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let first = try #require(try bank.keys(.forBackup)?.newest(of: .default))
        try bank.change(.rotate(keyspace: nil))
        let second = try #require(try bank.keys(.forBackup)?.newest(of: .default))
        try bank.direct(.dropKeyspace(name: "default"))
        #expect(bank.cluster.directoryComes { $0.keyspaces.isEmpty })
        let kept = try bank.keys(.forBackup)?.filter { $0.keyspace == .default } ?? []
        #expect(kept.count == 2 && Set(kept) == [first, second])
        try bank.change(.destroy(keyspace: "default", .default))
        #expect(try bank.ledger(of: 1).backupKeys.newest(of: .default) == nil)
    }

    static func askWithFullDisks() throws {
        let bank = try EncryptedCluster()
        let leader = try #require(bank.cluster.leader(of: .directory))
        let others = (1...3).filter { $0 != leader }.map { bank.cluster.host($0).disk }
        for disk in others { disk.inject(DiskFault(.failWrite, on: "/keys", count: .max)) }
        try bank.require(bank.keys(.forBackup) == nil, "only one node has the keys")
        for disk in others { disk.removeFaults() }
        let keys = try #require(try bank.keys(.forBackup))
        bank.cluster.crash(leader)
        #expect(try bank.keys(.forBackup) == keys)
    }

    @Test func `a backup gets only keys that outlive a node`() throws {
        try Self.askWithFullDisks()
    }

    @Test func `an export needs its order, and ends the warning`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let keys = try #require(try bank.keys(.forBackup))
        #expect(bank.cluster.host(1).node?.control.keys.warnings.first?.kind == .backupKey)
        #expect(try bank.keys(.list)?.map(\.hasMaterial) == [false, false])
        #expect(try bank.keys(.export) == nil)
        try bank.direct(.key(.export))
        #expect(try bank.keys(.export)?.map(\.material) == keys.map(\.material))
        #expect(bank.cluster.host(1).node?.control.keys.warnings == [])
        bank.cluster.run(for: .seconds(61))
        #expect(try bank.keys(.export) == nil)
    }
}
