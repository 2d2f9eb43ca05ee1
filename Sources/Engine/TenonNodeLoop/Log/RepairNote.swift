package import TenonCore
package import TenonRaft

/// A record in the node's log which says that a replica has lost entries (Rule L7).
///
/// The log also marks the lost entries themselves, but entries from a leader replace these marks.
/// So this record stays until the replica is whole again. If the log has no vote and no entry of
/// the replica, all of them may be lost, and the replica stays closed.
package struct RepairNote: Hashable, Sendable {
    /// The replica that has lost entries. The record does not apply to a later replica of the
    /// tablet.
    package var replica: ReplicaID
    /// The end of the replica's log before the loss.
    package var last: LogPosition
    /// The replica's term before the loss. No lost entry has a newer term.
    package var term: Term

    package init(replica: ReplicaID, last: LogPosition, term: Term) {
        self.replica = replica
        self.last = last
        self.term = term
    }

    /// The highest bit in the metadata keys of these records. ``ReplicaRecord`` uses another bit.
    private static let keyBit: UInt64 = 1 << 62

    /// Returns the metadata key of a tablet's record.
    package static func key(of tablet: TabletID) -> UInt64 { keyBit | tablet.rawValue }

    /// Returns the tablet of a metadata key; nil if the key does not belong to such a record.
    package static func tablet(ofKey key: UInt64) -> TabletID? {
        key >> 62 == 1 ? TabletID(key & ~keyBit) : nil
    }

    /// Layout: version 1 · replica 8 · last index 8 · last term 8 · term 8.
    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 33)
        writer.uint8(1)
        writer.identifier(replica)
        writer.identifier(last.index)
        writer.identifier(last.term)
        writer.identifier(term)
        return Bytes(writer.take())
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else {
            throw .unknownKind(field: "repair note version", value: UInt64(version))
        }
        replica = try reader.identifier(ReplicaID.self)
        let index = try reader.identifier(LogIndex.self)
        last = LogPosition(index: index, term: try reader.identifier(Term.self))
        term = try reader.identifier(Term.self)
        try reader.finish()
    }
}
