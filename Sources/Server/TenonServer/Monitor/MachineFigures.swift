internal import Dispatch
internal import FoundationEssentials
internal import Glibc
internal import Synchronization
internal import TenonCore

/// Reads the figures of the machine that need a look into a file system.
final class MachineFigures: Sendable {
    /// The figures that can wait for a device. Each is 0 after an error.
    struct Reading: Sendable {
        var diskSizeBytes: UInt64
        var diskFreeBytes: UInt64
        var energyMicrojoules: UInt64
    }

    /// The counter of the first processor's energy, in microjoules. It wraps after some minutes.
    private static let energyPath = "/sys/class/powercap/intel-rapl:0/energy_uj"

    private let dataDirectory: String
    private let energy = Locked<(last: UInt64?, total: UInt64)>((nil, 0))
    private let freeBytes: @Sendable () throws -> Int
    private let reader = DispatchQueue(label: "tenon.machine")
    private let isReading = Atomic(false)

    /// - Parameter freeBytes: returns the free space for the data folder, and may block.
    init(dataDirectory: String, freeBytes: @escaping @Sendable () throws -> Int) {
        self.dataDirectory = dataDirectory
        self.freeBytes = freeBytes
    }

    /// Takes a reading on another thread, and calls `done` there (Rule S9). Does nothing while an
    /// earlier reading waits for the disk.
    func read(_ done: @escaping @Sendable (Reading) -> Void) {
        guard !isReading.exchange(true, ordering: .relaxed) else { return }
        reader.async { [self] in
            let reading = Reading(
                diskSizeBytes: diskSizeBytes, diskFreeBytes: UInt64((try? freeBytes()) ?? 0),
                energyMicrojoules: readEnergy())
            isReading.store(false, ordering: .relaxed)
            done(reading)
        }
    }

    /// The size of the data folder's file system in bytes; 0 after an error.
    private var diskSizeBytes: UInt64 {
        var figures = statvfs()
        guard unsafe statvfs(dataDirectory, &figures) == 0 else { return 0 }
        return UInt64(figures.f_blocks) * UInt64(figures.f_frsize)
    }

    /// The number of open file descriptors; 0 after an error. Too slow for the node's event loop.
    var openFiles: Int {
        (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd"))?.count ?? 0
    }

    /// Returns the energy since the first call, in microjoules; 0 if the machine does not report
    /// it. The period in which the counter has wrapped is left out.
    private func readEnergy() -> UInt64 {
        guard unsafe access(Self.energyPath, R_OK) == 0,
            let text = try? String(contentsOfFile: Self.energyPath, encoding: .utf8),
            let current = UInt64(text.filter(\.isNumber))
        else { return 0 }
        return energy.withLock { energy in
            energy = (current, energy.total + current - min(current, energy.last ?? current))
            return energy.total
        }
    }
}
