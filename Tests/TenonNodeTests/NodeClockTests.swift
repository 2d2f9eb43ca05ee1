import TenonCore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonNodeBase

struct NodeClockTests {
    @Test func `a step stops the time until an operator accepts it, with one notice each`() {
        let me = NodeID(1)
        let clock = NodeClock(AgreedClock(me: me, members: [me], floor: WallTime(milliseconds: 0)))
        func events(at wall: UInt64) -> [Notice.Event] {
            clock.observe(WallTime(milliseconds: wall), now: .zero)
            _ = clock.read(now: .zero)
            return clock.takeChange().map { clock.notices(since: $0).map(\.event) } ?? []
        }
        #expect([1_000, 90_000, 90_000].map(events) == [[], [.clockStopped], []])
        #expect(clock.time?.milliseconds == 1_000)
        let isAccepted = clock.accept(now: .zero)
        #expect(isAccepted && events(at: 90_000) == [.clockRunning])
        #expect(clock.time?.milliseconds == 90_000)
    }
}
