import TenonCore
import TenonWire
import Testing

@testable import TenonNodeLoop
@testable import TenonNode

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

    @Test func `a clock that stays stopped does not report that time goes on`() {
        let me = NodeID(1)
        let clock = NodeClock(AgreedClock(me: me, members: [me], floor: WallTime(milliseconds: 0)))
        for wall: UInt64 in [1_000, 90_000] {
            clock.observe(WallTime(milliseconds: wall), now: .zero)
        }
        let before = AgreedClock.State(isKnown: true, isOwnClockWrong: true, isStopped: true)
        #expect(clock.notices(since: before).map(\.event) == [.clockRight])
    }

    @Test func `a jump moves the time at once, and a drift only at the next upkeep`() {
        let me = NodeID(1)
        var clock = AgreedClock(me: me, members: [me], floor: WallTime(milliseconds: 0))
        let times = ([1_000, 1_049, 1_050, 1_060] as [UInt64]).map { wall in
            clock.observe(WallTime(milliseconds: wall), at: .zero)
            return clock.time(at: .zero)?.milliseconds
        }
        #expect(times == [1_000, 1_000, 1_050, 1_050])
        clock.tick(at: .zero)
        let time = clock.time(at: .zero)
        #expect(time?.milliseconds == 1_060)
    }
}
