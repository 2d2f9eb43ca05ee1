/// The memory of a node (`--memory-bytes`), divided among its uses.
///
/// The block cache gets its own setting, or an eighth of the budget. The rest has eight parts:
///
///     4  memtables and log entries        1  answers that clients have not read
///     1  requests without an answer       ½  table indexes, sessions and recent changes
///     1  incomplete frames of clients     ½  reserve for the program and for merges
///
/// Larger indexes and sessions take their memory from the cache and the memtables.
struct MemoryBudget: Hashable, Sendable {
    /// The smallest budget beside the cache, in bytes. Each part then holds two of the largest
    /// frames.
    private static let bytesBesideCacheMin = 256 << 20

    /// The budget of a node without settings for its memory: 2 GiB.
    static let standard = MemoryBudget(cacheBytes: 256 << 20, partBytes: 224 << 20)

    let cacheBytes: Int
    private let partBytes: Int

    var writeBytes: Int { 4 * partBytes }
    var requestBytes: Int { partBytes }
    var incompleteFrameBytes: Int { partBytes }
    var replicaBytes: Int { partBytes / 2 }
    var answerBytes: Int { partBytes }
}

extension MemoryBudget {
    /// Divides a budget. If only the cache is given, all other uses get their standard shares.
    ///
    /// - Throws: ``SettingError`` if the cache leaves too little of the budget.
    init(totalBytes: Int?, cacheBytes: Int?) throws(SettingError) {
        guard let totalBytes else {
            self.init(
                cacheBytes: cacheBytes ?? Self.standard.cacheBytes,
                partBytes: Self.standard.partBytes)
            return
        }
        let cache = cacheBytes ?? totalBytes / 8
        guard totalBytes - cache >= Self.bytesBesideCacheMin else {
            throw SettingError(
                setting: "memory-bytes",
                problem: "\(totalBytes) leaves less than 256MiB beside a cache of \(cache) bytes: "
                    + "raise it, or lower --cache-bytes")
        }
        self.init(cacheBytes: cache, partBytes: (totalBytes - cache) / 8)
    }
}
