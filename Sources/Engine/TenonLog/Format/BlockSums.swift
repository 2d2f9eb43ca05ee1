internal import TenonCore

/// The checksums of all blocks of an encrypted segment file, in memory.
///
/// The free space of a reused file has remains of earlier uses. To clear them would double the
/// writes of the log. So each encrypted header has the *rest sum* instead: the sum for all blocks
/// after its own write. The last header of a file then describes the free space (Rule L8).
struct BlockSums: Sendable {
    /// A block of zeros has the value 0, as have the blocks after the end of the list.
    private var checksums: [UInt32] = []

    private static let zeroChecksum = CRC32C(Block.zeros).rawValue

    /// Notes that the file has the whole blocks `bytes` at `offset`.
    mutating func note(_ bytes: Bytes, at offset: Int) {
        let (first, count) = (offset / Block.bytes, bytes.count / Block.bytes)
        while checksums.count < first + count { checksums.append(0) }
        for step in 0..<count {
            let block = bytes[step * Block.bytes..<(step + 1) * Block.bytes]
            checksums[first + step] = CRC32C(block).rawValue ^ BlockSums.zeroChecksum
        }
    }

    /// Notes that the file has only zeros from `offset` on.
    mutating func noteZeros(from offset: Int) {
        checksums.removeLast(max(0, checksums.count - offset / Block.bytes))
    }

    /// Returns the sum for the blocks between two offsets. Each checksum is multiplied by the
    /// number of its block, so a moved block changes the sum too.
    func sum(from start: Int, to end: Int = .max) -> UInt64 {
        let blocks = (start / Block.bytes..<end / Block.bytes).clamped(to: checksums.indices)
        return blocks.reduce(0) { $0 &+ UInt64(checksums[$1]) &* UInt64($1) }
    }
}

extension Block {
    /// Whether `bytes` has only zeros in `range`, which is at most a block long.
    static func isZero(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        Bytes(sharing: bytes, in: range) == Bytes(sharing: zeros, in: 0..<range.count)
    }
}
