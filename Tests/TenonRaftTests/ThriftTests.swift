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
    private func request(_ group: inout TestGroup, writing text: String = "x") throws {
        let now = group.now
        group[1].note(now: now)
        _ = try group.propose(text, at: 1)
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

    @Test func `a spare follower gets large entries in runs of a bounded size`() throws {
        var group = try busyGroup()
        let payload = String(repeating: "x", count: Thrift.heldBytesMax / 4)
        var lags: [Int] = []
        for _ in 0..<8 {
            try request(&group, writing: payload)
            lags.append(lag(of: 3, group))
        }
        #expect(lags.suffix(5) == [0, 1, 2, 3, 0])
    }

    @Test func `a pause spans several commits, even if each takes long`() throws {
        var group = try busyGroup(count: 0)
        for _ in 0..<100 {
            let now = group.now
            group[1].note(now: now)
            _ = try group.propose("x", at: 1)
            group.stalled = [2, 3]
            group.advance(by: delay)
            group.stalled = []
            group.settle()
        }
        #expect(group.delivered.count { $0.to == 3 } < 70)
        #expect(group.replica(1).state.count == 101)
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

    /// Returns a group that shares its heartbeats, after writes with gaps of 20 ms.
    private func sharingGroup(writes: Int, isThrifty: Bool = true) throws -> TestGroup {
        var group = try busyGroup(count: 0, isThrifty: isThrifty)
        for _ in 0..<writes {
            group.advance(by: .milliseconds(20))
            try sharedWrite(&group)
        }
        return group
    }

    private func sharedWrite(_ group: inout TestGroup) throws {
        let now = group.now
        group[1].note(now: now)
        group[1].share { _ in .shared(now) }
        _ = try group.propose("x", at: 1)
        group.collect()
        group.replicas[0].completeWrite()
        group.settle()
    }

    @Test(arguments: [true, false])
    func `with shared heartbeats, a spare follower waits for the next tick`(isThrifty: Bool) throws
    {
        var group = try sharingGroup(writes: 60, isThrifty: isThrifty)
        let appends = group.delivered.count { message in
            if case .append = message.body { message.to == 3 } else { false }
        }
        #expect(isThrifty ? appends < 15 : appends == 60)
        #expect(group.replica(1).state.count == 61)
        group.advance(by: .milliseconds(200))
        #expect(lag(of: 3, group) == 0)
    }

    @Test func `a late commit ends a long pause`() throws {
        var group = try sharingGroup(writes: 6)
        #expect(lag(of: 3, group) > 0)
        group.isolated = [2]
        let before = group.replica(1).state.count
        try sharedWrite(&group)
        #expect(group.replica(1).state.count == before)
        group.advance(by: delay)
        #expect(group.replica(1).state.count == before + 1)
        try sharedWrite(&group)
        #expect(group.replica(1).state.count == before + 2)
    }

    @Test func `a commit is late after four usual waits, within the bounds`() {
        let bounds = TimeSpan.milliseconds(5)...TimeSpan.milliseconds(50)
        for (usual, patience) in [(0, 5), (8, 32), (100, 50)] {
            var (watch, now) = (CommitWatch(), Instant.zero)
            for _ in 0..<100 {
                watch.proposed(now: now)
                now = now + .milliseconds(usual)
                watch.committed(now: now, isComplete: true)
            }
            #expect(watch.deadline(within: bounds) == .distantFuture)
            watch.proposed(now: now)
            let wait = watch.deadline(within: bounds).since(now) + .microseconds(500)
            #expect(wait.wholeMilliseconds == patience)
        }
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
