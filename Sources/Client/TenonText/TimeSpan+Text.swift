package import TenonCore

/// Lengths of time as text with a unit: `500ms`, `60s`, `1.5m`, `2h`, `30d`.
extension TimeSpan {
    /// The units, from the largest to the smallest. The search for the unit of a text starts at the
    /// end, so `500ms` matches `ms` before `s`.
    private static let units: [(suffix: String, milliseconds: Int)] = [
        ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
    ]

    /// Reads a text such as `1.5m` or `1h30m`, rounded up to milliseconds. A year has 365.25 days.
    /// Returns nil if a number has no unit, or if the length is not above 0.
    ///
    /// - Parameter most: the longest accepted length; by default about 31 years.
    package init?(text: String, atMost most: TimeSpan = .seconds(1_000_000_000)) {
        var (rest, total, smaller) = (text[...], 0.0, 0.0)
        while !rest.isEmpty {
            let units = TimeSpan.units + [("y", 31_557_600_000)]
            guard let unit = units.last(where: { rest.hasSuffix($0.suffix) }),
                Double(unit.milliseconds) > smaller
            else { return nil }
            rest.removeLast(unit.suffix.count)
            let digits = rest.suffix(rest.reversed().prefix { !"ydhms".contains($0) }.count)
            guard let count = Double(digits), count >= 0 else { return nil }
            rest.removeLast(digits.count)
            smaller = Double(unit.milliseconds)
            total += count * smaller
        }
        guard total > 0, total <= Double(most.wholeMilliseconds) else { return nil }
        self = .milliseconds(Int(total.rounded(.up)))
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
