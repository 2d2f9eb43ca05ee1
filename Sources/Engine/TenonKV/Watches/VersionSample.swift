internal import TenonCore

/// An estimate of how the bytes of a backlog are spread over its versions, in bounded memory.
///
/// The sample has the version of one byte in every ``gap`` bytes.
struct VersionSample: Sendable {
    /// The number of versions at which the sample drops every second one.
    private static let countMax = 2_048

    private var versions: [Timestamp] = []
    private var gap = 256
    /// The bytes since the last sampled byte.
    private var unsampled = 0

    /// The size of all changes.
    var totalBytes: Int { versions.count * gap + unsampled }
    /// The memory of the sample, in bytes.
    var ownBytes: Int { versions.count * MemoryLayout<Timestamp>.stride }

    /// Adds a change. Changes may come in any order.
    mutating func add(bytes: Int, at version: Timestamp) {
        unsampled += bytes
        while unsampled >= gap {
            unsampled -= gap
            versions.append(version)
            guard versions.count == Self.countMax else { continue }
            versions = stride(from: 1, to: Self.countMax, by: 2).map { versions[$0] }
            gap *= 2
        }
    }

    /// Returns the first changes above `version` that have at most about `bytesMax`.
    ///
    /// - Returns: their size, and their last version; nil for the version if no change is left out.
    func span(after version: Timestamp, bytesMax: Int) -> (bytes: Int, end: Timestamp?) {
        let later = versions.filter { $0 > version }
        let count = max(1, bytesMax / gap)
        guard later.count > count else { return (later.count * gap, nil) }
        return (count * gap, later.sorted()[count - 1])
    }
}
