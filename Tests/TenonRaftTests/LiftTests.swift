import TenonCore
import Testing

@testable import TenonRaft

/// A lift changes no majority, at whatever step of a change of members it comes (Rule C13).
@Suite struct LiftTests {
    /// The newest configuration of leader 1, whose voters 1, 2 and 3 become 1, 4 and 5.
    enum Step: CaseIterable {
        case before, learnerLeaves, joint, newVoters, after

        /// The sets of voters that each need a majority.
        var halves: [Set<ReplicaID>] {
            switch self {
            case .before, .learnerLeaves: [[1, 2, 3]]
            case .joint: [[1, 2, 3], [1, 4, 5]]
            case .newVoters, .after: [[1, 4, 5]]
            }
        }
    }

    private let number = Generation(300)
    private let cities = Acknowledgement(.city, places: ["a", "a", "b"])

    /// Returns a group in which only the leader has the configuration of `step`, unless the step
    /// is outside the change.
    private func group(at step: Step) throws -> TestGroup {
        let first = try Membership(
            incoming: members(1...3), learners: members(4...5), acknowledgement: cities)
        var group = TestGroup(5, membership: first)
        group.elect(1)
        group.advance(by: .milliseconds(60))
        guard step != .before else { return group }
        let index = try group[1].changeMembers(
            voters: members(step == .learnerLeaves ? [1, 2, 3] : [1, 4, 5]),
            learners: members(step == .learnerLeaves ? [4] : []), acknowledgement: cities,
            now: group.now)
        let held = step == .newVoters ? index.next : index
        group.drop = { message in
            guard case .append(let append) = message.body, step != .after else { return false }
            return append.entries.contains { $0.index >= held }
        }
        group.settle()
        group.drop = { _ in false }
        try #require(group[1].membership.isJoint == (step == .joint))
        try #require((group[1].commit == group[1].lastPosition.index) == (step == .after))
        return group
    }

    /// Returns the sets of silent followers with which a lift commits although a majority is
    /// missing, or waits although none is.
    private func wrongLifts(at step: Step) throws -> [Set<ReplicaID>] {
        let followers: [ReplicaID] = [2, 3, 4, 5]
        let subsets = (0..<16).map { bits in
            Set(followers.indices.filter { bits >> $0 & 1 == 1 }.map { followers[$0] })
        }
        return try subsets.filter { silent in
            var group = try group(at: step)
            group.isolated = silent
            group[1].liftAcknowledgement(as: number, now: group.now)
            let index = group[1].lastPosition.index
            group.advance(by: .milliseconds(200))
            let isDue = step.halves.allSatisfy { $0.subtracting(silent).count >= 2 }
            return (group[1].commit >= index) != isDue
        }
    }

    @Test(arguments: Step.allCases)
    func `a lift needs the majorities of the newest configuration, and no more`(step: Step) throws {
        let wrong = try wrongLifts(at: step)
        #expect(wrong == [])
    }

    @Test(arguments: Step.allCases)
    func `the change ends without a rule, also after restarts`(step: Step) throws {
        var group = try group(at: step)
        let wanted = group[1].membership
        group[1].liftAcknowledgement(as: number, now: group.now)
        group.advance(by: .milliseconds(200))
        let expected = try Membership(
            incoming: wanted.incoming, learners: wanted.learners,
            number: step == .joint ? number.next : number)
        for member in expected.members {
            group.crash(member.replica)
            #expect(group[member.replica].membership == expected)
        }
    }

    @Test func `a lift that a new leader lacks goes with the change below it`() throws {
        var group = try group(at: .joint)
        group.isolated = [1]
        group[1].liftAcknowledgement(as: number, now: group.now)
        group.advance(by: .seconds(3))
        group.isolated = []
        group.advance(by: .seconds(1))
        #expect(group[1].membership.incoming == members(1...3) && !group[1].membership.isJoint)
        #expect(group[1].membership.acknowledgement == cities)
    }

    #if PLANTED_FAULTS
        @Test func `the steps find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                for (fault, step, silent) in [
                    (PlantedFault.liftEndsJoint, Step.joint, Set<ReplicaID>([2, 3])),
                    (.liftTakesCommittedVoters, .joint, [4, 5]),
                    (.liftTakesCommittedVoters, .newVoters, [2, 3]),
                ] {
                    unsafe plantedFault = fault
                    let wrong = try LiftTests().wrongLifts(at: step)
                    precondition(wrong.contains(silent), "\(fault), \(step): \(wrong)")
                }
            }
        }
    #endif
}
