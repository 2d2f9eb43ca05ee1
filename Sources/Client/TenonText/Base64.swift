internal import FoundationEssentials
package import TenonCore

/// Base64 with the standard alphabet and padding, for bytes that are not UTF-8.
///
/// Source: RFC 4648, section 4.
package enum Base64 {
    /// Returns the base64 text of `bytes`.
    package static func encode(_ bytes: Bytes) -> String {
        Data(bytes.array).base64EncodedString()
    }

    /// Returns the length of the base64 text of `count` bytes.
    package static func length(ofBytes count: Int) -> Int { (count + 2) / 3 * 4 }

    /// Decodes like ``decode(_:)``, but does not read a text that is too long for `bytesMax` bytes.
    package static func decode(_ text: String, bytesMax: Int) -> Bytes? {
        guard text.utf8.count <= length(ofBytes: bytesMax) else { return nil }
        return decode(text).flatMap { $0.count <= bytesMax ? $0 : nil }
    }

    /// Returns the bytes of a base64 text; nil if the text is invalid. A text is invalid if it has
    /// a foreign character, missing padding, or bits beyond the last byte.
    package static func decode(_ text: String) -> Bytes? {
        // Foundation also accepts invalid texts, for example "====" as one byte. So the code
        // encodes the result again, and compares the texts.
        guard let data = Data(base64Encoded: text), data.base64EncodedString() == text else {
            return nil
        }
        return Bytes(Array(data))
    }
}
