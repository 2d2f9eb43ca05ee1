package import ArgumentParser
package import TenonCore
import TenonText

/// A length of time on the command line: `500ms`, `5s`, `2m`, `1h`.
///
/// A time always needs its unit. A person who writes `--keep 30` may mean days, and seconds would
/// delete the backups.
package struct TimeOption: ExpressibleByArgument, Hashable, Sendable {
    package let span: TimeSpan

    /// Reads the lifetime of a value, which can be longer than other times.
    package static func lifetime(_ text: String) throws -> TimeSpan {
        guard let span = TimeSpan(text: text, atMost: Limits.lifetimeMax) else {
            throw ValidationError(
                "Give a time from 1ms to 100y with its unit, such as 30s, 1h30m, 90d or 7y.")
        }
        return span
    }

    package init?(argument: String) {
        guard let span = TimeSpan(text: argument) else { return nil }
        self.span = span
    }

    fileprivate static func read(_ text: String) throws -> TimeOption {
        guard let time = TimeOption(argument: text) else {
            throw ValidationError(
                "Give a time above 0 with its unit, such as 500ms, 30s, 2h or 30d.")
        }
        return time
    }

    package var duration: Duration { .milliseconds(span.wholeMilliseconds) }
}

/// The general initializers would refuse a bare number without the reason.
extension Option {
    package init(name: NameSpecification = .long, help: ArgumentHelp) where Value == TimeOption {
        self.init(name: name, help: help, transform: TimeOption.read)
    }

    package init(name: NameSpecification = .long, help: ArgumentHelp) where Value == TimeOption? {
        self.init(name: name, help: help, transform: TimeOption.read)
    }
}
