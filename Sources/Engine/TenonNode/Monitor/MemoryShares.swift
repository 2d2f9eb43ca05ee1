import TenonNodeSettings

/// The sizes of the block cache and of the ``WriteMemory`` beside the *replica memory*: table
/// indexes, sessions and recent changes for watches.
///
/// A node cannot drop indexes or sessions. If the replica memory exceeds its share, the cache and
/// the write memory shrink by the same fraction. Each keeps a quarter, so that the node still works.
struct MemoryShares {
    let cacheBytes: Int
    let writeBytes: Int
    /// The bytes by which the replica memory exceeds the budget all the same.
    let excessBytes: Int

    /// The number of steps in which a size shrinks.
    private static let steps = 1_024

    init(_ configuration: NodeConfiguration, replicaBytes: Int) {
        let cache = configuration.blockCacheBytes
        let write = configuration.writeMemoryBytesMax
        let cacheStep = cache / Self.steps
        let writeStep = write / Self.steps
        let step = max(1, cacheStep + writeStep)
        let needed = max(0, replicaBytes - configuration.replicaMemoryBytes)
        let count = min((needed + step - 1) / step, Self.steps / 4 * 3)
        cacheBytes = cache - count * cacheStep
        writeBytes = write - count * writeStep
        excessBytes = max(0, needed - count * step)
    }

    /// Returns the excess of a node whose memtables and log entries take `bytes`.
    func excessBytes(withWrites bytes: Int) -> Int { excessBytes + max(0, bytes - writeBytes) }
}
