import ArgumentParser
import TenonTerminal
import TenonWire

/// The value of `--split-above`: a size, `never` or `auto`.
struct SplitBound: ExpressibleByArgument {
    private static let automatic = "auto"

    let bytes: UInt64

    init(of keyspace: Directory.Keyspace) { bytes = keyspace.splitAboveBytes }

    init?(argument: String) {
        if argument == SplitBound.automatic {
            bytes = Directory.Keyspace.splitAboveAutomatic
        } else if let size = SizeOption(argument: argument) {
            bytes = size.bytes
        } else {
            return nil
        }
    }

    /// The value in the form that the command line accepts.
    var text: String {
        bytes == Directory.Keyspace.splitAboveAutomatic
            ? SplitBound.automatic : SizeOption(bytes: bytes).text
    }
}
