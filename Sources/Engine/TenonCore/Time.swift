/// A moment on a node's monotonic clock, in nanoseconds since an arbitrary start.
@usableFromInline package struct Instant: Hashable, Comparable, Sendable {
    @usableFromInline package let nanoseconds: UInt64

    @inlinable package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }
    @inlinable package static var zero: Self { Instant(nanoseconds: 0) }
    @inlinable package static var distantFuture: Self { Instant(nanoseconds: .max) }

    @inlinable package static func < (left: Instant, right: Instant) -> Bool {
        left.nanoseconds < right.nanoseconds
    }
    /// Adds a span. The result saturates at ``distantFuture``.
    @inlinable package static func + (instant: Instant, span: TimeSpan) -> Instant {
        let (sum, overflow) = instant.nanoseconds.addingReportingOverflow(span.nanoseconds)
        return Instant(nanoseconds: overflow ? .max : sum)
    }
    /// Returns the time from `earlier` to this moment; zero if `earlier` is later.
    @inlinable package func since(_ earlier: Instant) -> TimeSpan {
        TimeSpan(
            nanoseconds: nanoseconds > earlier.nanoseconds
                ? nanoseconds - earlier.nanoseconds : 0)
    }
}

/// A length of time in nanoseconds, never negative.
@usableFromInline package struct TimeSpan: Hashable, Comparable, Sendable {
    @usableFromInline package let nanoseconds: UInt64

    @inlinable package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }
    @inlinable package static var zero: Self { TimeSpan(nanoseconds: 0) }
    @inlinable package static func microseconds(_ count: Int) -> TimeSpan {
        TimeSpan(nanoseconds: UInt64(count) * 1_000)
    }
    @inlinable package static func milliseconds(_ count: Int) -> TimeSpan {
        TimeSpan(nanoseconds: UInt64(count) * 1_000_000)
    }
    package static func days(_ count: Int) -> TimeSpan { .seconds(86_400 * count) }
    @inlinable package static func seconds(_ count: Int) -> TimeSpan {
        TimeSpan(nanoseconds: UInt64(count) * 1_000_000_000)
    }
    @inlinable package var wholeMilliseconds: Int { Int(nanoseconds / 1_000_000) }
    @inlinable package static func < (left: TimeSpan, right: TimeSpan) -> Bool {
        left.nanoseconds < right.nanoseconds
    }
    @inlinable package static func + (left: TimeSpan, right: TimeSpan) -> TimeSpan {
        TimeSpan(nanoseconds: left.nanoseconds + right.nanoseconds)
    }
    /// Multiplies a span. The result saturates at the longest span.
    @inlinable package static func * (span: TimeSpan, factor: Int) -> TimeSpan {
        let (product, overflow) = span.nanoseconds.multipliedReportingOverflow(by: UInt64(factor))
        return TimeSpan(nanoseconds: overflow ? .max : product)
    }
    @inlinable package static func / (span: TimeSpan, divisor: Int) -> TimeSpan {
        TimeSpan(nanoseconds: span.nanoseconds / UInt64(divisor))
    }
}

/// A moment in Unix time, in milliseconds. The value can come from one clock, which may be wrong,
/// or from the agreed clock (Rule S2).
@usableFromInline package struct WallTime: Hashable, Comparable, Sendable {
    @usableFromInline package let milliseconds: UInt64

    @inlinable package init(milliseconds: UInt64) { self.milliseconds = milliseconds }
    @inlinable package static func < (left: WallTime, right: WallTime) -> Bool {
        left.milliseconds < right.milliseconds
    }
}

/// The clocks of a machine. The server reads them and passes an `Instant` to the engine with each
/// event, so the engine itself has no clock.
package protocol Clock: Sendable {
    /// The monotonic clock.
    var now: Instant { get }
    /// The wall clock, which may jump.
    var wallTime: WallTime { get }
}

/// A random number generator with a seed (SplitMix64). Equal seeds give equal sequences on every
/// machine.
///
/// Source: Steele, Lea, Flood, "Fast splittable pseudorandom number generators", 2014.
package struct SeededGenerator: RandomNumberGenerator, Sendable {
    private var state: UInt64

    package init(seed: UInt64) { state = seed }

    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }

    /// Returns a number below `bound`, which must not be 0. The bias is below 2^-32 for bounds
    /// below 2^32.
    package mutating func below(_ bound: UInt64) -> UInt64 {
        precondition(bound > 0, "a random number below 0")
        return next().multipliedFullWidth(by: bound).high
    }
}

extension WallTime {
    /// The end date of a right without an end: the first moment of the year 10000.
    @inlinable package static var never: Self { WallTime(milliseconds: 253_402_300_800_000) }

    /// Returns the time after `span`, but at most ``never``.
    package func later(by span: TimeSpan) -> WallTime {
        min(.never, WallTime(milliseconds: milliseconds + UInt64(span.wholeMilliseconds)))
    }
}
