package import FoundationEssentials
package import TenonCore

extension WallTime {
    /// Creates the time of a date; 0 for dates before 1970.
    package init(_ date: Date) {
        self.init(milliseconds: UInt64(max(0, date.timeIntervalSince1970 * 1_000)))
    }

    /// The time in UTC with milliseconds, such as `2026-01-31T08:15:00.000Z`.
    package var text: String {
        Date(timeIntervalSince1970: Double(milliseconds) / 1_000)
            .formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
    }

    /// The time in UTC with whole seconds, such as `2026-01-31T08:15:00Z`; `never` for no end.
    package var secondsText: String {
        self == .never
            ? "never"
            : Date(timeIntervalSince1970: Double(milliseconds / 1_000)).formatted(.iso8601)
    }

    /// The time in the form of HTTP, such as `Sat, 31 Jan 2026 08:15:00 GMT`.
    package var httpText: String {
        let fields = text.split { "-T.".contains($0) }
        let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(separator: " ")
        let weekdays = "Thu Fri Sat Sun Mon Tue Wed".split(separator: " ")
        let weekday = weekdays[Int(milliseconds / 86_400_000 % 7)]
        let month = months[(Int(fields[1]) ?? 1) - 1]
        return "\(weekday), \(fields[2]) \(month) \(fields[0]) \(fields[3]) GMT"
    }

    /// The time of this machine's clock.
    package static var now: WallTime { WallTime(Date()) }

    /// Reads an end date: a time such as `2027-06-30T12:00:00Z`, or the end of a day in UTC, such
    /// as `2027-06-30`. Returns nil for any other text.
    package init?(endDate text: String) {
        let isDay = !text.contains("T")
        let full = isDay ? text + "T00:00:00Z" : text
        // The parser also accepts days that do not exist, so the result must print as the same
        // text.
        guard let date = try? Date(full, strategy: .iso8601), WallTime(date).secondsText == full
        else { return nil }
        self = WallTime(date).later(by: .days(isDay ? 1 : 0))
    }
}

extension Timestamp {
    /// Reads a version, or a time with its zone, such as `2026-01-31T08:15:00Z` or
    /// `2026-01-31T16:15:00.250+08:00`. Returns nil for any other text.
    package init?(moment text: String) {
        if let number = UInt64(text) {
            guard number < Limits.numberBound else { return nil }
            self.init(number)
            return
        }
        let style = Date.ISO8601FormatStyle(includingFractionalSeconds: text.contains("."))
        // The parser also accepts days that do not exist.
        guard WallTime(endDate: String(text.prefix(10))) != nil,
            let date = try? Date(text, strategy: style)
        else { return nil }
        self.init(WallTime(date.addingTimeInterval(0.000_5)))
    }

    /// The time of the version, in the form of ``WallTime/text``; `never` for version 0.
    package var text: String { self == .zero ? "never" : wallTime.text }

    /// The time of the version as the start of a period; `the beginning` for version 0.
    package var windowStart: String { self == .zero ? "the beginning" : wallTime.text }
}
