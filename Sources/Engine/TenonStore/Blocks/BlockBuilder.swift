internal import TenonCore

/// Builds the content of a data block.
struct BlockBuilder {
    private var writer = ByteWriter()
    private var restarts: [UInt32] = []
    private var lastKey: [UInt8] = []
    private(set) var entryCount = 0

    var isEmpty: Bool { entryCount == 0 }
    /// Size of the content so far, in bytes.
    var bytes: Int { writer.count + 4 * restarts.count + 4 }

    /// Adds an entry, which must come after all entries added before.
    mutating func add(_ key: [UInt8], _ version: Timestamp, isTombstone: Bool, _ value: Bytes) {
        var shared = 0
        if entryCount % Block.restartInterval == 0 {
            restarts.append(UInt32(writer.count))
        } else {
            let limit = min(key.count, lastKey.count)
            while shared < limit, key[shared] == lastKey[shared] { shared += 1 }
        }
        varint(shared)
        varint(key.count - shared)
        varint(value.count << 1 | (isTombstone ? 1 : 0))
        writer.uint64(version.rawValue)
        writer.raw(Bytes(sharing: key, in: shared..<key.count))
        writer.raw(value)
        lastKey.copy(from: key)
        entryCount += 1
    }

    /// The content of the block, complete after ``end()``.
    var content: [UInt8] { writer.bytes }

    /// Appends the offsets of the restarts.
    mutating func end() {
        for restart in restarts { writer.uint32(restart) }
        writer.uint32(UInt32(restarts.count))
    }

    /// Begins the next block, and reuses the memory of the previous block.
    mutating func beginNext() {
        writer.removeAll()
        restarts.removeAll(keepingCapacity: true)
        lastKey.removeAll(keepingCapacity: true)
        entryCount = 0
    }

    private mutating func varint(_ value: Int) {
        var rest = value
        while rest >= 0x80 {
            writer.uint8(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        writer.uint8(UInt8(truncatingIfNeeded: rest))
    }
}
