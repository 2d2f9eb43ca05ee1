import TenonCore
import TenonTestTraits
import Testing

@testable import TenonRaft

/// No message ends a replica, whatever a member or a stranger puts into it.
@Suite(.needs(.optimisedEngine)) struct `A replica that gets wrong messages` {
    /// Where a replica stands when they begin.
    enum Stand: CaseIterable {
        case new, follower, preCandidate, candidate, leader, leaderOfJoint, leaderAtRest
        case followerAtRest, trimmed, lacking
    }

    /// Replica 1 of three, with five entries unless it is new.
    private func replica(_ stand: Stand) throws -> TestReplica {
        var group = TestGroup(3)
        guard stand != .new else { return group.replica(1) }
        let isLeader = [.leader, .leaderOfJoint, .leaderAtRest].contains(stand)
        group.elect(isLeader ? 1 : 2)
        let leader = ReplicaID(isLeader ? 1 : 2)
        for text in ["a", "b", "c", "d"] { _ = try group.propose(text, at: leader) }
        group.advance(by: .milliseconds(120))
        switch stand {
        case .new, .follower, .leader: break
        case .preCandidate, .candidate:
            group.isolated = [1]
            group.advance(by: .seconds(1))
            if stand == .candidate { group[1].startElection(isTransfer: false) }
        case .leaderOfJoint:
            group.isolated = [2, 3]
            try group[1].changeMembers(voters: members([1, 2]), learners: [], now: group.now)
        case .leaderAtRest: group[1].rest()
        case .followerAtRest:
            let point = try #require(group[2].restPoint { _ in true })
            let isResting = group[1].rest(at: point, now: group.now)
            #expect(isResting)
        case .trimmed: group.replicas[0].trim(through: 3)
        case .lacking:
            let last = group[1].lastPosition
            group[1].lost = Raft.Lost(
                last: LogPosition(index: last.index.advanced(by: 3), term: last.term),
                term: last.term)
        }
        _ = group.replicas[0].drain()
        return group.replica(1)
    }

    /// False claims to lead, to have entries on disk and to have voted are among them. No group
    /// survives those, so only what this replica promised is checked here: its term never falls, it
    /// votes once in each term, and what it has applied stays as it is.
    @Test(arguments: Stand.allCases)
    func `neither traps nor takes back a promise`(stand: Stand) throws {
        for seed in 0..<150 as Range<UInt64> {
            let replica = try replica(stand)
            var wrong = WrongMessages(seed: seed)
            var now = replica.raft.clock
            var votes: [Term: ReplicaID] = [:]
            for _ in 0..<60 {
                let before = (term: replica.raft.term, state: replica.state)
                // Replica 9 is no member.
                let message = try wrong.next(
                    to: replica.raft, from: wrong.pick([2, 3, 9]), isLiar: true)
                replica.raft.step(message, now: now)
                _ = replica.drain()
                if wrong.chance(oneIn: 2), !replica.writes.isEmpty { replica.completeWrite() }
                if wrong.chance(oneIn: 8) {
                    now = now + .milliseconds(100)
                    replica.raft.tick(now: now, wallTime: WallTime(milliseconds: 1))
                    _ = replica.drain()
                }
                #expect(replica.raft.term >= before.term)
                #expect(Array(replica.state.prefix(before.state.count)) == before.state)
                let vote = replica.raft.vote
                if vote != .none {
                    #expect(votes[replica.raft.term] ?? vote == vote)
                    votes[replica.raft.term] = vote
                }
            }
        }
    }

    /// Replica 5 sends nothing but mistakes, to all others. They say nothing of its disk, its vote
    /// or its office, so they must harm nobody.
    @Test(arguments: 0..<40 as Range<UInt64>)
    func `keeps the group's promises, and the group goes on`(seed: UInt64) throws {
        var group = TestGroup(5, seed: seed + 1)
        group.isolated = [5]
        group.elect(1)
        var wrong = WrongMessages(seed: seed)
        var applied: [Entry] = []
        for step in 0..<120 {
            let target = wrong.pick([1, 2, 3, 4] as [ReplicaID])
            let message = try wrong.next(to: group[target], from: 5, isLiar: false)
            group[target].step(message, now: group.now)
            if let leader = group.leader { _ = try? group.propose("\(step)", at: leader) }
            group.advance(by: .milliseconds(20))
            for id in 1...4 as ClosedRange<UInt64> {
                let state = group.replica(ReplicaID(id)).state
                let shared = min(state.count, applied.count)
                #expect(state[..<shared] == applied[..<shared])
                if state.count > applied.count { applied = state }
            }
        }
        group.advance(by: .seconds(10))
        let leader = try #require(group.leader)
        let index = try group.propose("last", at: leader)
        group.advance(by: .seconds(1))
        #expect((1...4).allSatisfy { group[ReplicaID(UInt64($0))].applied >= index })
    }

    @Test func `ignores a second leader of a term`() throws {
        for stand in [Stand.leader, .follower] {
            let replica = try replica(stand)
            let (role, leader) = (replica.raft.role, replica.raft.leader)
            let heartbeat = RaftMessage.Heartbeat(
                round: 1, sentAt: .zero, wallTime: WallTime(milliseconds: 0), commit: 1,
                sentThrough: 1)
            replica.raft.step(
                RaftMessage(
                    tablet: TabletID(7), from: 3, to: 1, epoch: .first, term: replica.raft.term,
                    body: .heartbeat(heartbeat)),
                now: replica.raft.clock)
            #expect(replica.raft.role == role && replica.raft.leader == leader)
            let answers = replica.drain()
            #expect(answers.isEmpty)
            let point = Raft.RestPoint(leader: 3, term: replica.raft.term, commit: 5)
            let isResting = replica.raft.rest(at: point, now: replica.raft.clock)
            #expect(!isResting)
        }
    }

    @Test func `raises its term by a bounded step, and still catches up with a group`() throws {
        var group = TestGroup(3)
        group.elect(1)
        let last = Term(Limits.numberBound - 1)
        group[2].step(group.message(.newerTerm, from: 3, to: 2, term: last), now: group.now)
        #expect(group[2].term == Term(1 + Raft.termStepMax))
        group.advance(by: .seconds(5))
        #expect(group.leader != nil)
        // A group that came far by such messages still takes a blank replica in.
        let blank = TestReplica(2, disk: TestDisk(membership: voters(1...3)))
        let far = Term(Raft.termStepMax * 3 + 7)
        for _ in 0..<4 {
            let append = RaftMessage.Append(
                previous: .zero, commit: .zero,
                entries: [Entry(index: 1, term: far, kind: .noop, payload: [])])
            blank.raft.step(
                group.message(.append(append), from: 1, to: 2, term: far), now: .zero)
        }
        #expect(blank.raft.term == far && blank.raft.lastPosition.index == 1)
    }

    @Test func `is not started from numbers that no log reaches`() {
        for number in [Limits.numberBound, .max] {
            var disk = TestDisk(membership: voters(1...3))
            disk.hardState.term = Term(number)
            #expect(throws: RestoreError.outOfRange) {
                _ = try Raft(
                    configuration: Raft.Configuration(
                        tablet: TabletID(7), replica: 1, epoch: .first),
                    restored: disk.restored, now: .zero, seed: 1)
            }
        }
    }
}

/// An append is one frame, whatever the log holds.
@Suite(.needs(.optimisedEngine)) struct `The bound of an append` {
    @Test func `is that of the largest entry`() throws {
        var group = TestGroup(2)
        group.elect(1)
        var largest = 0
        group.drop = { message in
            largest = max(largest, message.encoded().count)
            return false
        }
        let sizes = [Limits.commandBytesMax, 100, Limits.commandBytesMax, Limits.entryBytesMax, 5]
        for size in sizes {
            _ = try group[1].propose(.commands, [UInt8](repeating: 1, count: size))
        }
        group.settle()
        #expect(group[2].lastPosition == group[1].lastPosition)
        #expect(largest >= Limits.commandBytesMax)
        #expect(largest <= Limits.commandBytesMax + 100)
    }
}
