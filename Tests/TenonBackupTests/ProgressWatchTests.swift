import Testing

@testable import TenonBackup

struct ProgressWatchTests {
    /// Returns the seconds after which a request ends; nil if it still runs after an hour.
    private func end(movedBytes: (_ seconds: Int) -> Int) -> Int? {
        var watch = ProgressWatch()
        let interval = Int(ProgressWatch.intervalSeconds)
        return stride(from: interval, through: 3_600, by: interval).first {
            watch.hasStalled(at: movedBytes($0))
        }
    }

    @Test func `a request that advances has no time limit`() {
        #expect(end { $0 * 1_000 } == nil)
    }

    @Test func `two minutes of silence or of a trickle end a request`() {
        #expect(end { _ in 0 } == 120)
        #expect(end { min($0, 300) * 60_000 } == 420)
        #expect(end { $0 * 10 } == 120)
    }
}
