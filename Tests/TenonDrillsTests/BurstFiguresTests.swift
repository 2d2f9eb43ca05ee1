import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

@Suite struct BurstFiguresTests {
    private func verdict(mayElect: Bool = false, _ change: (inout BurstFigures) -> Void)
        -> DrillVerdict
    {
        var figures = BurstFigures(seconds: 60)
        (figures.sustainableRate, figures.reachedRate, figures.goodputRate) = (100, 1_000, 90)
        figures.acknowledged = 1
        change(&figures)
        return figures.report(mayElect: mayElect).verdict
    }

    @Test func `a missed figure fails, unless the sender or a pause explains it`() {
        #expect(verdict { $0.goodputRate = 80 } == .passed)
        #expect(verdict { $0.goodputRate = 79 } == .failed)
        #expect(verdict { ($0.goodputRate, $0.senderPercent) = (72, 10) } == .inconclusive)
        #expect(verdict { ($0.goodputRate, $0.senderPercent) = (71, 10) } == .failed)
        #expect(verdict { $0.refusalP99Ms = 50 } == .failed)
        #expect(verdict { ($0.refusalP99Ms, $0.longestPauseMs) = (90, 60) } == .inconclusive)
        #expect(verdict { ($0.neighbourP99Ms, $0.neighbourP99OverQuotaMs) = (10, 11.9) } == .passed)
        #expect(verdict { ($0.neighbourP99Ms, $0.neighbourP99OverQuotaMs) = (10, 12.1) } == .failed)
    }

    @Test func `a burst passes only with the whole load and without a broken rule`() {
        #expect(verdict { _ in } == .passed)
        #expect(verdict { $0.reachedRate = 999 } == .inconclusive)
        #expect(verdict(mayElect: true) { $0.elections = 1 } == .inconclusive)
        #expect(verdict { $0.elections = 1 } == .failed)
        #expect(verdict { $0.servedP99Ms = 2_001 } == .failed)
        #expect(verdict(mayElect: true) { $0.memoryPeakBytes = 1 } == .failed)
        for count in [\BurstFigures.lost, \.refusedButWritten, \.tenantRate] {
            #expect(verdict(mayElect: true) { $0[keyPath: count] = 1 } == .failed)
        }
    }
}
