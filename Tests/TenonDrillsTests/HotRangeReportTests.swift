import TenonCore
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

@Suite struct HotRangeReportTests {
    /// Returns the verdict of 45 s, in which `change` alters an even and steady cluster.
    private func verdict(
        _ tally: HotRangeLoad.Tally = .init(acknowledged: 1), pauses: MachinePauses = .none,
        _ change: (Int, inout HotRangeReport.Second) -> Void = { _, _ in }
    ) -> DrillVerdict {
        let seconds = (1...45).map { number in
            var second = HotRangeReport.Second(rates: [150, 100, 120], leaders: ["2": "n1"])
            change(number, &second)
            return second
        }
        return HotRangeReport.result(seconds, tally, pauses: pauses).verdict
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
        let slow = HotRangeLoad.Tally(acknowledged: 1, longestPuts: [second])
        #expect(verdict(slow) == .failed && verdict(slow, pauses: pauses) == .inconclusive)
        #expect(verdict(.init(acknowledged: 1, lost: 1), pauses: pauses) == .failed)
        #expect(verdict(pauses: pauses) { $1.rates = [370, 0, 0] } == .failed)
    }
}
