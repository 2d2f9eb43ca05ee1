import TenonAudit
import TenonCore
import TenonWire
import Testing

@testable import TenonBackup

/// Encrypted backups (Rule B2), and the audit log in a backup.
@Suite struct EncryptedBackupTests {
    private let target = MemoryTarget()
    private let cluster = ModelCluster(seed: 1)

    init() async throws {
        for name in ["accounts", "cards"] { try await cluster.create(name) }
        try await cluster.write(30)
        await cluster.addAuditRecords(10)
    }

    private func agent() async throws -> BackupAgent {
        var settings = BackupAgent.Settings()
        (settings.bytesPerSecond, settings.auditFileBytes, settings.roundsPerIndex) = (0, 100, 1)
        settings.every = .seconds(600)
        return try await BackupAgent(from: cluster, to: target, settings)
    }

    private func unlocked() async throws -> any BackupTarget {
        try await target.unlocked(with: cluster.backupKeys())
    }

    private func problems() async throws -> [String] {
        try await Catalog(of: unlocked()).verify(in: unlocked())
    }

    private func restores(
        _ version: Timestamp, from target: any BackupTarget, _ id: KeyspaceID = .default
    ) async throws -> Bool {
        guard let plan = RestorePlan(id, at: version, in: try await Catalog(of: target)) else {
            return false
        }
        let reader = StateReader(plan, in: target)
        var records: [StateReader.Record] = []
        while let record = try await reader.next() { records.append(record) }
        return await cluster.content(of: id, at: version) == records && !records.isEmpty
    }

    @Test func `an export restores the rounds up to the next rotation`() async throws {
        await cluster.rotateKeys()
        var agent = try await agent()
        let (first, old) = (try await agent.runRound().through, try await unlocked())
        await cluster.rotateKeys()
        try await cluster.write(20)
        let second = try await agent.runRound().through
        #expect(try await restores(first, from: old))
        #expect(try await !restores(second, from: old))
        #expect(try await restores(second, from: unlocked()))
        #expect(try await problems() == [])
        for (name, bytes) in await target.files where name != BackupLabel.name {
            #expect(SealedBox.key(of: bytes.array) != .plain, "\(name)")
            var changed = ByteWriter(appendingTo: Array(bytes.array.dropLast(4)))
            changed.replace(from: 50, with: [bytes[50] ^ 1])
            changed.uint32(CRC32C(changed.bytes).rawValue)
            // A file that is not encrypted must not pass either.
            for forged in [
                Bytes(changed.bytes), try await unlocked().read(name, from: 0, count: 1 << 20),
            ] {
                try await target.set(name, to: forged)
                #expect(try await problems().contains { $0.contains(name) })
            }
            try await target.set(name, to: bytes)
        }
    }

    @Test func `every changed byte is found, also with a valid checksum`() async throws {
        await cluster.rotateKeys()
        let open = try await unlocked()
        try await open.write("a", "content")
        #expect(try await open.read("a", from: 0, count: 100)?.count == 7)
        let file = try #require(await target.files["a"]).array
        for place in file.indices {
            var changed = file
            changed[place] ^= 1
            var mended = ByteWriter(appendingTo: Array(changed.dropLast(4)))
            mended.uint32(CRC32C(mended.bytes).rawValue)
            for forged in [changed, mended.bytes] where forged != file {
                try await target.set("a", to: Bytes(forged))
                #expect(try await open.read("a", from: 0, count: 100)?.count == 0, "at \(place)")
            }
        }
    }

    @Test func `no file of a backup opens with a changed byte`() async throws {
        await cluster.rotateKeys()
        var agent = try await agent()
        _ = try await agent.runRound()
        let (open, files) = (try await unlocked(), await target.files)
        #expect(Set(files.keys.map { $0.prefix { $0 != "/" } }).count == 7)
        for (name, file) in files where name != BackupLabel.name {
            #expect(try await open.read(name, from: 0, count: 1)?.count == 1, "\(name)")
            var accepted: [Int] = []
            for place in 0..<file.count {
                var changed = file.array
                changed[place] ^= 1 << (place % 8)
                var mended = ByteWriter(appendingTo: changed)
                let end = file.count - 4
                mended.patch(uint32: CRC32C(changed, in: 0..<end).rawValue, at: end)
                for forged in [Bytes(changed), Bytes(mended.bytes)] where forged != file {
                    try await target.set(name, to: forged)
                    do {
                        let read = try await open.read(name, from: 0, count: 1)
                        if read != Bytes() { accepted.append(place) }
                    } catch let error as BackupError {
                        // The changed header names a key that does not exist.
                        #expect("\(error)".contains("\(name) needs key"), "at \(place)")
                    }
                }
            }
            #expect(accepted == [], "\(name)")
        }
    }

