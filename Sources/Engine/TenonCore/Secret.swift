/// Bytes that must never appear in a log, an error or a status. The value prints as `<secret>`.
package struct Secret: Hashable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The bytes. Each use of this property is a place that a reviewer should look at.
    package let revealed: Bytes

    package init(_ bytes: Bytes) { revealed = bytes }

    /// The value that stands for a missing secret.
    package static let empty = Secret(Bytes())

    package var description: String { "<secret>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}
