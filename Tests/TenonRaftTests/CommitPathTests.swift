import TenonCore
import Testing

@testable import TenonRaft

/// Rule C6 holds whichever event completes a commit. Voters 1 to 3 are in one city, and voters 4
/// and 5 in another.
@Suite struct CommitPathTests {
    /// The way in which the leader and its followers hear of each other.
    enum Path: CaseIterable {
        case appendAnswers, heartbeatAnswers, thrift, sharedHeartbeats, rest, followerReads
        /// The entry is a joint configuration that brings the rule, or that drops it.
        case ruleComes, ruleGoes
    }

    private static let cities = Acknowledgement(.city, places: ["a", "a", "a", "b", "b"])
    private static let everyone: [ReplicaID] = [1, 2, 3, 4, 5]

    /// All orders in which the disks can finish, apart from an exchange of like followers.
    private static var orders: [[ReplicaID]] {
        var orders: [[ReplicaID]] = [[]]
        for id in everyone {
            let like: ReplicaID? = [3: 2, 5: 4][id]
            orders = orders.flatMap { (order: [ReplicaID]) -> [[ReplicaID]] in
                let first: Int = order.firstIndex { $0 == like }?.advanced(by: 1) ?? 0
                return (first...order.count).map { place in
                    var longer = order
                    longer.insert(id, at: place)
                    return longer
                }
            }
        }
        return orders
    }

    private func change(_ group: inout TestGroup, to rule: Acknowledgement) throws -> LogIndex {
        try group[1].changeMembers(
            voters: members(1...5), learners: [], acknowledgement: rule, now: group.now)
    }

    /// Brings a healthy group onto `path`.
    private func prepare(_ group: inout TestGroup, for path: Path) throws {
        group.advance(by: .milliseconds(110))
        let now = group.now
        switch path {
        case .appendAnswers, .followerReads: break
        case .heartbeatAnswers:
            group.drop = { if case .appendAccepted = $0.body { true } else { false } }
        case .thrift:
            group[1].note(now: now)
            for _ in 0...Thrift.streakMin {
                _ = try group.propose("x", at: 1)
                group.settle()
            }
            try #require(group[1].leadership.entryThrift.isDense == true)
        case .sharedHeartbeats:
            group[1].share { _ in .shared(now) }
            try #require(group[1].sharesHeartbeats == true)
        case .rest:
            let found = group[1].restPoint { _ in true }
            let point = try #require(found)
            for id in Self.everyone.dropFirst() { _ = group[id].rest(at: point, now: now) }
            group[1].rest()
        case .ruleComes, .ruleGoes:
            let start: Acknowledgement = path == .ruleComes ? .majority : Self.cities
            if group[1].membership.acknowledgement != start { _ = try change(&group, to: start) }
            group.advance(by: .milliseconds(110))
        }
    }

    /// Returns the sets of durable copies with which an entry commits too early or too late.
    private func wrongCommits(on path: Path) throws -> [[ReplicaID]] {
        let membership = try Membership(incoming: members(1...5), acknowledgement: Self.cities)
        var group = TestGroup(5, membership: membership) {
            $0.spareDelay = path == .thrift ? Raft.Configuration.usualSpareDelay : .zero
        }
        group.elect(1)
        var wrong: [[ReplicaID]] = []
        for order in Self.orders {
            try prepare(&group, for: path)
            group.stalled = Set(order)
            let index =
                switch path {
                case .ruleComes: try change(&group, to: Self.cities)
                case .ruleGoes: try change(&group, to: .majority)
                default: try group.propose("a", at: 1)
                }
            group.settle()
            for count in 1...order.count {
                let durable = Array(order.prefix(count))
                group.stalled.subtract(durable)
                if path == .followerReads { group[2].requestRead(7) }
                group.advance(by: .milliseconds(55))
                let isDue = count >= 3 && Set(durable.map { $0 <= 3 }).count == 2
                let witnesses = isDue ? [1] : Self.everyone
                let isCommitted = witnesses.contains { group[$0].commit >= index }
                if isCommitted != isDue { wrong.append(durable) }
            }
        }
        return wrong
    }

    @Test(arguments: Path.allCases)
    func `an entry commits exactly when a majority in two cities has it`(path: Path) throws {
        #expect(Self.orders.count == 30)
        let wrong = try wrongCommits(on: path)
        #expect(wrong == [])
    }

    @Test func `a snapshot for the other city is no copy of an open entry`() throws {
        var group = TestGroup(5, membership: voters(in: ["a", "a", "a", "b", "b"]))
        group.elect(1)
        group.isolated = [4, 5]
        let index = try group.propose("a", at: 1)
        group.settle()
        group[1].snapshotInstalled(by: 4, at: index)
        group.advance(by: .milliseconds(200))
        #expect(group[1].commit == index.previous)
    }

    @Test func `a new leader of one city tells no replica how new it is`() {
        var group = TestGroup(5, membership: voters(in: ["a", "a", "a", "b", "b"]))
        group.isolated = [4, 5]
        group.elect(1)
        group.advance(by: .milliseconds(200))
        #expect(group[1].closedSince(applied: group[1].applied) == nil)
        #expect(group[2].closedSince(applied: group[2].applied) == nil)
        group.isolated = []
        group.advance(by: .milliseconds(200))
        #expect(group[1].closedSince(applied: group[1].applied) != nil)
    }

    #if PLANTED_FAULTS
        @Test func `the paths find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                for (fault, path) in [
                    (PlantedFault.ownWriteIgnoresSites, Path.appendAnswers),
                    (.jointIgnoresNewSites, .ruleComes),
                ] {
                    unsafe plantedFault = fault
                    let wrong = try CommitPathTests().wrongCommits(on: path)
                    precondition(wrong.contains([2, 3, 1]), "\(fault): \(wrong)")
                }
            }
        }
    #endif
}
