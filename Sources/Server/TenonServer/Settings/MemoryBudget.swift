/// The memory of a node (`--memory-bytes`), divided among its uses.
///
/// The block cache gets its own setting, or an eighth of the budget. The rest has eight parts:
///
///     4  memtables and log entries        1  answers that clients have not read
///     1  requests without an answer       ½  replicas: indexes, sessions and recent changes
///     1  incomplete frames of clients     ¼  values of HTTP requests, ¼ the program and merges
///
/// Larger indexes and sessions take their memory from the cache and the memtables. In a small
/// budget, the program and merges take theirs from the memtables.
struct MemoryBudget: Hashable, Sendable {
    /// The smallest part, in bytes. It holds the largest write.
    private static let partBytesMin = 14 << 20
    /// The memory that the program and a merge need with any budget, in bytes.
    private static let programBytes = 24 << 20

    /// The budget of a node without settings for its memory: 2 GiB.
    static let standard = MemoryBudget(cacheBytes: 256 << 20, partBytes: 224 << 20)

    let cacheBytes: Int
    private let partBytes: Int
    /// The memory at which the kernel ends or slows the process; nil without a limit.
    private var limitBytes: Int?

    var writeBytes: Int { 4 * partBytes - max(0, Self.programBytes - partBytes / 4) }
    var requestBytes: Int { partBytes }
    var incompleteFrameBytes: Int { partBytes }
    var replicaBytes: Int { partBytes / 2 }
    var answerBytes: Int { partBytes }
    var httpReadBytes: Int { partBytes / 4 }
    var totalBytes: Int { cacheBytes + 8 * partBytes }

    /// A warning if the limit leaves too little for the allocator, the sockets and the page cache.
    var warning: String? {
        guard let limitBytes, totalBytes > limitBytes / 3 * 2 else { return nil }
        return "memory: the budget of \(totalBytes >> 20) MiB is too large for the limit of "
            + "\(limitBytes >> 20) MiB, so the kernel may end this node: make the limit twice as "
            + "large as --memory-bytes"
    }
}

extension MemoryBudget {
    /// Divides a budget. Without `totalBytes`, the standard shares shrink to half of `limitBytes`.
    ///
    /// - Throws: ``SettingError`` if the cache leaves too little of the budget.
    init(totalBytes: Int?, cacheBytes: Int?, limitBytes: Int? = nil) throws(SettingError) {
        guard let totalBytes else {
            let half = (limitBytes ?? .max) / 2
            let fitting = (half - (cacheBytes ?? half / 8)) / 8
            let part = min(max(Self.partBytesMin, fitting), Self.standard.partBytes)
            self.init(
                cacheBytes: cacheBytes ?? part / 7 * 8, partBytes: part, limitBytes: limitBytes)
            return
        }
        let cache = cacheBytes ?? totalBytes / 8
        guard totalBytes - cache >= 8 * Self.partBytesMin else {
            throw SettingError(
                setting: "memory-bytes",
                problem: "\(totalBytes) leaves less than \((8 * Self.partBytesMin) >> 20)MiB "
                    + "beside a cache of \(cache) bytes: raise it, or lower --cache-bytes")
        }
        self.init(cacheBytes: cache, partBytes: (totalBytes - cache) / 8, limitBytes: limitBytes)
    }
}
