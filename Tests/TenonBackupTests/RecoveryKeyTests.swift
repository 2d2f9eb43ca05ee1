import Foundation
import TenonCore
import TenonKeys
import TenonSecurity
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonBackup

/// The recovery key, exports and pruning (Rules B3, B4).
@Suite(.needs(.optimisedEngine)) struct RecoveryKeyTests {
    private struct Violation: Error { let text: String }

    private static let golden =
        URL(fileURLWithPath: #filePath).deletingLastPathComponent().path + "/../Golden/recovery"
    private static let otherKey = Result { try RecoveryKey() }

    private let target = MemoryTarget()
    private let cluster = ModelCluster(seed: 1)
    private let key: RecoveryKey
    private let cards = KeyspaceID(2)

    init() async throws {
        key = try RecoveryKey(path: Self.golden + "/recovery.key")
        for name in ["accounts", "cards"] { try await cluster.create(name) }
        try await cluster.write(12)
        await cluster.rotateKeys()
    }

    private func check(_ isTrue: Bool, _ text: String) throws {
        guard isTrue else { throw Violation(text: text) }
    }

    /// Makes a full backup with a new agent.
    @discardableResult
    private func round(prunes: Bool = false) async throws -> BackupAgent.Report {
        var settings = BackupAgent.Settings()
        (settings.bytesPerSecond, settings.roundsPerIndex) = (0, 1)
        (settings.every, settings.fullEvery) = (.seconds(600), .zero)
        settings.keep = prunes ? .zero : nil
        try await cluster.write(3)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        return try await agent.runRound()
    }

    private func catalog(_ stored: StoredKeys) async throws -> Catalog {
        try await Catalog(.outline, of: target.unlocked(by: stored))
    }

    /// Whether the keys give back the content of all keyspaces at a version.
    private func restores(_ version: Timestamp, _ stored: StoredKeys? = nil) async throws -> Bool {
        let open = try await target.unlocked(by: stored ?? StoredKeys(recoveryKeys: [key]))
        let catalog = try await Catalog(of: open)
        guard catalog.windows().contains(where: { $0.contains(version) }) else { return false }
        for keyspace in catalog.keyspaces(at: version) {
            let reader = StateReader(
                try #require(RestorePlan(keyspace.id, at: version, in: catalog)), in: open)
            var records: [StateReader.Record] = []
            while let record = try await reader.next() { records.append(record) }
            guard await cluster.content(of: keyspace.id, at: version) == records else {
                return false
            }
        }
        return true
    }

    @Test func `the golden key, which the openssl command has wrapped, opens`() async throws {
        let folder = FolderTarget(Self.golden)
        let name = try #require(try await folder.wrappedKeyNames().first)
        let wrapped = try #require(try await folder.wrappedKey(name))
        let record = KeyRecord(
            id: KeyID(7), cipher: .aes256GCM, keyspace: cards, name: "cards", generation: 9,
            material: Secret(Bytes([UInt8](0..<32))))
        var recipient = key.recipient
        recipient.generation = 5
        #expect(key.unwrap(wrapped) == record && name == .init(of: record, for: recipient))
        #expect(key.unwrap(wrapped[1..<wrapped.count]) == nil)
        #expect(try Self.otherKey.get().unwrap(wrapped) == nil)
        // The public key without its label makes no key that opens.
        recipient.label = Secret("guess")
        #expect(throws: SecurityError.self) { try recipient.wrap(record) }
        recipient.fingerprint =
            Bytes(recipient.publicKey.array + Array("guess".utf8)).sha256[0..<8].hexadecimalText
        #expect(try key.unwrap(recipient.wrap(record)) == nil)
    }

    @Test("one key opens earlier rounds, and later ones across rotations and new keyspaces")
    func rotate() async throws {
        let early = try await round()
        await cluster.setRecipient(key.recipient, generation: 1)
        try await round()
        #expect(try await restores(early.through) && early.keyWarning != nil)
        for number in 1...3 {
            try await cluster.create("new\(number)")
            await cluster.rotateKeys()
            let report = try await round(prunes: true)
            try check(await restores(report.through), "a round stays locked")
            #expect(report.keyWarning == nil)
        }
        #expect(try await !restores(early.through))
    }

    @Test func `no round precedes its wrapped keys, and the agent mends them`() async throws {
        await cluster.setRecipient(key.recipient, generation: 1)
        try await round()
        for changes in [1, 3, 6] {
            await cluster.rotateKeys()
            await target.fail(after: changes, losingAnswer: true)
            _ = try? await round()
            #expect(
                try await restores(#require(await catalog(StoredKeys(recoveryKeys: [key])).newest)))
        }
        await target.fail(after: nil)
        for (place, name) in await target.list("keys").enumerated() {
            try await target.set(name, to: place % 2 == 0 ? nil : "damaged")
        }
        #expect(try await restores(round().through))
    }

    @Test func `a running agent mends damaged wrapped keys after its next survey`() async throws {
        await cluster.setRecipient(key.recipient, generation: 1)
        var settings = BackupAgent.Settings()
        (settings.every, settings.bytesPerSecond, settings.roundsPerSurvey) = (.seconds(600), 0, 3)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        var last = Timestamp.zero
        for number in 1...5 {
            try await cluster.write(3)
            last = try await agent.runRound().through
            guard number == 2 else { continue }
            for name in await target.list("keys") { try await target.set(name, to: "damaged") }
        }
        #expect(try await restores(last))
    }

    @Test("pruning waits while an export opens only older rounds")
    func prune() async throws {
        let old = StoredKeys(exported: await cluster.exportKeys())
        let first = try await round(prunes: true)
        await cluster.rotateKeys()
        let second = try await round(prunes: true)
        try check(await restores(first.through, old), "the export opens nothing")
        #expect(first.keyWarning == nil && second.keyWarning?.contains("--keep removes no") == true)
        _ = await cluster.exportKeys()
        #expect(try await round(prunes: true).keyWarning == nil)
        #expect(await target.list(Manifest.folder).count == 1)
    }

    @Test(arguments: [false, true], [false, true])
    func `an old export is offered only its own rounds`(rotatesAll: Bool, isOldAgent: Bool)
        async throws
    {
        let old = StoredKeys(exported: await cluster.exportKeys())
        let first = try await round().through
        await cluster.rotateKeys(only: rotatesAll ? nil : cards)
        try await cluster.write(8)
        let second = try await round().through
        if isOldAgent { try await removeKeysFromManifests() }
        var found = try await catalog(old)
        try await found.learnKeys(from: target.unlocked(by: old))
        #expect(found.windows() == [first...first] && found.obsoleteRounds(keeping: .zero) == 0)
        let offer = found.missing(second, of: nil).description
        #expect(offer.contains("keys do not open") && offer.contains("--at \(first)"))
        #expect(offer.contains("--without cards") == !rotatesAll)
        #expect(found.damaged.allSatisfy { found.problem(with: $0).contains("needs another key") })
    }

    @Test func `a check calls no file damaged that only needs another key`() async throws {
        let old = StoredKeys(exported: await cluster.exportKeys())
        try await round()
        await cluster.rotateKeys()
        await cluster.addAuditRecords(1)
        try await round()
        let open = try await target.unlocked(by: old)
        let problems = try await Catalog(of: open).verify(in: open)
        #expect(problems.contains { $0.contains("audit/") })
        #expect(problems.filter { $0.contains("damaged") } == [])
    }

    /// Rewrites the manifests and the index as an agent of an older release writes them.
    private func removeKeysFromManifests() async throws {
        try await target.remove(CheckState.name)
        let open = try await target.unlocked(with: cluster.backupKeys())
        let found = try await Catalog(of: open)
        var older = Catalog(.outline, label: found.label)
        for (old, var manifest) in zip(found.names, found.manifests) {
            let id = SealedBox.key(of: try #require(await target.files[old]).array)
            let writer = EncryptedTarget(
                target, keys: try await cluster.backupKeys().filter { $0.id == id })
            manifest.namesKeys = nil
            for place in manifest.keyspaces.indices { manifest.keyspaces[place].key = nil }
            let (name, bytes) = try manifest.encoded()
            try await target.remove(old)
            try await writer.write(name, bytes)
            try await NewestRound(manifest: name).write(to: writer)
            older.append(manifest, named: name)
        }
        try await older.writeIndex(to: open)
    }

    @Test("a destruction removes the wrapped keys", arguments: [false, true])
    func destroy(byAgent: Bool) async throws {
        await cluster.setRecipient(key.recipient, generation: 1)
        try await round()
        let name = try #require(try await target.wrappedKeyNames().first { $0.keyspace == cards })
        try await target.set(name.path + ".new", to: target.files[name.path])
        await cluster.destroy("cards")
        if byAgent {
            #expect(try await restores(round().through))
            #expect(await cluster.custody.places.map(\.clearedThrough) == [1])
        } else {
            let id = await cluster.describe(notBefore: .zero).cluster
            for (place, owner) in [(target, ClusterID.none), (MemoryTarget(), id)] {
                await #expect(throws: BackupError.self) {
                    try await place.removeWrappedKeys(of: cards, in: owner)
                }
            }
            try await target.removeWrappedKeys(of: cards, in: id)
        }
        try check(await !target.list("keys").contains { $0.hasPrefix("keys/2-") }, "a key remains")
        let found = try await catalog(StoredKeys(recoveryKeys: [key]))
        #expect(found.windows(of: "cards") == [] && found.windows(of: "accounts") != [])
    }

    @Test func `a store that forbids removals gets its rounds, and never counts as cleared`()
        async throws
    {
        await cluster.setRecipient(key.recipient, generation: 1)
        try await round()
        await target.forbidRemovals()
        await cluster.destroy("cards")
        let report = try await round()
        #expect(report.isComplete && report.problems.contains { $0.contains("key stays") })
        #expect(await cluster.custody.places.map(\.clearedThrough) == [0])
    }

    @Test func `the keys that a recovery has lost stay in the backup`() async throws {
        await cluster.setRecipient(key.recipient, generation: 1)
        try await round()
        let known = try await cluster.backupKeys()
        await cluster.rotateKeys()
        let lost = try await round().through
        try await cluster.recover(withKeys: known)
        for version in [lost, try await round().through] { #expect(try await restores(version)) }
    }

    @Test func `a legal hold keeps the files of a replaced key`() async throws {
        await cluster.setRecipient(key.recipient, generation: 1)
        let held = try await round().through
        await cluster.placeHold()
        await cluster.setRecipient(try Self.otherKey.get().recipient, generation: 2)
        try await round()
        #expect(try await restores(held))
    }

    @Test func `a recovery does not bring a replaced key back`() async throws {
        let former = try Self.otherKey.get()
        await cluster.setRecipient(former.recipient, generation: 1)
        let first = try await round().through
        await cluster.setRecipient(key.recipient, generation: 2)
        try await round()
        await cluster.setRecipient(former.recipient, generation: 1)
        await cluster.rotateKeys()
        #expect(
            try await round(prunes: true).keyWarning?.contains(key.recipient.fingerprint) == true)
        #expect(try await restores(first))
        await #expect(throws: BackupError.self) {
            try await catalog(StoredKeys(recoveryKeys: [former]))
        }
        await cluster.setRecipient(key.recipient, generation: 3)
        #expect(try await restores(round().through))
    }

    @Test func `an agent refuses a destroyed keyspace that a recovery has revived`() async throws {
        let known = try await cluster.backupKeys()
        try await round()
        await cluster.destroy("cards")
        try await round()
        try await cluster.recover(withKeys: known)
        let error = await #expect(throws: BackupError.self) { try await round() }
        #expect(error?.description.contains("destroy it again") == true)
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of stored keys are found`() async {
            await #expect(processExitsWith: .success) {
                let cases: [(PlantedFault, String, (RecoveryKeyTests) async throws -> Void)] = [
                    (.laterKeysNotWrapped, "stays locked", { try await $0.rotate() }),
                    (.pruningIgnoresExports, "opens nothing", { try await $0.prune() }),
                    (
                        .wrappedKeysOutliveDestruction, "remains",
                        { try await $0.destroy(byAgent: true) }
                    ),
                    (
                        .wrappedKeysOutliveDestruction, "remains",
                        { try await $0.destroy(byAgent: false) }
                    ),
                ]
                for (fault, finding, scenario) in cases {
                    unsafe plantedFault = fault
                    var result = "no finding"
                    do { try await scenario(RecoveryKeyTests()) } catch { result = "\(error)" }
                    precondition(result.contains(finding), "\(fault) gives \(result)")
                }
            }
        }
    #endif
}
