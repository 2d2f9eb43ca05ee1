package import TenonCore

/// The bytes of a replica's tables and memtables by their fate, as estimated from samples
/// (Rule S13).
package struct ReplicaSpace: Hashable, Sendable {
    package var liveBytes: UInt64 = 0
    /// Deleted, expired and overwritten data that no read can see.
    package var reclaimableBytes: UInt64 = 0
    /// Such data that the retention or the ``holder`` still keeps readable.
    package var retainedBytes: UInt64 = 0
    /// The exact number of tombstones, for keys and for ranges.
    package var tombstones: UInt64 = 0
    /// The size of the tables that a full purge must still visit; nil without one.
    package var purgeBytesLeft: UInt64?
    /// The oldest hold beyond the retention. Nil unless the replica leads, because only the leader
    /// raises the history floor.
    package var holder: HistoryHolder?

    package init() {}

    /// Adds up the figures of several replicas, and keeps their oldest holder. Wrong figures of a
    /// node give a wrong sum, but no trap.
    package init(sumOf parts: [ReplicaSpace]) {
        for part in parts {
            liveBytes &+= part.liveBytes
            reclaimableBytes &+= part.reclaimableBytes
            retainedBytes &+= part.retainedBytes
            tombstones &+= part.tombstones
            if let left = part.purgeBytesLeft { purgeBytesLeft = (purgeBytesLeft ?? 0) &+ left }
        }
        holder = parts.compactMap(\.holder).min { $0.version < $1.version }
    }
}

/// A scan, a backup, a transaction or a legal hold that holds the history floor back (Rule S4).
package struct HistoryHolder: Hashable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case scan = 1
        case backup, transaction, hold
    }

    package var kind: Kind
    /// The name of a backup; otherwise empty.
    package var name: String
    /// The oldest version that the holder needs.
    package var version: Timestamp

    package init(_ kind: Kind, named name: String = "", at version: Timestamp) {
        self.kind = kind
        self.name = name
        self.version = version
    }
}

extension ReplicaSpace: WireValue {
    /// Layout: four numbers of 8 · (flag 1, full purge 8) · (flag 1, kind 1 · name · version 8).
    package func encode(to writer: inout ByteWriter) {
        for number in [liveBytes, reclaimableBytes, retainedBytes, tombstones] {
            writer.uint64(number)
        }
        writer.flag(purgeBytesLeft != nil)
        if let purgeBytesLeft { writer.uint64(purgeBytesLeft) }
        writer.flag(holder != nil)
        guard let holder else { return }
        writer.uint8(holder.kind.rawValue)
        writer.lengthPrefixed(holder.name)
        writer.identifier(holder.version)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        (liveBytes, reclaimableBytes) = (try reader.uint64(), try reader.uint64())
        (retainedBytes, tombstones) = (try reader.uint64(), try reader.uint64())
        purgeBytesLeft = try reader.flag("full purge") ? reader.uint64() : nil
        guard try reader.flag("holder") else { return }
        // A newer release may know further kinds.
        let kind = HistoryHolder.Kind(rawValue: try reader.uint8())
        let (name, version) = (try reader.name(), try reader.identifier(Timestamp.self))
        holder = kind.map { HistoryHolder($0, named: name, at: version) }
    }
}
