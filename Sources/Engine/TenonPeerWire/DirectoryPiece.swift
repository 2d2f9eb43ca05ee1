package import TenonCore

/// A piece of an encoded copy of the directory.
///
/// A copy can be longer than a frame, and heartbeats wait behind all bytes that are sent before
/// them. So a node asks for the next piece only when the last piece has arrived.
package struct DirectoryPiece: Hashable, Sendable {
    package var version: Timestamp
    /// The length of the whole copy in bytes.
    package var total: Int
    /// The position of the piece in the copy.
    package var offset: Int
    package var bytes: Bytes

    /// The length of the longest piece in bytes.
    package static let bytesMax = 256 << 10
    /// The length of the longest copy that a node accepts, in bytes. ``Directory/bytesMax`` is far
    /// below this bound.
    static let totalMax = 64 << 20

    /// Creates the piece of `copy` that begins at `offset`. If `copy` is shorter, creates the first
    /// piece.
    package init(of copy: [UInt8], version: Timestamp, from offset: Int) {
        self.version = version
        total = copy.count
        self.offset = offset < copy.count ? offset : 0
        let length = isPlanted(.directoryUnpaged) ? total : DirectoryPiece.bytesMax
        bytes = Bytes(Array(copy[self.offset..<min(total, self.offset + length)]))
    }

    /// Layout: version 8 · total 4 · offset 4 · bytes.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        writer.uint32(UInt32(total))
        writer.uint32(UInt32(offset))
        writer.lengthPrefixed(bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        total = Int(try reader.uint32())
        offset = Int(try reader.uint32())
        bytes = try reader.lengthPrefixedBytes("piece", atMost: DirectoryPiece.totalMax)
        guard total <= DirectoryPiece.totalMax, !bytes.isEmpty, offset + bytes.count <= total else {
            throw .malformed("a piece outside the directory")
        }
    }
}

/// Puts a copy of the directory together from its pieces.
///
/// The directory may change faster than a whole copy arrives. So the node finishes one copy, and
/// asks for another copy only if no piece has arrived for some seconds.
package struct DirectoryAssembly {
    /// The copy that this node is fetching.
    private struct Copy {
        var sender: NodeID
        var version: Timestamp
        var bytes: [UInt8] = []
        var lastProgress: Instant

        /// The time without a piece after which the node asks for another copy. Later pieces get
        /// more time, because they may wait behind log entries on the link.
        var patience: TimeSpan { bytes.isEmpty ? .seconds(1) : .seconds(3) }
    }

    private var copy: Copy?

    /// Begins without a copy.
    package init() {}

    /// Notes that `node` has a copy of `version`, which is newer than this node's copy.
    ///
    /// - Returns: whether to ask `node` for the first piece of its copy.
    package mutating func isWanted(_ version: Timestamp, from node: NodeID, now: Instant) -> Bool {
        if let copy, now.since(copy.lastProgress) < copy.patience { return false }
        copy = Copy(sender: node, version: version, lastProgress: now)
        return true
    }

    /// Ends the request to `node`, which has answered with a delta. Returns false if this node does
    /// not wait for such an answer.
    package mutating func takeAnswer(of node: NodeID) -> Bool {
        guard let asked = copy, asked.sender == node, asked.bytes.isEmpty else { return false }
        copy = nil
        return true
    }

    package enum Progress {
        /// The piece does not belong to the copy that is being fetched.
        case ignored
        /// The node should ask the sender for the piece of this copy at this offset.
        case more(of: Timestamp, from: Int)
        /// The encoded copy is complete.
        case whole([UInt8])
    }

    /// Adds a piece to the copy.
    package mutating func take(_ piece: DirectoryPiece, from node: NodeID, now: Instant) -> Progress
    {
        guard copy?.sender == node else { return .ignored }
        // If the sender no longer has the requested copy, it sends the first piece of a newer copy.
        if piece.offset == 0 {
            copy = Copy(sender: node, version: piece.version, lastProgress: now)
        }
        guard piece.version == copy?.version, piece.offset == copy?.bytes.count else {
            return .ignored
        }
        copy?.bytes += piece.bytes.array
        copy?.lastProgress = now
        let count = piece.offset + piece.bytes.count
        guard count == piece.total, let whole = copy.take() else {
            return .more(of: piece.version, from: count)
        }
        return .whole(whole.bytes)
    }
}
