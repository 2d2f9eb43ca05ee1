import ArgumentParser
import TenonText

/// A size on the command line: `64KiB`, `1GiB`, or `never` for 0 bytes.
package struct SizeOption: ExpressibleByArgument, Hashable, Sendable {
    package let bytes: UInt64

    private static let never = "never"

    package init(bytes: UInt64) { self.bytes = bytes }

    package init?(argument: String) {
        guard argument != SizeOption.never else {
            bytes = 0
            return
        }
        guard let bytes = ByteSize.bytes(of: argument) else { return nil }
        self.bytes = bytes
    }

    /// The size in the form that the command line accepts.
    package var text: String { bytes > 0 ? ByteSize.text(of: bytes) : SizeOption.never }
}
