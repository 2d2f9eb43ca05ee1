import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

/// The roles of a pair in the directories of both clusters (Rule B8).
struct PairOrderTests {
    private final class Cluster {
        private var records = DirectoryRecords()
        private var time = WallTime(milliseconds: 1_000)
        var epoch = Epoch.first

        init(_ role: Pairing.Role) throws {
            let partner = ClusterID(high: 1, low: 1)
            let term: UInt32 = role == .primary ? 1 : 0
            try give(.pair(Pairing(role, term: term, partner: partner, at: "b:1", follower: "f")))
        }

        var rules: AccessRules { get throws { try records.state.rules } }
        var pairing: Pairing { get throws { try #require(try rules.pairing) } }

        func give(_ order: DirectoryOrder, by name: String = "admin") throws {
            time = time.later(by: .milliseconds(1))
            let actor = Credential(.client(name), serial: "01", issuedAt: time)
            let state = try records.state
            try state.requireRole(for: order, by: actor)
            var change = try state.change(for: order, by: actor.holder, at: time, epoch: epoch)
            _ = try state.useApproval(of: order, by: actor, at: time, in: &change)
            records.take(change)
        }

        func give(_ order: StandbyOrder) throws { try give(.standby(order)) }
        func take(_ step: Pairing.Step) throws { try give(.step(step, from: pairing.stamp)) }
        func refuses(_ step: Pairing.Step) -> Bool { (try? take(step)) == nil }

        func report(through: UInt64, target: UInt64? = nil, sequence: UInt64 = 9) throws {
            var progress = StandbyProgress()
            progress.sequence = sequence
            (progress.through, progress.target) = (Timestamp(through), Timestamp(target ?? through))
            (progress.readAt, progress.epoch) = (Timestamp(1).nextMark, epoch)
            try give(.report(progress, run: pairing.run))
        }

        /// Yields, and returns the step with which the partner answers.
        func yield(at version: UInt64) throws -> Pairing.Step {
            try take(.yield)
            try take(.confirmFence(at: Timestamp(version)))
            var takeover = Pairing.Takeover()
            (takeover.answers, takeover.from) = (try pairing.stamp, try pairing.fencedAt)
            return .prepare(above: try pairing.term, takeover)
        }

        func learn(from other: Cluster) throws {
            if let step = try pairing.step(knowing: other.pairing, in: epoch) { try take(step) }
        }
    }

    private static let force = Pairing.Step.prepare(above: 0, Pairing.Takeover())
    private static let open = Pairing.Step.open(since: Timestamp(WallTime(milliseconds: 2_000)))

    @Test func `a standby takes over only with all writes of a whole round`() throws {
        let (old, new) = (try Cluster(.primary), try Cluster(.standby))
        let answer = try old.yield(at: 50)
        try new.report(through: 40)
        #expect(new.refuses(answer))
        try new.report(through: 50, target: 60)
        // A late report must not make a part of a round look whole.
        try new.report(through: 50, sequence: 8)
        #expect(new.refuses(answer) && new.refuses(Self.force))
        try new.report(through: 60)
        try new.take(answer)
        #expect(throws: Refusal.self) { try new.report(through: 70) }
        try new.take(Self.open)
        try old.learn(from: new)
        #expect(try [old.pairing.role, new.pairing.role] == [.standby, .primary])
        #expect(try new.pairing.rank(in: .first) > old.pairing.rank(in: Epoch(99)))
    }

    private static func answersAfterTakeBack() throws -> Bool {
        let (old, new) = (try Cluster(.primary), try Cluster(.standby))
        let answer = try old.yield(at: 50)
        try new.report(through: 50)
        try new.take(.cancel(old.pairing.stamp))
        try old.take(.resume)
        return !new.refuses(answer)
    }

    @Test func `a slow command cannot answer a yield that was taken back`() throws {
        #expect(try !Self.answersAfterTakeBack())
    }

    @Test func `two forced promotions get different terms, and the lower one steps down`() throws {
        let (old, new) = (try Cluster(.primary), try Cluster(.standby))
        _ = try old.yield(at: 50)
        try new.report(through: 40)
        for cluster in [old, new] {
            try cluster.take(Self.force)
            try cluster.take(Self.open)
        }
        #expect(try [old.pairing.term, new.pairing.term] == [3, 2])
        try new.learn(from: old)
        try old.learn(from: new)
        #expect(try old.pairing.takeover?.partnerFencedAt == .zero)
        try new.take(.confirmFence(at: Timestamp(70)))
        try old.learn(from: new)
        #expect(try new.pairing.role == .deposed)
        #expect(try old.pairing.takeover?.partnerFencedAt == Timestamp(70))
    }

    @Test func `a recovery ends the trust in a prepared standby and in a fence`() throws {
        let (old, new) = (try Cluster(.primary), try Cluster(.standby))
        try new.report(through: 50)
        try new.take(old.yield(at: 50))
        (old.epoch, new.epoch) = (Epoch(2), Epoch(2))
        #expect(new.refuses(Self.open))
        new.epoch = .first
        try new.take(Self.open)
        try old.learn(from: new)
        #expect(try old.pairing.role == .deposed && old.pairing.fencedAt == .zero)
    }

    @Test func `the standby takes rights only from its follower, and two persons promote it`()
        throws
    {
        let standby = try Cluster(.standby)
        let grant = Grant(principal: "bob", role: "operator", until: .never)
        #expect(throws: Refusal.self) { try standby.give(.access(.grant(grant))) }
        try standby.give(.createKeyspace(name: "old", KeyspaceSettings()))
        var rules = AccessRules.founding
        rules.grants.append(grant)
        rules.safeguards.persons = ["admin", "bob"]
        try standby.give(.mirror(rules, run: 0))
        #expect(throws: Refusal.self) { try standby.give(.dropKeyspace(name: "old")) }
        try standby.give(.dropKeyspace(name: "old"), by: "f")
        try standby.report(through: 50)
        #expect(standby.refuses(Self.force))
        let approval = SafeguardOrder.approve(GuardedAction(.promote), .seconds(60))
        try standby.give(.access(.safeguard(approval)), by: "bob")
        try standby.give(.mirror(rules, run: 0))
        try standby.take(Self.force)
    }

    #if PLANTED_FAULTS
        @Test func `a forgotten take-back is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .takeBackForgotten
                let isAnswered = try PairOrderTests.answersAfterTakeBack()
                precondition(isAnswered, "the fault has no effect")
            }
        }
    #endif
}