    @Test func `every flipped bit of the label is found`() async throws {
        await cluster.rotateKeys()
        _ = try await agent()
        let label = try #require(await target.files[BackupLabel.name]).array
        for bit in 0..<8 * label.count {
            var changed = label
            changed[bit / 8] ^= 1 << (bit % 8)
            try await target.set(BackupLabel.name, to: Bytes(changed))
            await #expect(throws: BackupError.self, "bit \(bit)") { try await unlocked() }
        }
    }

    @Test func `missing and wrong keys are refused`() async throws {
        await cluster.rotateKeys()
        _ = try await agent()
        let other = ModelCluster(seed: 2)
        await other.rotateKeys()
        for keys in [[], try await other.backupKeys()] {
            let error = await #expect(throws: BackupError.self) {
                try await target.unlocked(with: keys)
            }
            #expect(error?.kind == .refused && error?.description.contains("key export") == true)
        }
    }

    @Test func `a running agent outlasts the start of the two-person rule`() async throws {
        await cluster.rotateKeys()
        var agent = try await agent()
        await cluster.requireApproval()
        // Only a round that the agent would repeat reaches the observer.
        var observed = ""
        try? await agent.run {
            observed = "\($0)"
            return false
        }
        #expect(observed.contains("no approval"))
    }

    @Test func `a plain backup ends with the encryption, and still opens`() async throws {
        var running = try await agent()
        let (version, files) = (try await running.runRound().through, await target.files)
        await cluster.rotateKeys()
        await #expect(throws: BackupError.self) { try await running.runRound() }
        await #expect(throws: BackupError.self) { _ = try await agent() }
        await #expect(throws: BackupError.self) { try await unlocked() }
        #expect(await target.files == files)
        #expect(try await restores(version, from: target.unlocked(with: [])))
    }

    @Test func `the remaining keys open no data of a destroyed keyspace`() async throws {
        await cluster.rotateKeys()
        var agent = try await agent()
        let first = try await agent.runRound().through
        await cluster.destroy("cards")
        let last = try await agent.runRound().through
        await #expect(throws: BackupError.self) {
            try await restores(first, from: unlocked(), KeyspaceID.default.next)
        }
        let catalog = try await Catalog(.outline, of: unlocked())
        #expect(catalog.windows() == [first...last] && catalog.windows(of: "cards") == [])
        #expect(catalog.keyspaces(at: first).map(\.name) == ["accounts"])
        #expect(try await problems() == [])
    }

    @Test func `each part of a file can be read, and no box can move or go`() async throws {
        await cluster.rotateKeys()
        let (chunk, box) = (EncryptedTarget.chunkBytes, EncryptedTarget.boxBytes)
        let (open, content) = (try await unlocked(), Bytes((0..<2 * chunk).map { UInt8($0 % 251) }))
        try await open.write("a", content)
        for offset in [0, 1, chunk - 1, chunk, 2 * chunk] {
            for count in [1, chunk, chunk + 1, 9 * chunk] {
                let isEqual =
                    try await open.read("a", from: offset, count: count)
                    == content[offset..<min(offset + count, content.count)]
                #expect(isEqual, "\(count) B at \(offset)")
            }
        }
        let file = try #require(await target.files["a"])
        for (name, forged) in [
            ("b", file), ("a", file[0..<2 * box]), ("a", file[box..<file.count]),
        ] {
            try await target.set(name, to: forged)
            #expect(try await open.read(name, from: 0, count: 9 * chunk)?.count == 0)
        }
    }

    @Test func `each audit record is copied once, although writes fail and agents die`()
        async throws
    {
        var agent = try await agent()
        for step in 0..<16 {
            await cluster.addAuditRecords(step % 7)
            await target.fail(after: step / 2, losingAnswer: step % 2 == 1)
            _ = try? await agent.runRound()
            await target.fail(after: nil)
            if step % 3 == 0 { agent = try await self.agent() }
        }
        _ = try await agent.runRound()
        try await cluster.recover()
        _ = try await agent.runRound()
        for epoch in [Epoch.first, Epoch.first.next] {
            var copied: [Bytes] = []
            try await AuditArchive(in: target).read(epoch: epoch) { copied.append($0.bytes) }
            #expect(await cluster.audit.map(\.bytes) == copied)
        }
        let lost = await target.list(AuditFile.name)[1]
        try await target.remove(lost)
        #expect(try await problems() == ["memory/\(lost) is missing"])
    }
}
