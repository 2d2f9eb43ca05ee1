import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// Merges of tablets in clusters of whole nodes.
@Suite(.needs(.optimisedEngine)) struct MergeTests {
    /// The moments of a merge, in their order.
    enum Step: CaseIterable {
        case planned, opening, values, changes, lifetimes, freezing, expiries, sessions, finishing
        case merged, recorded, confirmed
    }

    enum Failure: CaseIterable {
        case crash, partition, blackout
    }

    private func has(_ stage: MergeStage, reached step: Step) -> Bool {
        switch step {
        case .planned: !stage.records.isEmpty
        case .opening: stage.wanted == .seams
        case .values: stage.wanted == .values
        case .changes: stage.wanted == .changes
        case .lifetimes: stage.wanted == .lifetimes
        case .freezing: stage.replicas(of: MergeStage.source).contains { $0.machine.merge.isFrozen }
        case .expiries: stage.wanted == .expiries
        case .sessions: stage.wanted == .sessions
        case .finishing:
            stage.wanted == nil && has(stage, reached: .freezing)
        case .merged:
            stage.replicas(of: MergeStage.receiver).contains { $0.machine.bounds.upper == nil }
        case .recorded: stage.records.contains { $0.retired != nil }
        case .confirmed: stage.records.contains(where: \.isConfirmed)
        }
    }

    /// Returns a stage whose source has history, range deletions and a lifetime.
    private func filled(seed: UInt64 = 1) throws -> MergeStage {
        let stage = try MergeStage(seed: seed)
        for key in ["a", "n", "o", "p"] as [Bytes] { try stage.put(key, "old") }
        try stage.split()
        try stage.write(
            .deleteRange(from: "n", to: "p"), .put(key: "o", value: "new", condition: .none))
        for value in ["replaced", "brief"] as [Bytes] {
            try stage.write(.putExpiring(key: "t", value: value, lifetime: .seconds(20)))
        }
        return stage
    }

    @Test(arguments: Step.allCases, Failure.allCases)
    func `a merge survives a failure at each step`(step: Step, failure: Failure) throws {
        let victims = [MergeStage.receiver, MergeStage.source, .directory]
        for victim in victims.prefix(failure == .blackout ? 1 : 3) {
            let stage = try filled(seed: victim.rawValue)
            let (cluster, history) = (stage.cluster, stage.changes(after: .zero))
            let lifetimes = try stage.lifetimes()
            let former = cluster.leader(of: victim)
            let administrator = cluster.makeClient()
            defer { withExtendedLifetime(administrator) {} }
            administrator.start(
                .direct(.mergeTablet(MergeStage.source)), tablet: .directory, within: .seconds(1)
            ) { _ in }
            try stage.wait("\(step) comes", every: .microseconds(50)) { has(stage, reached: step) }
            let node = try #require(cluster.leader(of: victim) ?? former)
            switch failure {
            case .crash: cluster.crash(node)
            case .partition: cluster.isolate(node, fromClients: false)
            case .blackout:
                for node in 1...3 { cluster.cutPower(node) }
                for node in 1...3 { cluster.start(node) }
            }
            cluster.run(for: .milliseconds(700))
            let version = try stage.write(.add(Addition(key: "z", amount: 1)))
            cluster.heal()
            if failure == .crash { cluster.start(node) }
            try stage.merge()
            try stage.awaitRemoval()
            let sum = VersionedChange(.put(key: "z", value: "1"), at: version)
            let changes = stage.changes(after: .zero)
            #expect(changes == (try #require(history)) + [sum])
            let values = (["a", "n", "o", "p"] as [Bytes]).map { stage.value(of: $0) }
            #expect(values == ["old", nil, "new", "old"])
            #expect(try lifetimes.count == 2 && stage.lifetimes() == lifetimes)
            try stage.check(cluster.awaitEqualReplicas(), "the replicas are equal")
        }
    }

    @Test func `a backup gets the same pages, and lifetimes still end`() throws {
        let stage = try filled()
        let through = try stage.put("z", "last")
        func items() throws -> [Set<BackupItem>] {
            try [BackupRequest.Subject.values, .rangeDeletions, .expiries].map { subject in
                let request = BackupRequest(
                    subject, of: KeyInterval(lower: "m"), after: .zero, through: through)
                guard case .document(let bytes) = stage.answer(to: .backup(request)) else {
                    return []
                }
                var reader = ByteReader(bytes)
                return Set(try BackupPage(from: &reader).items)
            }
        }
        let before = try items()
        #expect(before.map(\.count) == [7, 1, 2])
        try stage.merge()
        #expect(try items() == before)
        try stage.check(stage.value(of: "t") == "brief", "the value stays for its lifetime")
        stage.cluster.run(for: .seconds(20))
        try stage.check(stage.value(of: "t") == nil, "the value ends")
    }

    @Test func `an order that cannot succeed names its reason`() throws {
        let stage = try MergeStage(retention: .milliseconds(500))
        try stage.split()
        func refusal(_ id: UInt64) -> String {
            stage.cluster.direct(.mergeTablet(TabletID(id))) ?? ""
        }
        #expect(refusal(1).contains("first of its keyspace") && refusal(2).contains("first of"))
        #expect(refusal(9).contains("no tablet 9"))
        for key in ["x", "y"] as [Bytes] { try stage.put(key, "1") }
        _ = stage.answer(to: .scan(ScanRequest(from: "m", to: nil, limit: 1)))
        for key in ["y", "a"] as [Bytes] { try stage.put(key, "2") }
        stage.cluster.run(for: .seconds(3))
        let error = #expect(throws: BrokenPromise.self) { try stage.merge() }
        #expect(error?.promise.contains("a scan or an export") == true)
        try stage.put("y", "3")
    }

    @Test(arguments: [false, true])
    func `a held version prevents a merge until its release`(isReleased: Bool) throws {
        let stage = try MergeStage(retention: .milliseconds(500))
        try stage.split()
        var hold = ScanRequest(from: "m", to: nil, limit: 0, at: try stage.put("y", "1"))
        _ = stage.answer(to: .scan(hold))
        hold.holdsHistory = !isReleased
        _ = stage.answer(to: .scan(hold))
        for key in ["y", "a"] as [Bytes] { try stage.put(key, "2") }
        stage.cluster.run(for: .seconds(3))
        #expect(((try? stage.merge()) != nil) == isReleased)
    }

    @Test func `a witness follows a merge, and the next split`() throws {
        let stage = try MergeStage(hasWitness: true)
        try stage.check(stage.cluster.join(3) == nil, "the witness joins")
        try stage.wait("the witness votes") {
            stage.tablets.allSatisfy { $0.isSettled && $0.voters.contains(where: \.isWitness) }
        }
        try stage.split()
        try stage.put("z", "1")
        try stage.merge()
        try stage.awaitRemoval()
        stage.restartAfterFlush()
        try stage.split(at: "x")
        stage.cluster.run(for: .seconds(1))
        let ends = stage.replicas(of: MergeStage.receiver).map(\.machine.bounds.upper)
        #expect(ends == ["x", "x", "x"])
        try stage.check(stage.value(of: "z") == "1", "the value stays")
    }

    @Test func `the tablets of a burst stay while it lasts, and merge afterwards`() throws {
        let stage = try MergeStage(balanceAbove: 20)
        try stage.alter(KeyspaceSettings(loadSplits: .on))
        stage.cluster.observer = nil
        var clients = Optional(BusyClients(3, on: stage.cluster, capacity: 20))
        clients?.run(seconds: 20)
        let early = Set(stage.tablets.map(\.id))
        clients?.run(seconds: 70)
        let late = Set(stage.tablets.map(\.id))
        #expect(early.count > 1 && early.isSubset(of: late))
        clients = nil
        stage.cluster.run(for: .seconds(70))
        try stage.wait("one tablet is left") { stage.tablets.count == 1 }
    }

    @Test func `a rolling window of data keeps a steady number of tablets`() throws {
        let stage = try MergeStage(retention: .seconds(2))
        stage.cluster.observer = nil
        try stage.split(at: "x")
        let settings = KeyspaceSettings(splitAboveBytes: 16 << 10)
        try stage.check(stage.cluster.direct(.alterKeyspace(name: "default", settings)) == nil, "")
        var random = SeededGenerator(seed: 1)
        var (counts, seen): ([Int], Set<TabletID>) = ([], [])
        func key(_ number: Int) -> Bytes { Bytes("k\(1_000 + number)") }
        let (perRound, window) = (12, 24)
        for first in stride(from: 0, to: 24 * perRound, by: perRound) {
            for number in first..<first + perRound {
                let noise = (0..<1_024).map { _ in UInt8(truncatingIfNeeded: random.next()) }
                try stage.put(key(number), Bytes(noise))
                guard number >= window else { continue }
                try stage.write(.delete(key: key(number - window), condition: .none))
            }
            stage.cluster.run(for: .seconds(15))
            counts.append(stage.tablets.count)
            seen.formUnion(stage.tablets.map(\.id))
        }
        #expect(seen.count >= 18 && counts.allSatisfy { $0 <= 9 }, "\(counts) of \(seen.count)")
        try stage.check(stage.tablets.last?.lower == "x", "an operator's border stays")
        let kept = (0..<24 * perRound).filter { stage.value(of: key($0)) != nil }
        #expect(kept == Array(24 * perRound - window..<24 * perRound))
    }
}
