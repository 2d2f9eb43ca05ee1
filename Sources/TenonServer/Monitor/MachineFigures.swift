internal import FoundationEssentials
internal import Glibc
internal import Synchronization

/// Reads the figures of the machine that need a look into a file system. Any thread except an event
/// loop may use it.
final class MachineFigures: Sendable {
    /// The counter of the first processor's energy, in microjoules. It wraps after some minutes.
    private static let energyPath = "/sys/class/powercap/intel-rapl:0/energy_uj"

    private let dataFolder: String
    private let energy = Mutex<(last: UInt64?, total: UInt64)>((nil, 0))

    init(dataFolder: String) { self.dataFolder = dataFolder }

    /// The size of the data folder's file system in bytes; 0 after an error.
    var diskSizeBytes: UInt64 {
        var figures = statvfs()
        guard unsafe statvfs(dataFolder, &figures) == 0 else { return 0 }
        return UInt64(figures.f_blocks) * UInt64(figures.f_frsize)
    }

    /// The number of open file descriptors; 0 after an error.
    var openFiles: Int {
        (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd"))?.count ?? 0
    }

    /// Returns the energy since the first call, in microjoules; 0 if the machine does not report
    /// it. The period in which the counter has wrapped is left out.
    func readEnergy() -> UInt64 {
        guard let text = try? String(contentsOfFile: Self.energyPath, encoding: .utf8),
            let current = UInt64(text.filter(\.isNumber))
        else { return 0 }
        return energy.withLock { energy in
            energy = (current, energy.total + current - min(current, energy.last ?? current))
            return energy.total
        }
    }
}
