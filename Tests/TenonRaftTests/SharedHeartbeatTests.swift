import TenonCore
import Testing

@testable import TenonRaft

/// Rule C15.
@Suite struct SharedHeartbeatTests {
    @Test(arguments: [false, true])
    func `the last commit needs a heartbeat only if a follower lacks it`(isLacking: Bool) throws {
        var group = TestGroup(3)
        group.elect(1)
        group.advance(by: .milliseconds(60))
        let now = group.now
        group[1].note(now: now)
        group[1].share { _ in .shared(now) }
        group.isolated = isLacking ? [3] : []
        group.delivered = []
        let index = try group.propose("a", at: 1)
        group.advance(by: .milliseconds(300))
        #expect(group[1].commit == index)
        let hasHeartbeat = group.delivered.contains {
            if case .heartbeat = $0.body { true } else { false }
        }
        #expect(hasHeartbeat == isLacking)
    }
}
