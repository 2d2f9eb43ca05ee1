import TenonCore
import TenonTestTraits
import Testing

@testable import TenonBackup

/// Backups of many rounds: their index, their end, and the removal of old rounds.
@Suite(.needs(.optimisedEngine)) struct CatalogTests {
    private let target = MemoryTarget()
    private let cluster = ModelCluster(seed: 1)

    init() async throws { try await cluster.create("a") }

    /// Runs a new agent. Rounds are five minutes apart, and every 24th round has new values.
    @discardableResult
    private func run(rounds: Int, keep: TimeSpan? = nil) async throws -> [Timestamp] {
        var settings = BackupAgent.Settings()
        (settings.every, settings.fullEvery, settings.keep) = (.seconds(600), .seconds(7_199), keep)
        (settings.bytesPerSecond, settings.roundsPerIndex) = (0, 8)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        var versions: [Timestamp] = []
        for _ in 0..<rounds {
            await cluster.wait(.seconds(300))
            try await cluster.write(1)
            versions.append(try await agent.runRound().through)
        }
        return versions
    }

    private func restore(_ version: Timestamp) async throws {
        let rounds = try await Catalog(.outline, of: target).excerpt(
            for: [.default], at: version, in: target)
        let reader = StateReader(
            try #require(RestorePlan(.default, at: version, in: rounds)), in: target)
        var records: [StateReader.Record] = []
        while let record = try await reader.next() { records.append(record) }
        #expect(await cluster.content(of: .default, at: version) == records)
    }

    @Test func `the manifests that a command reads do not grow with the backup's age`() async throws
    {
        let versions = try await run(rounds: 99)
        _ = await target.takeManifestReads()
        let catalog = try await Catalog(.outline, of: target)
        #expect(await target.takeManifestReads() == 3)
        #expect(catalog.rounds == 99 && catalog.stretches.count == 10)
        try await run(rounds: 0)
        #expect(await target.takeManifestReads() == 3)
        for round in [0, 23, 24, 60, 98] {
            try await restore(versions[round])
            let (reads, sinceValues) = (await target.takeManifestReads(), round % 24 + 1)
            #expect(reads == 3 + sinceValues, "round \(round)")
        }
    }

    @Test func `a backup of an earlier release is restored, and gets an index`() async throws {
        let versions = try await run(rounds: 10)
        for name in [RoundIndex.name, NewestRound.name, CheckState.name] {
            try await target.remove(name)
        }
        try await restore(versions[9])
        let end = try await run(rounds: 1)[0]
        _ = await target.takeManifestReads()
        #expect(try await Catalog(.outline, of: target).windows() == [versions[0]...end])
        #expect(await target.takeManifestReads() == 0)
    }

    @Test func `the index hides no missing manifest`() async throws {
        try await run(rounds: 9)
        for (name, bytes) in await target.files where name.hasPrefix(Manifest.folder) {
            try await target.remove(name)
            let outline = try await Catalog(.outline, of: target)
            #expect(try await Catalog(of: target).windows() == outline.windows())
            #expect(outline.windows().last?.upperBound != outline.newest)
            try await target.write(name, bytes)
        }
    }

    @Test func `a list that lacks the newest round is an error`() async throws {
        try await run(rounds: 3)
        await target.cutLists(after: 2)
        let error = await #expect(throws: BackupError.self) {
            try await Catalog(.outline, of: target)
        }
        #expect(error?.description.contains("lacks the newest round") == true)
    }

    @Test func `old rounds go also if each full backup is late`() async throws {
        try await cluster.write(60)
        var settings = BackupAgent.Settings()
        (settings.every, settings.fullEvery, settings.keep) = (.zero, .zero, .seconds(1))
        (settings.chunkBytes, settings.bytesPerSecond, settings.roundsPerIndex) = (3_000, 0, 2)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        for _ in 0..<24 { try #require(try await agent.runRound().isCut) }
        let catalog = try await Catalog(.outline, of: target)
        #expect(catalog.rounds < 12)
        try await restore(try #require(catalog.newest))
    }

    @Test func `an agent keeps the wanted time, and removes all older files`() async throws {
        let versions =
            try await run(rounds: 40, keep: .seconds(3_600))
            + run(rounds: 33, keep: .seconds(3_600))
        let catalog = try await Catalog(of: target)
        #expect(catalog.windows() == [versions[48]...versions[72]])
        #expect(try await catalog.verify(in: target) == [])
        let needed = catalog.stretches.flatMap { $0.manifest.dataFiles + [$0.manifest.settings] }
        #expect(Set(await target.list(StoredFile.folder)) == Set(needed.map(\.name)))
        try await restore(versions[72].earlier(by: .seconds(3_600)))
    }
}
