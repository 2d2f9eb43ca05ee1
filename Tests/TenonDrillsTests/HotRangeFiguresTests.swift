import TenonChecker
import TenonCore
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

@Suite struct HotRangeFiguresTests {
    /// Returns the verdict of 45 s, in which `change` alters an even and steady cluster.
    private func verdict(
        put: TimeSpan = .milliseconds(1), reading: Bytes = "v", lost: Int = 0,
        pauses: MachinePauses = .none,
        _ change: (Int, inout HotRangeFigures.Second) -> Void = { _, _ in }
    ) -> DrillVerdict {
        let seconds = (1...45).map { number in
            var second = HotRangeFigures.Second(rates: [150, 100, 120], leaders: ["2": "n1"])
            change(number, &second)
            return second
        }
        let write = HistoryOperation(
            worker: 0, sentAt: .zero, answeredAt: .zero + put, action: .put(key: "k", value: "v"),
            result: .ok, version: Timestamp(1))
        let read = HistoryOperation(
            worker: 0, sentAt: .zero + .seconds(2), answeredAt: .zero + .seconds(3),
            action: .get(key: "k"), result: .ok, read: .value(reading), version: Timestamp(1))
        let recording = Recording(operations: [write, read])
        return HotRangeFigures.report(seconds, recording, lost: lost, pauses: pauses).verdict
    }

    @Test func `the load must be even from second 30 on, and no leader may return then`() {
        #expect(verdict { if $0 <= 25 { $1.rates = [370, 0, 0] } } == .passed)
        #expect(verdict { if $0 <= 26 { $1.rates = [370, 0, 0] } } == .failed)
        #expect(verdict { if $0 == 35 { $1.rates[0] = 160 } } == .failed)
        #expect(verdict { if $0 >= 35 { $1.leaders["2"] = "n2" } } == .passed)
        #expect(verdict { if $0 == 35 { $1.leaders["2"] = "n2" } } == .failed)
    }

    @Test func `a pause excuses a slow put, but no lost write and no idle planner`() {
        let second = Instant.zero..<(.zero + .seconds(1))
        let pauses = MachinePauses([MachinePause(part: .disk, period: second)])
        #expect(verdict(put: .seconds(1)) == .failed)
        #expect(verdict(put: .seconds(1), pauses: pauses) == .inconclusive)
        #expect(verdict(lost: 1, pauses: pauses) == .failed)
        #expect(verdict(reading: "another value", pauses: pauses) == .failed)
        #expect(verdict(pauses: pauses) { $1.rates = [370, 0, 0] } == .failed)
    }
}
