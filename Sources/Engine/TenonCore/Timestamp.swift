/// A version: a number that increases with every write of a tablet (Rule S1).
///
/// The upper 48 bits are the time of the write in Unix milliseconds. The lower 16 bits are a
/// counter.
///
/// Source: Kulkarni et al., "Logical physical clocks", 2014.
public struct Timestamp: NumericIdentifier {
    /// The version as a number.
    public let rawValue: UInt64
    /// Creates a version from its number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// The version before all others.
    @inlinable public static var zero: Self { Timestamp(0) }
    /// The version after all others. Inside a store, a read at this version returns the newest
    /// value. A client's read at this version fails: to get the newest value, omit the version.
    @inlinable public static var newest: Self { Timestamp(UInt64.max) }

    /// The number of bits of the counter.
    @inlinable static var logicalBitCount: Int { 16 }

    /// Creates the first version of a millisecond.
    @inlinable package init(_ wall: WallTime) {
        rawValue = wall.milliseconds << Timestamp.logicalBitCount
    }

    /// The time of the version, without the counter.
    @inlinable package var wallTime: WallTime {
        WallTime(milliseconds: rawValue >> Timestamp.logicalBitCount)
    }

    @inlinable package func advanced(by steps: UInt64) -> Timestamp { Timestamp(rawValue + steps) }

    /// The version before this one; ``zero`` stays zero.
    @inlinable package var previous: Timestamp { Timestamp(max(1, rawValue) - 1) }

    /// Returns the version that is earlier by `span`, but at least ``zero``.
    package func earlier(by span: TimeSpan) -> Timestamp {
        let steps = (span.nanoseconds / 1_000_000) << Timestamp.logicalBitCount
        return Timestamp(rawValue > steps ? rawValue - steps : 0)
    }
}

extension Timestamp: Codable {
    /// Decodes a version from its decimal text.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let number = UInt64(try container.decode(String.self)) else {
            throw Swift.DecodingError.dataCorruptedError(
                in: container, debugDescription: "a version must be a decimal number as text")
        }
        self.init(number)
    }

    /// Encodes the version as decimal text, because JavaScript would round a number of this size.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}

/// Assigns versions to the writes of a tablet, on the tablet's leader.
///
/// - Invariant: Each new version is above all versions that the clock has assigned or observed
///   (Rule S1).
package struct HybridClock: Sendable {
    /// The highest version that the clock has assigned or observed.
    package private(set) var last: Timestamp

    package init(last: Timestamp) { self.last = last }

    /// Notes a version from elsewhere, for example of an applied entry or of a read.
    package mutating func observe(_ timestamp: Timestamp) {
        last = max(last, timestamp)
    }

    /// Reserves `count` consecutive versions and returns the first. The first version is the wall
    /// time, or the successor of ``last`` if that is higher.
    package mutating func reserve(_ count: Int, at wall: WallTime) -> Timestamp {
        precondition(count > 0, "a reservation of \(count) timestamps")
        let first = max(last.next, Timestamp(wall))
        last = first.advanced(by: UInt64(count - 1))
        return first
    }
}
