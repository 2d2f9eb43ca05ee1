package import TenonCore

/// The space on a node's disk. Only a node with little space sends this report to the others.
package struct DiskReport: Hashable, Sendable {
    /// The spare bytes that need no report: space for all concurrent moves of full-grown tablets.
    package static let ampleBytes = Placement.concurrentMovesMax << 30

    /// The free space above the reserve (Rule L6).
    package var spareBytes: Int
    package var reserveBytes: Int
    package var largestReplicaBytes: Int
    /// Whether the node takes no writes.
    package var isFull: Bool

    package init(spareBytes: Int, reserveBytes: Int, largestReplicaBytes: Int, isFull: Bool) {
        self.spareBytes = spareBytes
        self.reserveBytes = reserveBytes
        self.largestReplicaBytes = largestReplicaBytes
        self.isFull = isFull
    }

    /// Whether the disk has less than twice its reserve.
    package var isNearlyFull: Bool { isFull || spareBytes < reserveBytes }

    /// Layout: spare 8 · reserve 8 · largest replica 8 · full 1.
    package func encode(to writer: inout ByteWriter) {
        for bytes in [spareBytes, reserveBytes, largestReplicaBytes] {
            writer.uint64(UInt64(clamping: bytes))
        }
        writer.flag(isFull)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        spareBytes = Int(clamping: try reader.uint64())
        reserveBytes = Int(clamping: try reader.uint64())
        largestReplicaBytes = Int(clamping: try reader.uint64())
        isFull = try reader.flag("full")
    }
}
