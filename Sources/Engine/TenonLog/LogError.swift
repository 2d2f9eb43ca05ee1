package import TenonCore

/// The reason why the log refused a call. The log stays usable only after ``full`` and
/// ``tooLarge(bytes:bound:)``.
package enum LogError: Error, Hashable, Sendable {
    /// The reserve is used up, or the disk has no free space. The log has written none of the
    /// append's records, so the caller may repeat the append. If the reserve is used up, the
    /// tablets in ``LogStatus/oldestSegmentTablets`` must first trim their logs. Clients get the
    /// refusal `diskFull` (Rule L6).
    case full
    /// An entry or a metadata value that fits into no batch. The caller's own bounds are wrong.
    case tooLarge(bytes: Int, bound: Int)
    /// The disk failed a write, a sync or a read. Every later call throws this error too. The
    /// process must end, because the page cache may differ from the disk (Rule L6).
    case failed(FileError)
    /// Another version of Tenon wrote the folder.
    case unsupportedFormat(version: UInt16)
    /// The folder belongs to another cell, or has another segment size.
    case foreign(String)
    /// A setting is out of its bounds.
    case configuration(String)
    /// The keyring does not open the log, or lacks its current key. No file has changed.
    case key(KeyError)
}

extension LogError: CustomStringConvertible {
    /// The cause and the remedy, for an operator.
    package var description: String {
        switch self {
        case .full: "there is no room: free space on its disk"
        case .tooLarge(let bytes, let bound):
            "an entry of \(bytes) B, over the bound of \(bound): a defect, please report it"
        case .failed(let error): "\(error): look at the disk before the node starts again"
        case .unsupportedFormat(let version):
            "it has format \(version), which this program does not know: start the program that "
                + "wrote it"
        case .foreign(let difference):
            "it was made otherwise (\(difference)): start it with the same settings"
        case .key(let error): "\(error): start the node with its own keys"
        case .configuration(let problem): "a setting is out of its bounds: \(problem)"
        }
    }
}
