import ArgumentParser
import TenonCore
import TenonText

/// A length of time on the command line: `500ms`, `5s`, `2m`, `1h`. A number without a unit is in
/// seconds.
struct TimeOption: ExpressibleByArgument, Hashable, Sendable {
    let span: TimeSpan

    init?(argument: String) {
        // A text with a unit gets no second one: `m` would become `ms`.
        let isPlainNumber = Double(argument) != nil
        guard let span = TimeSpan(text: isPlainNumber ? argument + "s" : argument) else {
            return nil
        }
        self.span = span
    }

    var duration: Duration { .milliseconds(span.wholeMilliseconds) }
}
