import TenonClient
import TenonCore
import TenonKeys
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonBackup

/// The steps of a follower lead from one state of the primary to the next (Rule B9), also if the
/// rounds pass idle tablets (Rule B12).
@Suite(.needs(.optimisedEngine)) struct FollowingTests {
    /// A primary with its agent, and the values of its standby.
    private struct Pair {
        let cluster: ModelCluster
        let target = MemoryTarget()
        var agent: BackupAgent
        var position = Timestamp.zero
        var values: [KeyspaceID: ModelCluster.Content] = [:]
        var hasGap = false

        /// - Parameter isWide: whether the cluster has many tablets, and a second keyspace.
        init(seed: UInt64 = 1, isWide: Bool = false) async throws {
            cluster = ModelCluster(seed: seed, oldWrites: 0)
            try await cluster.create("a")
            try await cluster.write(100)
            if isWide {
                await cluster.stopClients()
                await cluster.split(at: (10..<40).map { Bytes("k\($0)") })
                try await cluster.create("b")
            }
            var settings = BackupAgent.Settings()
            (settings.bytesPerSecond, settings.fullEvery) = (0, .seconds(60))
            // No deadline may cut a round, however slow the machine is.
            settings.every = .days(1)
            agent = try await BackupAgent(from: cluster, to: target, settings)
            position = try await agent.runRound().through
            for id in await cluster.keyspaces(at: position) { values[id] = await content(of: id) }
        }

        func content(of id: KeyspaceID) async -> ModelCluster.Content {
            let records = await cluster.content(of: id, at: position)
            return Dictionary(uniqueKeysWithValues: records.map { ($0.key, $0) })
        }

        /// Takes one step. Returns false if there is none.
        mutating func advance(upTo limit: Timestamp = .newest) async throws -> Bool {
            var backup = try await PartnerBackup(
                of: cluster.describe(notBefore: .zero).cluster, in: target, keys: StoredKeys())
            let newest = try await backup.newest()
            let first = try #require(try await backup.round(0, from: position, upTo: newest))
            var step = Advance(from: position, in: first, to: position...limit, without: [])
            var place = 0
            while step.wantsRound,
                let round = try await backup.round(place, from: position, upTo: newest)
            {
                step.add(round)
                place += 1
            }
            hasGap = step.hasGap
            guard let version = step.end?.version else { return false }
            for id in step.after.map({ $0.id }) {
                let changes = ChangeReader(
                    step.changes(of: id), after: position, isAfterRound: first.through == position,
                    through: version, in: target)
                while let change = try await changes.next() { apply(change, to: id) }
            }
            position = version
            return true
        }

        private mutating func apply(_ change: ReplayedChange, to id: KeyspaceID) {
            switch change {
            case .put(let record): values[id, default: [:]][record.key] = record
            case .delete(let key): values[id]?[key] = nil
            case .deleteRange(let keys): values[id] = values[id]?.filter { !keys.contains($0.key) }
            }
        }

        func isEqual() async -> Bool { await values[.default] == content(of: .default) }
    }

    /// Returns whether the standby has equalled the primary after each step.
    private static func follows(seed: UInt64, isWide: Bool = false) async throws -> Bool {
        var pair = try await Pair(seed: seed, isWide: isWide)
        var random = SeededGenerator(seed: seed)
        var steps = 0
        for round in 0..<12 {
            try await pair.cluster.write(Int(random.below(isWide ? 8 : 40)))
            let isSilent = !isWide && round % 4 == 1
            await pair.cluster.stop(at: isSilent ? "k5" : nil, after: Int(random.below(4)))
            _ = try? await pair.agent.runRound()
            // A delay ends a step between two rounds.
            let delayed = await pair.cluster.now.earlier(
                by: .milliseconds(Int(random.below(3_000))))
            while try await pair.advance(
                upTo: max(pair.position, round % 3 == 0 ? delayed : .newest))
            {
                steps += 1
                guard await pair.isEqual() else { return false }
            }
            #expect(!pair.hasGap)
        }
        #expect(steps >= 6)
        return true
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>, [false, true])
    func `each step ends at a state of the primary`(seed: UInt64, isWide: Bool) async throws {
        #expect(try await Self.follows(seed: seed, isWide: isWide))
    }

    @Test(arguments: [false, true])
    func `a standby stops before a gap`(isRecovery: Bool) async throws {
        var pair = try await Pair()
        try await pair.cluster.write(20)
        let last = try await pair.agent.runRound().through
        try await pair.cluster.write(20)
        try await isRecovery ? pair.cluster.recover() : pair.cluster.forgetHistory()
        for _ in 0..<2 { _ = try await pair.agent.runRound() }
        while try await pair.advance() {}
        #expect(pair.hasGap && pair.position == last)
        #expect(await pair.isEqual())
    }

    @Test func `a round reads only the tablets that have changed`() async throws {
        var pair = try await Pair(isWide: true)
        let before = await pair.cluster.pages
        #expect(try await pair.agent.runRound().isComplete)
        #expect(await pair.cluster.pages == before)
        try await pair.cluster.write([.put(key: "k17", value: "1", condition: .none)], to: .default)
        #expect(try await pair.agent.runRound().bytes > 0)
        #expect(await pair.cluster.pages < before + 8)
    }

    /// Returns whether the standby gets a write whose version lies below a round that has passed it.
    private static func getsLateWrite() async throws -> Bool {
        var pair = try await Pair(isWide: true)
        await pair.cluster.wait(.seconds(5))
        let passed = try await pair.agent.runRound().through
        _ = try await pair.advance()
        await pair.cluster.stepBack(.seconds(3))
        try await pair.cluster.write(
            [.put(key: "late", value: "1", condition: .none)], to: KeyspaceID(2))
        #expect(await pair.cluster.now < passed)
        await pair.cluster.wait(.seconds(5))
        _ = try await pair.agent.runRound()
        _ = try await pair.advance()
        return pair.values[KeyspaceID(2)]?["late"] != nil
    }

    @Test func `a clock that steps back hides no write of an idle tablet`() async throws {
        #expect(try await Self.getsLateWrite())
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of a follower and of idle tablets are found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .followerSkipsDeletions
                let isEqual = try await FollowingTests.follows(seed: 1)
                precondition(!isEqual, "the fault has no effect")
                unsafe plantedFault = .backupMissesLateWrite
                let isFound = try await FollowingTests.getsLateWrite()
                precondition(!isFound, "the fault has no effect")
            }
        }
    #endif
}
