import TenonCore
import Testing

@testable import TenonRaft

/// The promises of shared rounds (Rules C3, C15).
@Suite struct SharedLeaseTests {
    /// Returns a group whose leader 1 shares its heartbeats, and whose last promises have ended.
    private func idleGroup(mayShareLeases: Bool = true) throws -> TestGroup {
        var group = TestGroup(3)
        group[1].usesLeases = true
        group[1].mayShareLeases = mayShareLeases
        group.elect(1)
        group.advance(by: .milliseconds(60))
        let now = group.now
        let point = group[1].restPoint { _ in true }
        for id: ReplicaID in [2, 3] { _ = group[id].rest(at: try #require(point), now: now) }
        group[1].rest()
        group[1].share { _ in .shared(now) }
        group.advance(by: .seconds(60))
        return group
    }

    /// Requests a read, and returns the output of the leader.
    private func read(_ token: ReadToken, in group: inout TestGroup) -> Ready {
        let now = group.now
        group[1].requestRead(token, now: now)
        return group[1].takeReady()
    }

    /// Takes the round of a read to replica 2 at once, and its answer back after `delay`.
    private func acquireLease(in group: inout TestGroup, delay: TimeSpan = .zero) throws {
        let ready = read(1, in: &group)
        let round = try #require(ready.sharedRound)
        let sentAt = group.now
        let isPromised = group[2].promise(in: round.term, now: sentAt)
        #expect(isPromised && round.isUrgent && ready.messages.isEmpty)
        group.now = sentAt + delay
        group[1].note(now: sentAt + delay)
        group[1].confirmed(round, by: 2, sentAt: sentAt)
        group.settle()
    }

    @Test func `a lease counts from the sending of its round`() throws {
        var group = try idleGroup()
        let start = group.now
        #expect(group[1].holdsLease(at: start) == false)
        try acquireLease(in: &group, delay: .milliseconds(400))
        #expect(group[1].holdsLease(at: start + .milliseconds(449)) == true)
        #expect(group[1].holdsLease(at: start + .milliseconds(450)) == false)
    }

    @Test func `reads renew their lease before it ends, and wait for no round`() throws {
        var group = try idleGroup()
        try acquireLease(in: &group)
        group.advance(by: .milliseconds(166))
        let early = read(2, in: &group)
        group.advance(by: .milliseconds(1))
        let due = read(3, in: &group)
        #expect(early.confirmedReads.count == 1 && early.sharedRound == nil)
        #expect(due.confirmedReads.count == 1 && due.messages.isEmpty)
        #expect(due.sharedRound?.wantsPromise == true && due.sharedRound?.isUrgent == false)
    }

    @Test func `a round that has asked for no promise gives no lease`() throws {
        var group = try idleGroup()
        group[1].usesLeases = false
        let ready = read(1, in: &group)
        let now = group.now
        group[1].usesLeases = true
        group[1].confirmed(try #require(ready.sharedRound), by: 2, sentAt: now)
        #expect(group[1].holdsLease(at: now) == false)
    }

    @Test func `beside older nodes, a lease needs the heartbeats of its group`() throws {
        var group = try idleGroup(mayShareLeases: false)
        let ready = read(1, in: &group)
        #expect(ready.sharedRound == nil && ready.messages.count == 2)
    }

    @Test func `a replica in a pre-vote or in another term promises nothing`() throws {
        var group = try idleGroup()
        let (term, now) = (group[1].term, group.now)
        group[2].campaign(now: now)
        let answers = [
            group[2].promise(in: term, now: now), group[3].promise(in: term.next, now: now),
        ]
        #expect(group[2].role == .preCandidate)
        #expect(answers == [false, false])
    }

    /// Lets both followers lose their connection to a leader that has a fresh lease. Returns
    /// whether they elect a successor within this lease.
    private func electsWithinLease() throws -> Bool {
        var group = try idleGroup()
        try acquireLease(in: &group)
        let now = group.now
        let node = group[1].node(of: 1)
        group.isolated = [1]
        for id: ReplicaID in [2, 3] {
            group[id].peerUnreachable(node: try #require(node), now: now)
        }
        while group.leader == 1, group.now < now + .seconds(3) {
            group.advance(by: .milliseconds(10))
        }
        try #require(group.leader != 1)
        return group[1].holdsLease(at: group.now)
    }

    @Test func `an idle voter keeps the promise of a round`() throws {
        #expect(try !electsWithinLease())
    }

    #if PLANTED_FAULTS
        @Test func `the planted old clock lets a voter elect within a lease`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .sharedPromiseBackdated
                let isFound = try SharedLeaseTests().electsWithinLease()
                precondition(isFound, "the planted fault has no effect")
            }
        }
    #endif
}
