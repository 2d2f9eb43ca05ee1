import TenonCore
import Testing

@testable import tenon

@Suite struct JobDeadlinesTests {
    /// Returns the first seconds of SIGTERM and SIGKILL, for a lease of 10 s and a grace of 20 s.
    private func signals(
        renewedUntil last: Int, atFive event: (inout JobDeadlines, Instant) -> Void = { _, _ in }
    ) -> (Int?, Int?, hasExpired: Bool) {
        var job = JobDeadlines(lease: .seconds(10), grace: .seconds(20))
        let phases = (0..<60).map { second in
            let now = Instant.zero + .seconds(second)
            if second <= last { job.leaseBegan(at: now) }
            if second == 5 { event(&job, now) }
            return job.advance(to: now)
        }
        return (
            phases.firstIndex(of: .terminating), phases.firstIndex(of: .killing), job.hasExpired
        )
    }

    @Test func `a job runs only within a lease`() {
        #expect(signals(renewedUntil: 60) == (nil, nil, false))
        #expect(signals(renewedUntil: 30) == (38, 39, true))
        #expect(signals(renewedUntil: -1) == (nil, 0, true))
    }

    @Test func `a stopped job has its grace, as far as the lease allows`() {
        #expect(signals(renewedUntil: 60) { $0.stop(at: $1) } == (5, 25, false))
        #expect(signals(renewedUntil: 4) { $0.stop(at: $1) } == (5, 13, false))
    }

    @Test func `a job whose lock was deleted has a tenth of the lease`() {
        #expect(signals(renewedUntil: 4) { $0.lockLost(at: $1) } == (5, 6, false))
    }
}
