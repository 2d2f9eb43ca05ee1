internal import FoundationEssentials

/// `Codable` types as JSON text, with their keys in alphabetical order.
///
/// Use this form for the results of commands, and for small files. The answers of nodes and the
/// rows of streams are ``JSON`` values, which are several times faster to write.
package enum JSONText {
    /// - Parameter pretty: Whether each member is on a separate line.
    package static func encode(
        _ value: some Encodable, pretty: Bool
    ) throws(JSONError) -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting =
            pretty
            ? [.sortedKeys, .withoutEscapingSlashes, .prettyPrinted]
            : [.sortedKeys, .withoutEscapingSlashes]
        do {
            return String(decoding: try encoder.encode(value), as: UTF8.self)
        } catch {
            throw JSONError("cannot be written as JSON: \(error)")
        }
    }
}
