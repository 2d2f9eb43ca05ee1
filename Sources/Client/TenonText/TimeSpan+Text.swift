package import TenonCore

/// Lengths of time as text with a unit: `500ms`, `60s`, `1.5m`, `2h`, `30d`.
extension TimeSpan {
    /// The units, from the largest to the smallest. The search for the unit of a text starts at the
    /// end, so `500ms` matches `ms` before `s`.
    private static let units: [(suffix: String, milliseconds: Int)] = [
        ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
    ]

    /// The longest accepted length, about 31 years.
    private static let millisecondsMax = 1e12

    /// Reads a text such as `1.5m`, rounded up to milliseconds. Returns nil if the text has no
    /// unit, or if the length is not above 0.
    package init?(text: String) {
        guard let unit = TimeSpan.units.last(where: { text.hasSuffix($0.suffix) }),
            let count = Double(text.dropLast(unit.suffix.count)), count > 0,
            count * Double(unit.milliseconds) <= TimeSpan.millisecondsMax
        else { return nil }
        self = .milliseconds(Int((count * Double(unit.milliseconds)).rounded(.up)))
    }

    /// The length in the largest unit that needs no fraction: `90s`, but `2m`.
    package var text: String {
        let milliseconds = wholeMilliseconds
        let unit =
            TimeSpan.units.first {
                milliseconds >= $0.milliseconds && milliseconds % $0.milliseconds == 0
            } ?? ("ms", 1)
        return "\(milliseconds / unit.milliseconds)\(unit.suffix)"
    }

    /// Converts a duration, rounded down to nanoseconds. A negative duration becomes 0.
    package init(_ duration: Duration) {
        let (seconds, attoseconds) = duration.components
        self.init(
            nanoseconds: UInt64(max(0, seconds)) * 1_000_000_000
                + UInt64(max(0, attoseconds)) / 1_000_000_000)
    }
}
