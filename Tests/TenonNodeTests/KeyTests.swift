import TenonCore
import TenonDataDirectory
import TenonNodeSettings
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode

/// Encryption is turned on, and its keys change (Rules K1, K2).
@Suite(.needs(.optimisedEngine)) struct KeyTests {
    @Test func `enabling removes the canary from all files, also of a node that was down`() throws {
        let bank = try EncryptedCluster(encrypts: false)
        for kind in ["/directory", "/rules", "/log/", "/tablets/"] {
            #expect(bank.leaks(on: 3).contains { $0.contains(kind) }, "\(kind)")
        }
        bank.cluster.crash(3)
        try bank.change(.enable(.aes256GCM))
        try bank.write()
        try bank.restart(3)
        #expect(bank.cluster.awaitEqualReplicas())
        try bank.settle()
        #expect(bank.cluster.host(3).noticed("the snapshot is installed"))
        for node in 1...3 {
            try bank.restart(node)
            #expect(bank.leaks(on: node) == [])
        }
        try bank.requireData()
    }

    @Test func `a node that was down during a rotation replaces all its keys later`() throws {
        let bank = try EncryptedCluster()
        let old = Set(try (1...3).flatMap(bank.diskKeys))
        bank.cluster.crash(3)
        bank.cluster.keyService.masterKeys = [2, 1]
        try bank.change(.enable(.sm4GCM))
        try bank.change(.rewrap)
        #expect(try bank.ledger(of: 1).storeKeys.map(\.cipher) == [.sm4GCM, .sm4GCM])
        #expect(try bank.diskKeys(of: 1).isDisjoint(with: old))
        try bank.restart(3)
        try bank.settle()
        bank.cluster.keyService.masterKeys = [2]
        for node in 1...3 {
            try bank.restart(node)
            #expect(try bank.diskKeys(of: node).isDisjoint(with: old))
        }
        try bank.requireData()
    }

    @Test func `the rotation of a keyspace changes no other key`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let old = try bank.diskKeys(of: 1)
        try bank.change(.rotate(keyspace: "default"))
        let new = try bank.ledger(of: 1).storeKeys.filter { !old.contains($0.material) }
        #expect(new.map(\.keyspace) == [.default])
        #expect(try old.subtracting(bank.diskKeys(of: 1)).count == 1)
    }

    /// The only node loses power after each operation on its disk, so no peer can hide a loss.
    @Test(arguments: [KeyOrder.enable(.aes256GCM), .rotate(keyspace: nil), .rewrap])
    func `a change survives a power cut at each step`(order: KeyOrder) throws {
        let bank = try EncryptedCluster(nodes: 1, encrypts: order != .enable(.aes256GCM))
        let (cluster, host, old) = (bank.cluster, bank.cluster.host(1), try bank.diskKeys(of: 1))
        cluster.holdWritingJobs(of: 1)
        try bank.direct(.key(order))
        cluster.crash(1)
        let (ordered, revision) = (host.disk, cluster.wallTime.milliseconds - 100)
        func isDone() -> Bool { host.node?.encryptionStatus?.revision ?? 0 >= revision }
        for step in 0... {
            (host.disk, cluster.keyService.masterKeys) = (ordered.copy(seed: UInt64(step)), [2, 1])
            try bank.restart(1)
            host.survivalInWrite = step % 2 == 0 ? .random : .nothing
            host.disk.crashAfter(operations: step)
            try #require(cluster.run(within: .seconds(30)) { !host.isRunning || isDone() })
            guard !host.isRunning else { return #expect(step > 5) }
            try bank.restart(1)
            try #require(cluster.run(within: .seconds(30), until: isDone), "step \(step)")
            if order == .rewrap { cluster.keyService.masterKeys = [2] }
            try bank.restart(1)
            try bank.requireData()
            #expect(try bank.diskKeys(of: 1).isDisjoint(with: old) == (order != .rewrap))
            #expect(bank.leaks(on: 1) == [], "step \(step)")
            cluster.crash(1)
        }
    }

    /// Rotates while no write to a path with `pathPart` succeeds, and then cuts the power.
    static func rotate(failing pathPart: String) throws {
        let bank = try EncryptedCluster(nodes: 1)
        bank.cluster.host(1).disk.inject(DiskFault(.failOpen, on: pathPart, count: .max))
        try bank.direct(.key(.rotate(keyspace: nil)))
        bank.cluster.run(for: .seconds(3))
        bank.cluster.host(1).disk.removeFaults()
        try bank.restart(1)
        try bank.requireData()
        try bank.settle()
    }

    @Test(arguments: ["/keys", "/tablets/2-"])
    func `a rotation waits for files that cannot be written`(pathPart: String) throws {
        try Self.rotate(failing: pathPart)
    }

    @Test func `a folder with unknown keys stops the deletion of store keys`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let (host, old) = (bank.cluster.host(1), try bank.ledger(of: 1))
        let folder = SimulatedHost.directory + "/cell-0/tablets/9-1"
        try host.disk.createDirectory(folder)
        _ = try host.disk.open(folder + "/0000000000000001.table", .create)
        try bank.direct(.key(.rotate(keyspace: nil)))
        bank.cluster.run(for: .seconds(3))
        #expect(try bank.diskKeys(of: 1).isStrictSuperset(of: old.storeKeys.map(\.material)))
        #expect(try bank.diskKeys(of: 1).isDisjoint(with: old.logKeys.map(\.material)))
        #expect(host.node?.encryptionStatus?.work.contains(folder) == true)
        try host.disk.removeTree(folder)
        try bank.settle()
    }

    @Test func `an empty folder does not hold up a rotation`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let (disk, old) = (bank.cluster.host(1).disk, try bank.ledger(of: 1))
        try disk.createDirectory(SimulatedHost.directory + "/cell-0/tablets/9-1")
        try bank.direct(.key(.rotate(keyspace: nil)))
        try bank.settle()
        #expect(try bank.diskKeys(of: 1).isDisjoint(with: old.storeKeys.map(\.material)))
    }

    static func rotateBesideClosedReplica() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let (disk, old) = (bank.cluster.host(1).disk, try bank.ledger(of: 1))
        let manifest = bank.files(of: 1).first { $0.key.contains(/tablets\/2-.*MANIFEST$/) }
        let folder = SimulatedHost.directory + "/cell-0/tablets/9-1"
        try disk.createDirectory(folder)
        try disk.replace("MANIFEST", in: folder, with: manifest?.value ?? [])
        try bank.direct(.key(.rotate(keyspace: nil)))
        bank.cluster.run(for: .seconds(5))
        let present = try bank.diskKeys(of: 1)
        let kept = (old.logKeys + old.storeKeys).filter { present.contains($0.material) }
        try bank.require(kept.map(\.keyspace) == [.default], "\(kept.count) old keys stay")
    }

    @Test func `a closed replica keeps only the old keys of its keyspace`() throws {
        try Self.rotateBesideClosedReplica()
    }

    @Test func `a missing or wrong master key changes no file`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let (cluster, host) = (bank.cluster, bank.cluster.host(1))
        cluster.crash(1)
        let before = bank.files(of: 1)
        cluster.keyService.masterKeys = [2]
        #expect(!cluster.start(1) && host.endReason?.contains("does not open") == true)
        host.adjust = { $0.keyProvider = nil }
        #expect(!cluster.start(1) && host.endReason?.contains("give --master-key") == true)
        let isUnchanged = bank.files(of: 1) == before
        #expect(isUnchanged)
    }

    @Test func `only a rewrap waits for a key service that is away`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        bank.cluster.keyService.isAway = true
        try bank.change(.rotate(keyspace: nil))
        try bank.direct(.key(.rewrap))
        try bank.direct(.createKeyspace(name: "new", KeyspaceSettings()))
        #expect(bank.cluster.directoryComes { $0.tablets.count == 4 })
        try bank.write()
        #expect(!bank.isSettled)
        #expect(
            bank.cluster.host(1).node?.control.keys.warnings == [
                NodeWarning(.masterKey, "keys of n1: the key service is away")
            ])
        bank.cluster.keyService.isAway = false
        try bank.settle()
    }

    @Test(arguments: [20, 4_116])
    func `a damaged half of the keys is repaired`(offset: Int) throws {
        let bank = try EncryptedCluster(nodes: 1)
        for place in [offset, 4_136 - offset] {
            bank.cluster.host(1).disk.flipBit(0, at: place, of: SimulatedHost.directory + "/keys")
            try bank.restart(1)
            try bank.settle()
        }
        #expect(bank.cluster.host(1).noticed("one copy of the keys is damaged"))
    }

    @Test func `a new node never has a plain file`() throws {
        let bank = try EncryptedCluster()
        #expect(bank.cluster.join(4) == nil)
        try bank.direct(.remove(node: "n1", replacement: "n4"))
        let hasMoved = bank.cluster.directoryComes {
            #expect(bank.leaks(on: 4) == [])
            return $0.node(named: "n1") == nil
        }
        #expect(hasMoved)
        try bank.settle()
        for node in 1...3 {
            #expect(try bank.diskKeys(of: 4).isDisjoint(with: bank.diskKeys(of: node)))
        }
    }

    @Test func `an encrypted survivor is recovered`() throws {
        let bank = try EncryptedCluster()
        try bank.cluster.recover(from: 2)
        #expect(bank.leaks(on: 2) == [])
        try bank.restart(2)
        try bank.requireData()
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of keys are found`() async {
            await #expect(processExitsWith: .success) {
                let cases: [(PlantedFault, String, () throws -> Void)] = [
                    (.keyUsedBeforeSaved, "no start", { try KeyTests.rotate(failing: "/keys") }),
                    (.keyDeletedInUse, "no start", { try KeyTests.rotate(failing: "/tablets/2-") }),
                    (.closedReplicaLosesKeys, "0 old keys", KeyTests.rotateBesideClosedReplica),
                    (.destructionKeepsLogKey, "still opens", DestructionTests.destroy),
                    (.backupKeyOnOneNode, "only one node", DestructionTests.askWithFullDisks),
                    (.agentApprovedByOne, "one person", { try KeyApprovalTests().approveAgent() }),
                    (.approvalFitsNamesake, "namesake", { try KeyApprovalTests().reuseName() }),
                ]
                for (fault, finding, scenario) in cases {
                    unsafe plantedFault = fault
                    let result = "\(Result(catching: scenario))"
                    precondition(result.contains(finding), "\(fault) gives \(result)")
                }
            }
        }
    #endif
}
