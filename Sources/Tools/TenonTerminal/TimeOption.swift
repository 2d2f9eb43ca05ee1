import ArgumentParser
package import TenonCore
import TenonText

/// A length of time on the command line: `500ms`, `5s`, `2m`, `1h`. A number without a unit is in
/// seconds.
package struct TimeOption: ExpressibleByArgument, Hashable, Sendable {
    package let span: TimeSpan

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
