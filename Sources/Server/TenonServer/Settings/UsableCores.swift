internal import FoundationEssentials

/// Finds out how many cores this process may use.
struct UsableCores {
    /// Returns the text of a file of the kernel; nil if there is no such file.
    var textOfFile: (String) -> String? = { try? String(contentsOfFile: $0, encoding: .utf8) }

    /// The cores of the affinity mask, or the smallest quota of a control group if that is less. A
    /// fraction of a core does not count. At least 1.
    var count: Int { max(1, quotas.reduce(allowed, min)) }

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

    /// The quotas of the process's control groups and of all their parents, in cores.
    private var quotas: [Int] {
        lines(of: "/proc/self/cgroup").flatMap { line -> [Int] in
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { return [] }
            let isVersion1 = fields[1].split(separator: ",").contains("cpu")
            guard isVersion1 || fields[1].isEmpty else { return [] }
            let root = isVersion1 ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup"
            let files = isVersion1 ? ["cpu.cfs_quota_us", "cpu.cfs_period_us"] : ["cpu.max"]
            let path = fields[2].split(separator: "/")
            return (0...path.count).compactMap { depth in
                let folder = path.prefix(depth).reduce(root) { "\($0)/\($1)" }
                return quota(in: files.map { "\(folder)/\($0)" })
            }
        }
    }

    /// Reads a quota and its period; nil if the group has no quota.
    private func quota(in files: [String]) -> Int? {
        let words = files.flatMap { (textOfFile($0) ?? "").split(whereSeparator: \.isWhitespace) }
        let numbers = words.compactMap { Int($0) }.filter { $0 > 0 }
        return numbers.count == 2 ? numbers[0] / numbers[1] : nil
    }

    private func lines(of path: String) -> [Substring] {
        (textOfFile(path) ?? "").split(separator: "\n")
    }
}
