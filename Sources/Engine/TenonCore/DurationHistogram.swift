/// Counts of durations, in buckets whose bounds are the powers of two from 2^-14 s (61 µs) to 16 s.
///
/// The histogram has a fixed size and allocates nothing, so the engine can count each request.
package struct DurationHistogram: Sendable {
    /// The number of buckets with an upper bound. One more bucket counts all longer durations.
    package static let boundCount = 19
    /// The first bound is a second divided by two to this power.
    private static let firstExponent: UInt64 = 14
    private static let second = TimeSpan.seconds(1).nanoseconds

    private var buckets = InlineArray<20, UInt64>(repeating: 0)
    /// The sum of all durations, in microseconds.
    package private(set) var sumMicroseconds: UInt64 = 0

    package init() {}

    /// Returns the inclusive upper bound of a bucket, rounded down to nanoseconds.
    package static func bound(of bucket: Int) -> TimeSpan {
        TimeSpan(nanoseconds: (second << bucket) >> firstExponent)
    }

    /// The number of durations in a bucket, from 0 to ``boundCount``.
    package subscript(bucket: Int) -> UInt64 { buckets[bucket] }

    /// The number of all durations.
    package var count: UInt64 { buckets.indices.reduce(0) { $0 &+ buckets[$1] } }

    /// Counts a duration, `times` times. - Complexity: O(1).
    package mutating func record(_ span: TimeSpan, times: UInt64 = 1) {
        let nanoseconds = min(max(span.nanoseconds, 1), 32 * Self.second)
        let firstBoundsBelow = ((nanoseconds << Self.firstExponent) - 1) / Self.second
        buckets[UInt64.bitWidth - firstBoundsBelow.leadingZeroBitCount] &+= times
        sumMicroseconds &+= span.nanoseconds / 1_000 &* times
    }

    /// Adds all durations of `other`.
    package mutating func add(_ other: DurationHistogram) {
        for bucket in buckets.indices { buckets[bucket] &+= other.buckets[bucket] }
        sumMicroseconds &+= other.sumMicroseconds
    }

    /// Returns the durations that were counted after the state `earlier`.
    package func since(_ earlier: DurationHistogram) -> DurationHistogram {
        var rest = self
        for bucket in buckets.indices {
            rest.buckets[bucket] -= min(buckets[bucket], earlier.buckets[bucket])
        }
        rest.sumMicroseconds -= min(sumMicroseconds, earlier.sumMicroseconds)
        return rest
    }

    /// Estimates the duration that `percent` of all durations do not exceed; nil if the histogram
    /// is empty. The estimate assumes that the durations of a bucket are spread evenly.
    package func percentile(_ percent: Int) -> TimeSpan? {
        var rank = (count * UInt64(percent) + 99) / 100
        guard rank > 0 else { return nil }
        for bucket in 0..<Self.boundCount {
            guard rank <= buckets[bucket] else {
                rank -= buckets[bucket]
                continue
            }
            let lower = bucket == 0 ? 0 : Self.bound(of: bucket - 1).nanoseconds
            let width = Self.bound(of: bucket).nanoseconds - lower
            return TimeSpan(nanoseconds: lower + width * (rank * 1_024 / buckets[bucket]) / 1_024)
        }
        return Self.bound(of: Self.boundCount - 1)
    }
}
