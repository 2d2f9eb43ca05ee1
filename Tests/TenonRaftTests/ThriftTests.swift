import TenonCore
import Testing

@testable import TenonRaft

/// Thrifty replication. Replica 2 answers first, so replica 3 is the spare follower.
@Suite struct ThriftTests {
    private let delay = Raft.Configuration.usualSpareDelay

    /// Returns a group after `count` writes and reads.
    private func busyGroup(
        count: Int = Thrift.streakMin + 2, gap: TimeSpan = .microseconds(500),
        isThrifty: Bool = true
    ) throws -> TestGroup {
        var group = TestGroup(3) { [delay] in $0.spareDelay = isThrifty ? delay : .zero }
        group.elect(1)
        group.advance(by: .milliseconds(210))
        group.delivered = []
        for _ in 0..<count {
            group.advance(by: gap)
            try request(&group)
        }
        return group
    }

    /// Runs a write and a read at the leader, whose disk is the fastest.
    private func request(_ group: inout TestGroup) throws {
        let now = group.now
        group[1].note(now: now)
        _ = try group.propose("x", at: 1)
        group.collect()
        if !group.stalled.contains(1) { group.replicas[0].completeWrite() }
        group[1].requestRead(1)
        group.settle()
    }

    private func lag(of id: ReplicaID, _ group: TestGroup) -> Int {
        let last = group[1].lastPosition.index
        return group[id].lastPosition.index.distance(to: last)
    }

    @Test(arguments: [true, false])
    func `a spare follower gets few messages, and every entry`(isThrifty: Bool) throws {
        var group = try busyGroup(count: 200, isThrifty: isThrifty)
        let messages = group.delivered.count { $0.to == 3 }
        #expect(isThrifty ? messages < 80 : messages >= 400)
        #expect(group.replica(1).confirmed.count == 200 && group.replica(1).state.count == 201)
        group.advance(by: delay)
        #expect(lag(of: 3, group) == 0)
    }

    @Test func `occasional requests reach all followers at once`() throws {
        #expect(lag(of: 3, try busyGroup(gap: delay)) == 0)
    }

    @Test(arguments: [true, false])
    func `a failure within the quorum costs only the delay`(isOwnDisk: Bool) throws {
        var group = try busyGroup()
        if isOwnDisk { group.stalled = [1] } else { group.isolated = [2] }
        func answers() -> Int { group.replica(1).state.count + group.replica(1).confirmed.count }
        let before = answers()
        try request(&group)
        #expect(answers() == before + (isOwnDisk ? 1 : 0))
        group.advance(by: delay)
        #expect(answers() == before + 2)
        try request(&group)
        #expect(answers() == before + 4)
    }

    @Test func `a read at a spare follower does not wait`() throws {
        var group = try busyGroup()
        #expect(lag(of: 3, group) > 0)
        group[3].requestRead(7)
        group.settle()
        #expect(group.replica(3).confirmed.map(\.token) == [7])
        #expect(group.replica(3).state.count == group.replica(1).state.count)
    }

    @Test func `a spare follower takes over without a wait`() throws {
        var group = try busyGroup()
        #expect(lag(of: 3, group) > 0)
        let now = group.now
        try group[1].transferLeadership(to: 3, now: now)
        group.settle()
        #expect(group.leader == 3)
    }

    @Test func `a distant follower is never left out`() throws {
        var group = try busyGroup()
        var trips = RoundTrips()
        trips.add(.milliseconds(30), to: NodeID(3))
        group[1].note(trips)
        try request(&group)
        #expect(lag(of: 3, group) == 0)
    }
}
