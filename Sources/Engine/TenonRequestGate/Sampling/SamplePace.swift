import TenonCore

/// Chooses about ``perRound`` of the events in each round of upkeep, whatever their rate.
///
/// It takes every n-th event from a random start, so each event has the same chance.
struct SamplePace {
    static let perRound = 5

    /// The number of events for each sample.
    private var stride = 1
    /// The events until the next sample, including it.
    private var gap = 1
    private var seen = 0
    private var taken = 0
    private var random = SeededGenerator(seed: 1)

    /// Counts events. Returns whether ``take()`` has a sample among them.
    mutating func count(_ events: Int) -> Bool {
        seen += events
        gap -= events
        return gap <= 0
    }

    /// Returns the next sample among the counted events; nil if none is left.
    ///
    /// - Returns: the number of counted events after the sample, and the number that it stands for.
    mutating func take() -> (later: Int, weight: UInt64)? {
        guard gap <= 0 else { return nil }
        let sample = (later: -gap, weight: UInt64(stride))
        taken += 1
        // A sudden rise of the rate costs only a few more samples.
        if taken.isMultiple(of: 2 * Self.perRound) {
            stride *= 4
            gap += randomStart()
        } else {
            gap += stride
        }
        return sample
    }

    /// Expects as many events in the next round as this one had.
    mutating func endRound() {
        stride = max(1, seen / Self.perRound)
        gap = randomStart()
        (seen, taken) = (0, 0)
    }

    private mutating func randomStart() -> Int { 1 + Int(random.below(UInt64(stride))) }
}
