import FoundationEssentials
import Glibc

/// The memory of this process, as the kernel reports it in `/proc/self/statm`.
package struct ProcessMemory: Sendable {
    package let virtualBytes: UInt64
    package let residentBytes: UInt64

    /// Reads the present figures; nil if `/proc` is not mounted. This touches no disk.
    package init?() {
        let text = try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8)
        guard let pages = text?.split(separator: " ").compactMap({ UInt64($0) }), pages.count >= 2
        else { return nil }
        virtualBytes = pages[0] * UInt64(getpagesize())
        residentBytes = pages[1] * UInt64(getpagesize())
    }
}
