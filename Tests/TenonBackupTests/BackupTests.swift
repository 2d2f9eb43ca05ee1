import TenonClient
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonBackup

/// Every version that a backup offers has the content that the cluster had (Rule B1).
@Suite(.needs(.optimisedEngine)) struct BackupTests {
    private let target = MemoryTarget()

    private func cluster(seed: UInt64 = 1) async throws -> ModelCluster {
        let cluster = ModelCluster(seed: seed)
        try await cluster.create("a")
        try await cluster.write(300)
        return cluster
    }

    /// Returns an agent with small files. If it is hasty, a full backup takes many rounds.
    private func agent(of cluster: ModelCluster, isHasty: Bool = false, readsAhead: Bool = false)
        async throws -> BackupAgent
    {
        var settings = BackupAgent.Settings()
        (settings.fileBytes, settings.chunkBytes, settings.bytesPerSecond) = (1, 2_000, 0)
        (settings.every, settings.fullEvery) = (isHasty ? .zero : .seconds(600), .seconds(90))
        settings.roundsPerIndex = 3
        if readsAhead { (settings.densePageBytes, settings.chunkBytes) = (0, 8_000) }
        return try await BackupAgent(from: cluster, to: target, settings)
    }

    /// Returns a cluster with eight tablets.
    private func wideCluster() async throws -> ModelCluster {
        let cluster = try await cluster()
        await cluster.split(at: ["k11", "k2", "k3", "k4", "k5", "k7", "k8"])
        return cluster
    }

    /// Returns the batches of a restore.
    private func batches(_ plan: RestorePlan) async throws -> [[StateReader.Record]] {
        var reader = RestoreBatches(plan, in: target, tablets: 8, recordsMax: 3)
        var batches: [[StateReader.Record]] = []
        while let batch = try await reader.next() { batches.append(batch.records) }
        return batches
    }

    private func records(_ plan: RestorePlan, keys: KeyInterval = .everything) async throws
        -> [StateReader.Record]
    {
        let reader = StateReader(plan, in: target, keys: keys)
        var records: [StateReader.Record] = []
        while let record = try await reader.next() { records.append(record) }
        return records
    }

    /// Restores the ends of all windows, and some versions between. Returns the windows.
    @discardableResult
    private func compare(with cluster: ModelCluster) async throws -> [ClosedRange<Timestamp>] {
        let catalog = try await Catalog(of: target)
        let outline = try await Catalog(.outline, of: target)
        #expect(outline.names == catalog.names && outline.bytes == catalog.bytes)
        for name in [nil] + catalog.keyspaceNames {
            #expect(outline.windows(of: name) == catalog.windows(of: name))
        }
        let versions = await cluster.history.map(\.version)
        for window in catalog.windows() {
            let inside = versions.filter(window.contains)
            let samples = stride(from: 0, to: inside.count, by: inside.count / 6 + 1).map {
                inside[$0]
            }
            for version in [window.lowerBound, window.upperBound] + samples {
                let keyspaces = outline.keyspaces(at: version)
                let listed = keyspaces.map { $0.id }
                try #require(await cluster.keyspaces(at: version).isSubset(of: listed))
                let rounds = try await outline.excerpt(for: listed, at: version, in: target)
                for keyspace in keyspaces {
                    let plan = try #require(RestorePlan(keyspace.id, at: version, in: rounds))
                    let expected = await cluster.content(of: keyspace.id, at: version)
                    try #require(try await records(plan) == expected, "\(keyspace) at \(version)")
                    let middle = KeyInterval(lower: "k35", upper: "k7")
                    let inside = expected.filter { middle.contains($0.key) }
                    try #require(try await records(plan, keys: middle) == inside)
                    let batched = try await batches(plan).joined().sorted { $0.key < $1.key }
                    try #require(batched == expected)
                }
            }
        }
        return catalog.windows()
    }

    private func complete(_ agent: inout BackupAgent) async throws -> Timestamp {
        for _ in 0..<200 {
            let report = try await agent.runRound()
            if report.isComplete { return report.through }
        }
        throw BackupError(.refused, "the backup never completes")
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `a backup through random faults restores what the cluster had`(seed: UInt64) async throws {
        let cluster = try await cluster(seed: seed)
        var agent = try await agent(of: cluster, isHasty: seed % 2 == 0)
        var random = SeededGenerator(seed: seed)
        var names = ["a"]
        for _ in 0..<30 {
            try await cluster.write(Int(random.below(40)))
            switch random.below(14) {
            case 0:
                await cluster.stop(at: Bytes("k\(random.below(99))"), after: Int(random.below(6)))
            case 1: try await cluster.forgetHistory()
            case 2 where names.count > 1: await cluster.drop(names[names.count - 1])
            case 6, 7:
                names.append("b\(names.count)")
                try await cluster.create(names[names.count - 1])
            case 3:
                await target.fail(after: Int(random.below(4)), losingAnswer: random.below(2) == 0)
            case 4: agent = try await self.agent(of: cluster, isHasty: seed % 2 == 0)
            case 5 where seed > 6: try await cluster.recover()
            default: await cluster.stop(at: nil)
            }
            _ = try? await agent.runRound()
            #expect(await cluster.record?.check?.damage == nil)
            await target.fail(after: nil)
        }
        await cluster.stop(at: nil)
        let end = try await complete(&agent)
        #expect(try await compare(with: cluster).last?.upperBound == end)
        #expect(try await Catalog(of: target).verify(in: target) == [])
    }

    @Test func `nodes of an ended epoch add nothing to the backup of the recovered cluster`()
        async throws
    {
        let (recovered, old) = (try await cluster(), try await cluster())
        try await recovered.recover()
        var agent = try await agent(of: recovered)
        _ = try await agent.runRound()
        let error = await #expect(throws: BackupError.self) { _ = try await self.agent(of: old) }
        #expect(error?.description.contains("after a recovery") == true)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `pages that are read at the same time miss no change`(seed: UInt64) async throws {
        let cluster = try await cluster(seed: seed)
        var agent = try await agent(of: cluster, isHasty: seed % 2 == 0, readsAhead: true)
        _ = try await complete(&agent)
        try await cluster.write(200)
        let end = try await complete(&agent)
        #expect(try await compare(with: cluster).last?.upperBound == end)
        #expect(try await Catalog(of: target).verify(in: target) == [])
        #expect(await cluster.walksFromBorders > 8)
    }

    @Test func `a full backup over many rounds leaves no gap after its end`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster, isHasty: true)
        let start = try await complete(&agent)
        #expect(try await Catalog(of: target).manifests.count > 3)
        var end = start
        for _ in 0..<25 {
            try await cluster.write(50)
            end = try await agent.runRound().through
        }
        #expect(try await compare(with: cluster) == [start...end])
    }

    @Test(.timeLimit(.minutes(30)))
    func `a full backup reads several tablets at once, and its lanes continue`() async throws {
        let cluster = try await wideCluster()
        var agent = try await agent(of: cluster, isHasty: true)
        await cluster.holdValues(untilAskedAtOnce: 2)
        #expect(try await agent.runRound().isCut)
        let end = try await complete(&agent)
        let rounds = try await Catalog(of: target).manifests.map { $0.parts.filter(\.isBase) }
        #expect(rounds[0].map(\.keys.lower) == ["", "k2", "k4", "k7"])
        #expect(rounds[1].map(\.keys.lower) == rounds[0].map(\.keys.upper))
        #expect(try await compare(with: cluster).last?.upperBound == end)
    }

    @Test func `if all values are always due, the oldest ones get their turn`() async throws {
        let cluster = try await wideCluster()
        var agent = try await agent(of: cluster, isHasty: true)
        let first = try await complete(&agent)
        for _ in 0..<24 {
            await cluster.wait(.seconds(100))
            try await cluster.write(1)
            _ = try await agent.runRound()
        }
        let spans = try #require(try await Catalog(of: target).coverages[.default]).spans
        #expect(spans.allSatisfy { $0.chain?.baseVersion ?? .zero > first })
        try await compare(with: cluster)
    }

    @Test(arguments: [(1, 4), (8 << 20, 1)])
    func `only changes that fill files get several lanes`(fileBytes: Int, lanes: Int) async throws {
        let cluster = try await wideCluster()
        var settings = BackupAgent.Settings()
        (settings.fileBytes, settings.bytesPerSecond) = (fileBytes, 0)
        settings.every = .days(1)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        for _ in 0..<3 {
            try await cluster.write(20)
            _ = try await agent.runRound()
        }
        #expect(try await Catalog(of: target).manifests.last?.parts.count == lanes)
        try await compare(with: cluster)
    }

    @Test(arguments: [false, true])
    func `one large tablet is copied in lanes, each with its own TTLs`(isHasty: Bool) async throws {
        let cluster = ModelCluster(seed: 1, oldWrites: 0)
        try await cluster.create("a")
        try await cluster.write(800)
        await cluster.split(at: [])
        try await cluster.flush()
        var agent = try await agent(of: cluster, isHasty: isHasty)
        _ = try await complete(&agent)
        #expect(try await Catalog(of: target).manifests.first?.parts.count == Lanes.width)
        #expect(await cluster.orderedExpiryPages > 0)
        try await compare(with: cluster)
    }

    @Test func `a restore writes several ranges in turn, unless they share large parts`()
        async throws
    {
        let cluster = try await wideCluster()
        var settings = BackupAgent.Settings()
        settings.bytesPerSecond = 0
        settings.every = .days(1)
        var agent = try await BackupAgent(from: cluster, to: target, settings)
        func plan() async throws -> RestorePlan {
            let version = try await complete(&agent)
            let catalog = try await Catalog(of: target)
            return try #require(RestorePlan(.default, at: version, in: catalog))
        }
        let full = try await plan()
        let ranges = full.ranges(atMost: 8)
        let firstKeys = try await batches(full).map { $0[0].key }
        #expect(ranges.count > 1 && zip(ranges, firstKeys).allSatisfy { $0.contains($1) })
        #expect(full.ranges(atMost: 8, runsMax: 1) == [.everything])
        try await cluster.write(400)
        #expect(try await plan().ranges(atMost: 8) == [.everything])
    }

    @Test func `the agent may die at each step`() async throws {
        let cluster = try await cluster()
        var start: Timestamp?
        for step in 0..<28 {
            var agent = try await agent(of: cluster)
            try await cluster.write(20)
            await target.fail(after: step / 2, losingAnswer: step % 2 == 1)
            _ = try? await agent.runRound()
            await target.fail(after: nil)
            start = try await compare(with: cluster).first?.lowerBound
        }
        var agent = try await agent(of: cluster)
        let end = try await complete(&agent)
        #expect(try await compare(with: cluster) == [try #require(start)...end])
    }

    @Test func `a tablet without a majority holds its history, and catches up`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster)
        let start = try await complete(&agent)
        try await cluster.write(50)
        await cluster.stop(at: "k5", after: 2)
        let partial = try await agent.runRound()
        #expect(!partial.isComplete && partial.problems.count == 1)
        agent = try await self.agent(of: cluster)
        let record = try #require(await cluster.record)
        #expect(record.heldFrom == start && record.completeThrough == start)
        #expect(try await compare(with: cluster) == [start...start])
        await cluster.stop(at: nil)
        let end = try await agent.runRound().through
        #expect(try await compare(with: cluster) == [start...end])
    }

    @Test func `lost history leaves a gap, and the error offers its edge`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster)
        let start = try await complete(&agent)
        try await cluster.write(200)
        let inGap = await cluster.now
        try await cluster.forgetHistory()
        let end = try await complete(&agent)
        #expect(try await compare(with: cluster) == [start...start, end...end])
        let catalog = try await Catalog(of: target)
        #expect(RestorePlan(.default, at: inGap, in: catalog) == nil)
        #expect(catalog.missing(inGap, of: nil).description.hasSuffix("--at \(start)"))
    }

    @Test func `a keyspace with an old name has only its own data, from its first write`()
        async throws
    {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster)
        let start = try await complete(&agent)
        try await cluster.create("b")
        try await cluster.write(20)
        let beforeDrop = await cluster.now
        await cluster.drop("a")
        // The directory lists the keyspace for long, because one of its nodes is down.
        for _ in 0..<3 { #expect(try await agent.runRound().problems == []) }
        let afterDrop = await cluster.now
        await cluster.remove("a")
        try await cluster.create("a")
        try await cluster.write(20)
        let end = try await agent.runRound().through
        #expect(try await compare(with: cluster) == [start...end])
        let catalog = try await Catalog(of: target)
        let numbers = [
            beforeDrop, Timestamp(beforeDrop.wallTime.later(by: .milliseconds(100))), afterDrop,
            end,
        ].map {
            version in
            catalog.keyspaces(at: version).map { $0.id.rawValue }
        }
        // A new keyspace is restored as empty from the previous round on.
        #expect(numbers == [[1, 2], [2], [2, 3], [2, 3]])
    }

    @Test func `a keyspace that vanishes between two rounds leaves a gap`() async throws {
        let cluster = try await cluster()
        try await cluster.create("b")
        var agent = try await agent(of: cluster)
        let start = try await complete(&agent)
        try await cluster.write(20)
        await cluster.remove("b")
        let end = try await complete(&agent)
        #expect(try await compare(with: cluster) == [start...start, end...end])
        #expect(try await Catalog(of: target).windows(of: "a") == [start...end])
        #expect(try await Catalog(of: target).windows(without: ["b"]) == [start...end])
    }

    @Test func `a second replica finds a skipped item`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster)
        await cluster.skipAnItem(true)
        let report = try await agent.runRound()
        #expect(!report.isComplete && report.problems[0].contains("different values"))
        #expect(try await compare(with: cluster).isEmpty)
    }

    @Test func `a removal keeps the wanted time, also if it is interrupted`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster, isHasty: true)
        var end = Timestamp.zero
        for _ in 0..<60 {
            try await cluster.write(50)
            end = try await agent.runRound().through
        }
        let before = await target.files.count
        for failure in [3, nil] {
            var catalog = try await Catalog(.outline, of: target)
            let obsolete = try await Catalog(of: target).obsoleteRounds(keeping: .seconds(30))
            #expect(catalog.obsoleteRounds(keeping: .seconds(30)) == obsolete)
            await target.fail(after: failure)
            try? await catalog.remove(
                rounds: catalog.obsoleteRounds(keeping: .seconds(30)), from: target)
            let last = try #require(try await compare(with: cluster).last)
            #expect(last.contains(end.earlier(by: .seconds(30))) && last.upperBound == end)
        }
        #expect(await target.files.count < before * 2 / 3)
        #expect(try await Catalog(of: target).verify(in: target) == [])
    }

    @Test func `a removal does not rely on a base that only the index knows`() async throws {
        let cluster = try await cluster()
        var agent = try await agent(of: cluster)
        for _ in 0..<3 {
            await cluster.wait(.seconds(100))
            try await cluster.write(5)
            _ = try await complete(&agent)
        }
        var catalog = try await Catalog(.outline, of: target)
        try await catalog.writeIndex(to: target)
        let count = catalog.obsoleteRounds(keeping: .zero)
        let (base, files) = (catalog.names[count], await Set(target.files.keys))
        try await target.set(base, to: "damaged")
        await #expect(throws: BackupError.self) {
            try await catalog.remove(rounds: count, from: target)
        }
        #expect(await Set(target.files.keys) == files)
        #expect(catalog.damaged == [base] && catalog.obsoleteRounds(keeping: .zero) < count)
        #expect(try await !compare(with: cluster).isEmpty)
    }

    @Test func `verify finds each damaged, missing or foreign file`() async throws {
        let (cluster, other) = (try await cluster(), MemoryTarget())
        var agent = try await agent(of: cluster)
        var stranger = try await BackupAgent(from: self.cluster(seed: 2), to: other, .init())
        for _ in 0..<3 {
            try await cluster.write(30)
            _ = try await (agent.runRound(), stranger.runRound())
        }
        let foreign = await other.files.filter { $0.key.contains("/") }.sorted { $0.key < $1.key }
        for (name, bytes) in await target.files where name != BackupLabel.name {
            var flipped = bytes.array
            flipped[flipped.count / 2] ^= 1
            // Backups of earlier releases lack the files `newest`, `index` and `check`.
            for damage in [Bytes(flipped), foreign[1].value] + (name.contains("/") ? [nil] : []) {
                try await target.set(name, to: damage)
                #expect(try await Catalog(of: target).verify(in: target) != [], "\(name)")
            }
            try await target.set(name, to: bytes)
        }
        try await target.set(foreign[foreign.count - 1].key, to: foreign[foreign.count - 1].value)
        #expect(try await Catalog(of: target).damaged.count == 1)
    }

    @Test func `an agent refuses the backup of another cluster`() async throws {
        _ = try await agent(of: cluster())
        await #expect(throws: BackupError.self) { try await agent(of: cluster(seed: 2)) }
    }
}
