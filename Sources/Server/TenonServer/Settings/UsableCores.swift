internal import FoundationEssentials

/// Finds out how many cores this process may use.
struct UsableCores {
    /// Returns the text of a file of the kernel; nil if there is no such file.
    var textOfFile: (String) -> String? = { try? String(contentsOfFile: $0, encoding: .utf8) }

    /// The cores of the affinity mask, or the smallest quota of a control group if that is less. A
    /// fraction of a core does not count. At least 1.
    var count: Int { max(1, thousandths / 1_000) }

    /// The same in thousandths of a core, with fractions. 0 if the kernel does not tell.
    var thousandths: Int { quotas.reduce(allowed * 1_000, min) }

    /// The cores that are both in the affinity mask and online.
    private var allowed: Int {
        let label = "Cpus_allowed_list:"
        let line = lines(of: "/proc/self/status").first { $0.hasPrefix(label) }
        let lists = [
            line?.dropFirst(label.count), lines(of: "/sys/devices/system/cpu/online").first,
        ]
        .compactMap { $0.map(Self.cores) }
        return lists.reduce(lists.first ?? []) { $0.intersection($1) }.count
    }

    /// Parses a list such as `0-3,8`.
    private static func cores(in list: Substring) -> Set<Int> {
        var cores: Set<Int> = []
        for item in list.split(separator: ",") {
            let ends = item.split { !$0.isNumber }.compactMap { Int($0) }
            if let low = ends.min(), let high = ends.max() { cores.formUnion(low...high) }
        }
        return cores
    }

    /// The quotas of the process's control groups and of all their parents, in thousandths.
    private var quotas: [Int] {
        ControlGroups(textOfFile: textOfFile)
            .numbers(of: "cpu", v1: ["cpu.cfs_quota_us", "cpu.cfs_period_us"], v2: ["cpu.max"])
            .compactMap { $0.count == 2 ? $0[0] * 1_000 / $0[1] : nil }
    }

    private func lines(of path: String) -> [Substring] {
        (textOfFile(path) ?? "").split(separator: "\n")
    }
}
