/// HTML or SVG. Only literals contain markup: an interpolated string always stays text.
///
///     let cell: Markup = "<td>\(name)</td>"
package struct Markup: ExpressibleByStringInterpolation, Sendable {
    package let text: String

    package init(stringLiteral text: StaticString) { self.text = text.description }
    package init(stringInterpolation: StringInterpolation) { text = stringInterpolation.text }

    /// The parts of a literal.
    package struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var text = ""

        package init(literalCapacity: Int, interpolationCount: Int) {}

        package mutating func appendLiteral(_ literal: StaticString) { text += literal.description }
        package mutating func appendInterpolation(_ number: Int) { text += String(number) }
        package mutating func appendInterpolation(_ markup: Markup) { text += markup.text }

        package mutating func appendInterpolation(_ parts: [Markup]) {
            text += parts.map(\.text).joined(separator: "\n")
        }

        /// Appends text. Invisible characters could disguise a command, so they become visible.
        package mutating func appendInterpolation(_ words: String) {
            for scalar in words.unicodeScalars {
                switch scalar {
                case "&", "<", ">", "\"", "'": text += "&#\(scalar.value);"
                case "\n", "\t": text.unicodeScalars.append(scalar)
                default:
                    let isHidden =
                        scalar.properties.isNoncharacterCodePoint
                        || [.control, .format].contains(scalar.properties.generalCategory)
                    text.unicodeScalars.append(isHidden ? "\u{FFFD}" : scalar)
                }
            }
        }
    }
}
