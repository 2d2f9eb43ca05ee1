import TenonBackup
import TenonCore

/// A target in memory, which can fail.
actor MemoryTarget: BackupTarget {
    nonisolated let description = "memory"
    private(set) var files: [String: Bytes] = [:]
    /// The number of changes that still succeed; nil if all do.
    private var changesLeft: Int?
    /// Whether the first failed change takes effect, as if only its answer were lost.
    private var losesAnswer = false
    private var listedMax = Int.max
    private var manifestReads = 0
    private var dataReads = 0
    private var allowsRemovals = true
    private var unreadable: String?

    func failReads(of name: String?) { unreadable = name }
    func forbidRemovals() { allowsRemovals = false }
    func replaceAll(with files: [String: Bytes]) { self.files = files }
    func cutLists(after count: Int) { listedMax = count }

    /// Returns the number of manifests that were read since the last call.
    func takeManifestReads() -> Int { exchange(&manifestReads, with: 0) }

    /// Returns the number of reads of data files since the last call.
    func takeDataReads() -> Int { exchange(&dataReads, with: 0) }

    func fail(after changes: Int?, losingAnswer: Bool = false) {
        (changesLeft, losesAnswer) = (changes, losingAnswer)
    }

    func set(_ name: String, to bytes: Bytes?) throws {
        guard changesLeft != 0 else {
            if losesAnswer { files[name] = bytes }
            losesAnswer = false
            throw BackupError(.target, "the target is full")
        }
        changesLeft = changesLeft.map { $0 - 1 }
        files[name] = bytes
    }

    func write(_ name: String, _ bytes: Bytes) throws { try set(name, to: bytes) }
    func remove(_ name: String) throws {
        guard allowsRemovals else { throw BackupError(.refused, "the store only appends") }
        try set(name, to: nil)
    }
    func list(_ folder: String) -> [String] {
        Array(files.keys.filter { $0.hasPrefix(folder + "/") }.sorted().prefix(listedMax))
    }

    func read(_ name: String, from offset: Int, count: Int) throws -> Bytes? {
        guard name != unreadable else { throw BackupError(.target, "cannot read \(name)") }
        if name.hasPrefix("manifests/") { manifestReads += 1 }
        if name.hasPrefix("data/") { dataReads += 1 }
        return files[name].map { $0[min(offset, $0.count)..<min(offset + count, $0.count)] }
    }
}
