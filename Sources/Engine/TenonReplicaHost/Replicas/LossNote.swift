package import TenonCore

/// A record in the node's log which says that the log may have lost all records of some replicas
/// (Rule I3).
///
/// The log shows such a loss only until it reuses the segments around the loss. Without this note,
/// a later start would create a lost voter again, under the same number.
package struct LossNote: Hashable, Sendable {
    /// The highest tablet that the node knew when it found the loss.
    package var lastTablet: TabletID

    /// The metadata key of this record. ``ReplicaRecord``, ``RepairNote`` and ``DivergenceNote``
    /// use higher bits, and ``PeerMemory`` uses lower bits.
    package static let key: UInt64 = 1 << 60

    /// Layout: version 1 · last tablet 8.
    func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 9)
        writer.uint8(1)
        writer.identifier(lastTablet)
        return Bytes(writer.take())
    }

    init(lastTablet: TabletID) { self.lastTablet = lastTablet }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else {
            throw .unknownKind(field: "loss note version", value: UInt64(version))
        }
        lastTablet = try reader.identifier(TabletID.self)
        try reader.finish()
    }
}
