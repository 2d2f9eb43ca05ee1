import TenonCore
import TenonPlacement
import TenonWire

/// Counts the requests of a tablet's leader, and samples their keys while the tablet is busy.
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

    /// Counts a request. Returns whether the caller should pass it to ``sample(_:keyBytesMax:)``.
    mutating func count() -> Bool {
        requests += 1
        return requests >= nextSample
    }

    /// Keeps the beginnings of the lowest and the highest key of a request.
    mutating func sample(_ body: RequestBody, keyBytesMax: Int) {
        // If the rate jumps, the stride follows within the window.
        stride = max(stride, requests / KeySamples.perSecond)
        nextSample = requests + 1 + Int(random.below(UInt64(2 * stride - 1)))
        // A border at a template would lie among the future keys of its sequence (Rule S15).
        let keys = LoadMeter.keys(of: body).map { AppendedKey(template: $0)?.sequence.lower ?? $0 }
        guard let lowest = keys.min(), let highest = keys.max() else { return }
        func beginning(_ key: Bytes) -> Bytes { key[0..<min(key.count, keyBytesMax)].compacted() }
        samples.add(beginning(lowest)...beginning(highest))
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

    private static func keys(of body: RequestBody) -> [Bytes] {
        switch body {
        case .get(let key, _, _), .lifetime(let key, _): return [key]
        case .getMany(let keys, _, _): return keys
        // Most scans end at their limit, so only their start is known.
        case .scan(let scan): return scan.isReversed ? [scan.to].compactMap { $0 } : [scan.from]
        case .write(let command):
            var reader = ByteReader(command)
            // The node refuses a malformed command later.
            guard let operation = (try? Command(from: &reader))?.operation else { return [] }
            guard let steps = operation.steps else { return keys(of: operation) }
            return steps.conditions.map(\.key) + steps.scanned.map(\.lower)
                + (steps.then + steps.else).flatMap(keys)
        default: return []
        }
    }

    private static func keys(of operation: Operation) -> [Bytes] {
        if case .deleteRange(let from, let to) = operation { return [from, to ?? from] }
        return [operation.key].compactMap { $0 }
    }
}
