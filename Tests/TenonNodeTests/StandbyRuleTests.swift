import TenonCore
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

/// The nodes of a pair, and the report of idle tablets (Rules B8 to B10, B12).
@Suite(.needs(.optimisedEngine)) struct StandbyRuleTests {
    private static let tablet = TabletID(2)

    private static func pair(_ cluster: SimulatedCluster, as role: Pairing.Role) throws {
        let pairing = Pairing(
            role, term: role == .primary ? 1 : 0, partner: ClusterID(high: 1, low: 1), at: "b:1",
            follower: "f")
        try #require(cluster.call(.direct(.standby(.pair(pairing))), tablet: .directory).isAnswered)
        cluster.run(for: .milliseconds(300))
    }

    @Test func `only the follower has rights on a standby, and none on the primary`() throws {
        let read = RequestBody.backup(
            BackupRequest(.values, of: .everything, after: nil, through: .zero))
        for role in [Pairing.Role.standby, .primary] {
            let cluster = try SimulatedCluster.secured()
            try Self.pair(cluster, as: role)
            let (follower, admin) = (cluster.client(.client("f")), cluster.client(.client("admin")))
            #expect(cluster.call(read, as: follower).isDenied == (role == .primary))
            #expect(cluster.put("a", as: follower).isAnswered == false)
            #expect(cluster.put("a", as: admin).isAnswered == (role == .primary))
            #expect(
                cluster.call(.get(key: "a", at: nil), as: admin).isAnswered == (role == .primary))
            let report = RequestBody.direct(.standby(.report(StandbyProgress(), run: 0)))
            #expect(cluster.call(report, as: admin, tablet: .directory).isDenied)
        }
    }

    /// Returns whether a standby that has admitted run 7 takes a write of a follower.
    private static func takesWrite(run: UInt32, markAhead: Int = -1) -> Bool {
        var pairing = Pairing(
            .standby, term: 0, partner: ClusterID(high: 1, low: 1), at: "b:1", follower: "f")
        pairing.run = 7
        var header = RequestHeader(
            epoch: .first, timeoutMilliseconds: 1, tablet: tablet, generation: .first)
        let mark = Timestamp(WallTime(milliseconds: UInt64(1_000 + markAhead))).nextMark
        header.trace = .replay(run: run, above: mark)
        var request = Request(header: header, body: .write(command: ""))
        return SideCheck(pairing)
            .answer(to: &request, readAt: mark, at: WallTime(milliseconds: 1_000)) == nil
    }

    @Test func `a follower writes only in the admitted run, and above its mark`() {
        #expect(Self.takesWrite(run: 7))
        #expect(!Self.takesWrite(run: 6) && !Self.takesWrite(run: 7, markAhead: 0))
    }

    /// Returns the answer of a cluster that was promoted at second 10, and shows second 11.
    private static func answer(toWriteIssuedAt milliseconds: UInt64) -> Outcome? {
        var pairing = Pairing(
            .primary, term: 2, partner: ClusterID(high: 1, low: 1), at: "b:1", follower: "f")
        pairing.takeover = Pairing.Takeover()
        pairing.takeover?.since = Timestamp(WallTime(milliseconds: 10_000))
        let session = Session(
            client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1),
            firstIssue: Timestamp(WallTime(milliseconds: milliseconds)),
            lowWaterMark: SequenceNumber(1))
        let command = Command(operation: .delete(key: "a", condition: .none), session: session)
        var request = Request(
            header: RequestHeader(
                epoch: .first, timeoutMilliseconds: 1, tablet: tablet, generation: .first),
            body: .write(command: Bytes(command.encoded())))
        let answer = SideCheck(pairing)
            .answer(to: &request, readAt: .zero, at: WallTime(milliseconds: 11_000))
        return if case .outcome(let outcome, _) = answer { outcome } else { nil }
    }

    @Test func `a write runs only in the term of its first issue`() {
        #expect(Self.answer(toWriteIssuedAt: 9_999) == .sessionExpired)
        #expect(
            Self.answer(toWriteIssuedAt: 10_000) == nil
                && Self.answer(toWriteIssuedAt: 12_000) == nil)
        #expect(Self.answer(toWriteIssuedAt: 12_001) == .notRun(.firstIssuedAhead))
    }

    private static func lastChange(on node: Int, _ cluster: SimulatedCluster) throws -> Timestamp? {
        guard case .document(let bytes) = cluster.ask(node, .activity) else {
            throw Refusal(.unavailable, "no answer")
        }
        return try #require(NodeActivity(decoding: bytes).replicas.first).lastChange
    }

    /// Returns whether a leader without a majority counts as settled, with a write in its log.
    private static func hidesWrite() throws -> Bool {
        let cluster = try SimulatedCluster.secured()
        let admin = cluster.client(.client("admin"))
        let leader = try #require(cluster.leader(of: tablet))
        try #require(cluster.put("a", as: admin).isAnswered)
        let written = try #require(try lastChange(on: leader, cluster))
        let later = Timestamp(cluster.wallTime.later(by: .milliseconds(100)))
        try #require(cluster.call(.get(key: "a", at: later), as: admin).isAnswered)
        cluster.run(for: .milliseconds(50))
        #expect(try lastChange(on: leader, cluster) == written)
        for node in 1...3 where node != leader { cluster.pause(node) }
        admin.start(
            admin.write(.put(key: "b", value: "1", condition: .none)), tablet: tablet,
            within: .seconds(1), at: leader - 1
        ) { _ in }
        cluster.run(for: .milliseconds(50))
        return try lastChange(on: leader, cluster) != nil
    }

    @Test func `a replica is idle despite entries for reads, but not with a write under way`()
        throws
    {
        #expect(try !Self.hidesWrite())
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of these rules are found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .replacedFollowerWrites
                precondition(StandbyRuleTests.takesWrite(run: 6), "the fault has no effect")
                unsafe plantedFault = .promotionRunsOldWrites
                precondition(
                    StandbyRuleTests.answer(toWriteIssuedAt: 1) == nil, "the fault has no effect")
                unsafe plantedFault = .backupOverlooksUnappliedWrite
                let isHidden = try StandbyRuleTests.hidesWrite()
                precondition(isHidden, "the fault has no effect")
            }
        }
    #endif
}
