import ArgumentParser
package import TenonCore
import TenonText

/// A length of time on the command line: `500ms`, `5s`, `2m`, `1h`. A number without a unit is in
/// seconds.
package struct TimeOption: ExpressibleByArgument, Hashable, Sendable {
    package let span: TimeSpan

    /// Reads the lifetime of a value, which can be longer than other times.
    package static func lifetime(_ text: String) throws -> TimeSpan {
        let full = Double(text) == nil ? text : text + "s"
        guard let span = TimeSpan(text: full, atMost: Limits.lifetimeMax) else {
            throw ValidationError("Use a time from 1ms to 100y, such as 30s, 1h30m, 90d or 7y.")
        }
        return span
    }

    package init?(argument: String) {
        // A text with a unit gets no second one: `m` would become `ms`.
        let isPlainNumber = Double(argument) != nil
        guard let span = TimeSpan(text: isPlainNumber ? argument + "s" : argument) else {
            return nil
        }
        self.span = span
    }

    package var duration: Duration { .milliseconds(span.wholeMilliseconds) }
}
