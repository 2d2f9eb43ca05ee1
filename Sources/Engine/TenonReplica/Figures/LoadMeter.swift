import TenonCore
import TenonPlacement
import TenonWire

/// Counts the requests of a tablet's leader, and samples them while the tablet is busy.
struct LoadMeter {
    /// The shortest time over which a rate is measured.
    private static let windowMin = TimeSpan.milliseconds(300)

    /// The generation of the key range, and the term of the leader. Each change needs a new meter.
    let generation: Generation
    let term: Term
    private(set) var samples = KeySamples()
    private var requests = 0
    private var windowStart: Instant
    /// The mean number of requests for each sample; 0 while the meter takes no samples.
    private var stride = 0
    /// The value of ``requests`` at the next sample.
    private var nextSample = Int.max
    /// Varies the stride, because clients may send their requests in a fixed pattern.
    private var random: SeededGenerator

    init(generation: Generation, term: Term, now: Instant) {
        self.generation = generation
        self.term = term
        windowStart = now
        random = SeededGenerator(seed: now.nanoseconds)
    }

    /// Counts a request. Returns whether the caller should sample it.
    mutating func count() -> Bool {
        requests += 1
        return requests >= nextSample
    }

    /// Keeps a sample of a request, which has arrived in a frame of `batchCount` requests.
    mutating func sample(
        _ body: RequestBody, among batchCount: Int, on tablet: TabletID, keyBytesMax: Int
    ) {
        // If the rate jumps, the stride follows within the window.
        stride = max(stride, requests / KeySamples.perSecond)
        nextSample = requests + 1 + Int(random.below(UInt64(2 * stride - 1)))
        var sample = RequestSample(of: body, on: tablet, keyBytesMax: keyBytesMax, number: requests)
        sample?.batchCount = batchCount
        if let sample { samples.add(sample) }
    }

    /// Returns the requests per second, and begins a new window. Returns nil if the window is too
    /// short.
    mutating func endWindow(now: Instant) -> Int? {
        let span = now.since(windowStart)
        guard span >= LoadMeter.windowMin else { return nil }
        defer {
            requests = 0
            windowStart = now
        }
        return requests * 1_000 / span.wholeMilliseconds
    }

    /// Takes samples in the next window, in which the tablet expects `rate` requests per second.
    mutating func beginSampling(rate: Int) {
        stride = max(1, rate / KeySamples.perSecond)
        nextSample = stride
    }

    /// Drops the samples, and takes no more.
    mutating func endSampling() {
        samples = KeySamples()
        stride = 0
        nextSample = .max
    }
}
