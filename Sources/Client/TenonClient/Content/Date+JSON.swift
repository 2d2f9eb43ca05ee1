internal import FoundationEssentials

extension Date {
    private static let style = ISO8601FormatStyle(includingFractionalSeconds: true)

    /// The nearest millisecond since 1970. A date has the same one after a round trip through JSON.
    var unixMilliseconds: Int64 {
        Int64(exactly: (timeIntervalSince1970 * 1_000).rounded()) ?? (self < .now ? .min : .max)
    }

    /// Writes a date as text of RFC 3339, which programs in all languages can read.
    static let encodingAsText = JSONEncoder.DateEncodingStrategy.custom { date, encoder in
        // The style cuts the fraction off, so the date must not lie just below its millisecond.
        let rounded = Date(timeIntervalSince1970: (Double(date.unixMilliseconds) + 0.25) / 1_000)
        try style.format(rounded).encode(to: encoder)
    }

    /// Whether a text of RFC 3339 names an existing time, and ends with its zone. The parser alone
    /// would take the 31st of February for a day in March.
    static func isExact(_ text: String) -> Bool {
        guard let time = text.firstIndex(of: "T") else { return false }
        let rest = text[time...].drop { !".Z+-".contains($0) }
        let local = String(text[..<rest.startIndex]) + "Z"
        let zone = rest.drop { $0 == "." || $0.isNumber }
        return (try? Date(local, strategy: .iso8601))?.formatted(.iso8601) == local
            && (zone == "Z" || zone.count == 6 && zone.dropLast(2).last == ":")
    }

    /// Reads a date as text, or as Foundation's seconds since 2001.
    static let decodingBothForms = JSONDecoder.DateDecodingStrategy.custom { decoder in
        guard let text = try? String(from: decoder) else { return try Date(from: decoder) }
        return try (try? style.parse(text)) ?? ISO8601FormatStyle().parse(text)
    }
}
