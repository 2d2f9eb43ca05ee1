import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

@Suite struct BurstReportTests {
    private func verdict(mayElect: Bool = false, _ change: (inout BurstReport) -> Void)
        -> DrillVerdict
    {
        var report = BurstReport(seconds: 60)
        (report.sustainableRate, report.reachedRate, report.goodputRate) = (100, 1_000, 90)
        change(&report)
        return report.result(mayElect: mayElect).verdict
    }

    @Test func `a burst passes only with the whole load and without a broken rule`() {
        #expect(verdict { _ in } == .passed)
        #expect(verdict { $0.reachedRate = 999 } == .inconclusive)
        #expect(verdict(mayElect: true) { $0.elections = 1 } == .inconclusive)
        #expect(verdict { $0.elections = 1 } == .failed)
        #expect(verdict { $0.servedP99Ms = 2_001 } == .failed)
        #expect(verdict(mayElect: true) { $0.memoryPeakBytes = 1 } == .failed)
        for count in [\BurstReport.lost, \.refusedButWritten, \.tenantRate] {
            #expect(verdict(mayElect: true) { $0[keyPath: count] = 1 } == .failed)
        }
    }
}
