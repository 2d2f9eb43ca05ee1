import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonBackup

/// The agent finds damaged files, reports them, and makes the backup restorable again (Rule B5).
@Suite(.needs(.optimisedEngine)) struct FileCheckTests {
    private let target = MemoryTarget()
    private let cluster = ModelCluster(seed: 1)
    private var settings = BackupAgent.Settings()

    init() async throws {
        try await cluster.create("a")
        try await cluster.write(30)
        (settings.every, settings.bytesPerSecond) = (.seconds(600), 0)
    }

    private func agent() async throws -> BackupAgent {
        try await BackupAgent(from: cluster, to: target, settings)
    }

    @discardableResult
    private func round(_ agent: inout BackupAgent) async throws -> BackupAgent.Report {
        try await cluster.write(3)
        return try await agent.runRound()
    }

    /// Runs the first round of a new agent.
    @discardableResult
    private func restart() async throws -> BackupAgent.Report {
        var agent = try await agent()
        return try await round(&agent)
    }

    private var recordedDamage: String? { get async { await cluster.record?.check?.damage } }

    private func firstValues() async throws -> String {
        try #require(try await Catalog(of: target).manifests.first?.dataFiles.first).name
    }

    private func requireRestore(of report: BackupAgent.Report) async throws {
        try #require(report.isComplete)
        let catalog = try await Catalog(of: target)
        _ = try await #require(catalog.manifests.last).readSettings(from: target)
        let plan = try #require(RestorePlan(.default, at: report.through, in: catalog))
        let reader = StateReader(plan, in: target)
        var records: [StateReader.Record] = []
        while let record = try await reader.next() { records.append(record) }
        #expect(await cluster.content(of: .default, at: report.through) == records)
    }

    @Test(arguments: [nil, "other content"] as [Bytes?])
    func `a new agent finds each damaged file, and the next round can be restored`(content: Bytes?)
        async throws
    {
        for _ in 0..<3 { #expect(try await restart().isWhole) }
        let files = await target.files
        for name in files.keys where name.contains("/") {
            await target.replaceAll(with: files)
            try await target.set(name, to: content)
            try await restart()
            #expect(await recordedDamage != nil, "\(name)")
            let next = try await restart()
            try await requireRestore(of: next)
            #expect(await recordedDamage != nil && !next.isWhole, "\(name)")
            #expect(try await Catalog(of: target).knownDamage != nil)
        }
    }

    @Test mutating func `a running agent takes its progress back until its full backup is done`()
        async throws
    {
        settings.roundsPerSurvey = 3
        var agent = try await agent()
        try await round(&agent)
        let name = try await firstValues()
        try await target.remove(name)
        for _ in 0..<2 { try await round(&agent) }
        let broken = try await round(&agent)
        #expect(!broken.isComplete && broken.isCut)
        #expect(await cluster.record?.completeThrough == .zero)
        #expect(await recordedDamage == "memory/\(name) is missing")
        let repaired = try await round(&agent)
        try await requireRestore(of: repaired)
        #expect(await cluster.record?.completeThrough == repaired.through)
        try await round(&agent)
        #expect(
            try await Catalog(of: target).manifests.last?.parts.contains(where: \.isBase) == false)
    }

    @Test func `a failed read is a damage only if it fails again in the next step`() async throws {
        try await restart()
        let name = try await firstValues()
        for _ in 0..<2 {
            await target.failReads(of: name)
            let failed = try await restart()
            #expect(failed.problems.contains("the files are not checked: cannot read \(name)"))
            #expect(failed.isComplete && !failed.isCut)
            #expect(await recordedDamage == nil)
            await target.failReads(of: nil)
            #expect(try await restart().isWhole)
        }
        await target.failReads(of: name)
        for _ in 0..<2 { try await restart() }
        #expect(await recordedDamage == "cannot read \(name)")
    }

    @Test func `a file that is put back ends the damage`() async throws {
        try await restart()
        let name = try await firstValues()
        let content = await target.files[name]
        try await target.remove(name)
        #expect(try await !restart().isWhole)
        try await target.set(name, to: content)
        #expect(try await restart().isWhole)
        #expect(await cluster.record?.check.map { $0.damage == nil } == true)
    }

    @Test mutating func `damage in an old round is found, and ends an hour after its removal`()
        async throws
    {
        settings.fullEvery = .zero
        for _ in 0..<2 { try await restart() }
        try await target.set(firstValues(), to: "other content")
        await cluster.wait(.days(8))
        settings.keep = .zero
        let found = try await restart()
        #expect(found.isComplete && !found.isWhole)
        #expect(try await !restart().isWhole)
        await cluster.wait(.seconds(3_601))
        #expect(try await restart().isWhole)
    }

    @Test mutating func `a removal by hand is no damage`() async throws {
        settings.fullEvery = .zero
        var agent = try await agent()
        for _ in 0..<3 { try await round(&agent) }
        var catalog = try await Catalog(.outline, of: target)
        try await catalog.remove(rounds: 2, from: target)
        await cluster.wait(.days(8))
        #expect(try await round(&agent).problems == [])
    }

    @Test func `a new keyspace does not need the round before its first`() async throws {
        let first = try await restart()
        try await cluster.create("b")
        let second = try await restart()
        var rest = try await Catalog(of: target)
        #expect(rest.firstNeeded == first.through)
        rest.forget(stretches: 1)
        #expect(rest.firstNeeded == second.through)
    }

    @Test mutating func `old rounds stay while the last round lacks a file`() async throws {
        settings.fullEvery = .zero
        for _ in 0..<3 { try await restart() }
        let catalog = try await Catalog(of: target)
        try await catalog.requireWholeEnd(in: target)
        try await target.remove(try #require(catalog.manifests.last?.dataFiles.last).name)
        await #expect(throws: BackupError.self) { try await catalog.requireWholeEnd(in: target) }
    }

    @Test mutating func `a round reads a bounded number of files, and a new agent continues`()
        async throws
    {
        settings.fileBytes = 1
        var agent = try await agent()
        for _ in 0..<120 { try await round(&agent) }
        let name = try await firstValues()
        try await target.set(name, to: "other content")
        var rounds = 0
        while await recordedDamage == nil, rounds < 10 {
            _ = await target.takeDataReads()
            try await restart()
            #expect(await target.takeDataReads() <= 128)
            rounds += 1
        }
        #expect(await recordedDamage?.contains(name) == true && rounds > 1)
    }

    @Test mutating func `a single backup reads all files that it needs`() async throws {
        settings.fileBytes = 1
        var agent = try await agent()
        for _ in 0..<120 { try await round(&agent) }
        try await target.set(firstValues(), to: "other content")
        (settings.isOnce, settings.every) = (true, .zero)
        #expect(try await !restart().isWhole)
    }

    @Test func `no round is added behind a damaged or foreign label`() async throws {
        var agent = try await agent()
        try await round(&agent)
        let own = try #require(await target.files[BackupLabel.name])
        try await BackupLabel(name: "other", cluster: .none).write(to: target)
        await #expect(throws: BackupError.self) { try await round(&agent) }
        try await target.set(BackupLabel.name, to: "other content")
        await #expect(throws: BackupError.self) { try await round(&agent) }
        #expect(await target.list(Manifest.folder).count == 1)
        try await target.set(BackupLabel.name, to: own)
        try await requireRestore(of: round(&agent))
    }

    /// Whether a new agent's second round can be restored after the loss of the first values.
    private func outlastsLoss() async throws -> Bool {
        try await restart()
        try await target.remove(firstValues())
        try await restart()
        return try await restart().isComplete
    }

    @Test func `a full backup follows the loss of a file`() async throws {
        #expect(try await outlastsLoss())
    }

    #if PLANTED_FAULTS
        @Test func `the planted fault of the full backup is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .backupKeepsDamagedBase
                let isRestorable = try await FileCheckTests().outlastsLoss()
                precondition(!isRestorable, "the fault has no effect")
            }
        }
    #endif

    @Test mutating func `verify notices a lost round before a full backup, and a lost end`()
        async throws
    {
        await cluster.addAuditRecords(3)
        for _ in 0..<3 { try await restart() }
        settings.fullEvery = .zero
        for _ in 0..<2 { try await restart() }
        let files = await target.files
        let names = await target.list(Manifest.folder)
        for lost in [[names[1]], [names[4], NewestRound.name], await target.list(AuditFile.name)] {
            await target.replaceAll(with: files.filter { !lost.contains($0.key) })
            #expect(try await Catalog(of: target).verify(in: target) != [], "\(lost)")
        }
    }

    @Test mutating func `a backup lacks the access rules only on request`() async throws {
        var running = try await agent()
        await cluster.denyRules()
        let inRound = await #expect(throws: BackupError.self) { _ = try await running.runRound() }
        let atStart = await #expect(throws: BackupError.self) { _ = try await agent() }
        #expect(inRound == .noAuditor && atStart == .noAuditor)
        settings.copiesRules = false
        #expect(try await restart().isWhole)
        let catalog = try await Catalog(of: target)
        #expect(try await catalog.verify(in: target).count == 1)
        #expect(try await catalog.verify(in: target, needsRules: false) == [])
    }

    @Test func `the roster of a gateway does not count as expired, but other values do`()
        async throws
    {
        func hasExpired(after step: Operation) async throws -> Bool {
            try await cluster.write([step], to: .default)
            let version = try await restart().through
            let plan = try #require(
                RestorePlan(.default, at: version, in: try await Catalog(of: target)))
            let now = version.wallTime
            return try await plan.hasValue(
                endingAfter: now, through: now.later(by: .days(1)), in: target)
        }
        let minute = TimeSpan.seconds(60)
        let row = Operation.putExpiring(key: [0xFF, 0x4D], value: "1", lifetime: minute)
        let owner = Operation.put(key: GatewayMark.ownerKey, value: "1", condition: .none)
        #expect(try await hasExpired(after: row))
        #expect(try await !hasExpired(after: owner))
        #expect(try await hasExpired(after: .putExpiring(key: "x", value: "1", lifetime: minute)))
    }

    @Test func `only a value that was current counts as expired`() async throws {
        try await cluster.write(100)
        let version = try await restart().through
        let plan = try #require(
            RestorePlan(.default, at: version, in: try await Catalog(of: target)))
        let dues = Set(await cluster.content(of: .default, at: version).compactMap(\.due))
        let all = Set(
            await cluster.history.flatMap { $0.content[.default]?.values.compactMap(\.due) ?? [] })
        try #require(!dues.isEmpty && dues != all)
        for due in all {
            let before = due.earlier(by: .milliseconds(1)).wallTime
            let isFound = try await plan.hasValue(
                endingAfter: before, through: due.wallTime, in: target)
            #expect(isFound == dues.contains(due))
        }
    }
}
