internal import TenonCore

/// An entry or a range deletion that stands for a part of its table or memtable.
struct GarbageSample: Sendable {
    /// The thing that was sampled.
    enum Kind: Sendable, Equatable {
        case value
        case tombstone
        /// The range deletion at this place of its table.
        case range(Int)
    }

    let kind: Kind
    let key: [UInt8]
    let version: Timestamp
    /// The bytes that the sample stands for, on disk and in memory.
    let weight: Int
    /// The history floor from which a merge can drop the sample; nil if none is known.
    var death: Timestamp?
    /// An older table with data that this tombstone must still hide.
    var hiddenTable: TableNumber?
}

/// The weights of samples, by their fate.
struct GarbageTally {
    private(set) var total = 0
    /// Garbage that a merge can drop now.
    private(set) var reclaimable = 0
    /// Garbage that reads at or above the history floor can still see.
    private(set) var retained = 0

    mutating func add(_ weight: Int, dyingAt death: Timestamp?, floor: Timestamp) {
        total += weight
        guard let death else { return }
        if death <= floor { reclaimable += weight } else { retained += weight }
    }

    /// Returns the part of `bytes` that corresponds to `weight`.
    func share(_ weight: Int, of bytes: Int) -> Int {
        total == 0 ? 0 : bytes * (weight * 1_024 / total) / 1_024
    }

    /// Whether the garbage justifies rewriting the rest. A fifth costs four written bytes for each
    /// freed byte, so a table whose garbage still grows waits for a half.
    func isWorthPurging(isDiskShort: Bool) -> Bool {
        let parts = isDiskShort ? 32 : retained * 4 < reclaimable ? 5 : 2
        return reclaimable > 0 && reclaimable * parts >= total
    }
}

/// Samples the writes to a memtable. A write's chance grows with its size.
struct WriteSampler {
    private(set) var samples: [GarbageSample] = []
    private let gapBytes: Int
    /// Equal gaps could follow a pattern of the writes, so each gap is drawn.
    private var draws = SeededGenerator(seed: 1)
    private var nextGap: Int
    private var passed = 0

    /// - Parameter gapBytes: the mean distance between two samples.
    init(gapBytes: Int) {
        self.gapBytes = max(gapBytes, 256)
        nextGap = self.gapBytes
    }

    /// Counts a write, and returns whether the caller must pass it to `take`.
    mutating func isDue(after bytes: Int) -> Bool {
        passed += bytes
        return passed >= nextGap
    }

    mutating func take(_ key: [UInt8], at version: Timestamp, isTombstone: Bool) {
        samples.append(
            GarbageSample(
                kind: isTombstone ? .tombstone : .value, key: key, version: version,
                weight: passed, death: isTombstone ? version : nil))
        (passed, nextGap) = (0, gapBytes / 2 + Int(draws.below(UInt64(gapBytes))))
    }
}

/// Returns the earlier of two versions; nil stands for never.
func earlier(_ one: Timestamp?, _ other: Timestamp?) -> Timestamp? {
    guard let one, let other else { return one ?? other }
    return min(one, other)
}
