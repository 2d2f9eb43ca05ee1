internal import FoundationEssentials

/// The control groups of this process, with which a container or a service limits it.
struct ControlGroups {
    /// Returns the text of a file of the kernel; nil if there is no such file.
    var textOfFile: (String) -> String? = { try? String(contentsOfFile: $0, encoding: .utf8) }

    /// The smallest limit of memory in bytes; nil without a limit.
    var memoryBytes: Int? {
        let limits = numbers(
            of: "memory", v1: ["memory.limit_in_bytes", "memory.stat"],
            v2: ["memory.max", "memory.high"])
        // Version 1 has a huge number for "no limit".
        return limits.joined().filter { $0 < 1 << 60 }.min()
    }

    /// Returns the positive numbers in some files, for each group and each of its parents.
    func numbers(of controller: Substring, v1: [String], v2: [String]) -> [[Int]] {
        (textOfFile("/proc/self/cgroup") ?? "").split(separator: "\n").flatMap { line -> [[Int]] in
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { return [] }
            let isVersion1 = fields[1].split(separator: ",").contains(controller)
            guard isVersion1 || fields[1].isEmpty else { return [] }
            let root = isVersion1 ? "/sys/fs/cgroup/\(controller)" : "/sys/fs/cgroup"
            let path = fields[2].split(separator: "/")
            return (0...path.count).map { depth in
                let folder = path.prefix(depth).reduce(root) { "\($0)/\($1)" }
                return (isVersion1 ? v1 : v2).flatMap { numbers(in: "\(folder)/\($0)") }
            }
        }
    }

    private func numbers(in path: String) -> [Int] {
        var words = (textOfFile(path) ?? "").split(whereSeparator: \.isWhitespace)[...]
        if path.hasSuffix("/memory.stat") {
            // Only this line shows the limit of a parent that a container cannot see.
            words = words.drop { $0 != "hierarchical_memory_limit" }.prefix(2)
        }
        return words.compactMap { Int($0) }.filter { $0 > 0 }
    }
}
