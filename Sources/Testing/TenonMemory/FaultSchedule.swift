internal import TenonCore

/// Decides which occasions meet a fault. An occasion is a commit, an answer or a write.
///
/// Each fault has its own generator, so one fault does not change the draws of another.
struct FaultSchedule: Sendable {
    private struct Series: Sendable {
        var generator: SeededGenerator
        /// The distances between two hits, in occasions. They exceed 1, so a retry makes progress.
        let gaps: ClosedRange<UInt64>
        /// The number of the occasion that is hit next, counted from now.
        var countdown: UInt64
        var hits = 0

        init(seed: UInt64, firstWithin: UInt64, gaps: ClosedRange<UInt64>) {
            generator = SeededGenerator(seed: seed)
            self.gaps = gaps
            countdown = 1 + generator.below(firstWithin)
        }
    }

    private var series: [MemoryFault: Series] = [:]
    /// The number of callers that have suspended the faults.
    var suspensions = 0

    init(_ faults: Set<MemoryFault>, seed: UInt64) {
        var seeds = SeededGenerator(seed: seed)
        let all: [MemoryFault: Series] = [
            .rerunClosures: Series(seed: seeds.next(), firstWithin: 2, gaps: 2...4),
            .loseAnswers: Series(seed: seeds.next(), firstWithin: 4, gaps: 2...8),
            .loseLeader: Series(seed: seeds.next(), firstWithin: 4, gaps: 8...32),
        ]
        series = all.filter { faults.contains($0.key) }
    }

    /// Counts an occasion. If the fault hits it, returns a random number for the details.
    mutating func draw(_ fault: MemoryFault) -> UInt64? {
        guard suspensions == 0, var next = series[fault] else { return nil }
        defer { series[fault] = next }
        next.countdown -= 1
        guard next.countdown == 0 else { return nil }
        next.hits += 1
        next.countdown = next.gaps.lowerBound + next.generator.below(UInt64(next.gaps.count))
        return next.generator.next()
    }

    /// Returns how often a fault has hit.
    func hits(of fault: MemoryFault) -> Int { series[fault]?.hits ?? 0 }
}
