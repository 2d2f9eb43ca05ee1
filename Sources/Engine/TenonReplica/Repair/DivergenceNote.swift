package import TenonCore

/// A record in the node's log which says that a replica differs from the other replicas of its
/// tablet (Rule S5).
///
/// Without this record, the replica would serve the wrong content again after a restart. The record
/// has no effect after a recovery has ended its epoch. So the recovery writes the record again for
/// the new epoch, unless the tablet continues from this copy.
package struct DivergenceNote: Hashable, Sendable {
    package enum Remedy: UInt8, Hashable, Sendable {
        /// A majority agrees on other content. This replica rebuilds its store from the leader's
        /// store.
        case rebuild = 1
        /// No majority agrees. The tablet serves no requests until the operator chooses a copy.
        case operatorDecides = 2
    }

    package internal(set) var replica: ReplicaID
    /// The epoch in which the record applies.
    package var epoch: Epoch
    package var remedy: Remedy
    /// The last entry before the comparison of the replicas; 0 if the original record was lost.
    var index: LogIndex

    /// The highest bit in the metadata keys of these records.
    private static let keyBit: UInt64 = 1 << 61

    package static func key(of tablet: TabletID) -> UInt64 { keyBit | tablet.rawValue }

    /// Returns the tablet of a metadata key; nil if the key does not belong to such a record.
    package static func tablet(ofKey key: UInt64) -> TabletID? {
        key >> 61 == 1 ? TabletID(key & ~keyBit) : nil
    }

    /// The description for operators.
    var reason: String {
        switch remedy {
        case .rebuild where index == .zero: "its log lost whether it differs from the majority"
        case .rebuild: "it differs from the majority as of \(index)"
        case .operatorDecides:
            "no majority of the replicas agrees as of \(index): stop the nodes and choose a copy "
                + "with `tenon recover`"
        }
    }

    /// Layout: version 1 · replica 8 · epoch 8 · remedy 1 · index 8.
    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 26)
        writer.uint8(1)
        writer.identifier(replica)
        writer.identifier(epoch)
        writer.uint8(remedy.rawValue)
        writer.identifier(index)
        return Bytes(writer.take())
    }

    package init(replica: ReplicaID, epoch: Epoch, remedy: Remedy, index: LogIndex) {
        self.replica = replica
        self.epoch = epoch
        self.remedy = remedy
        self.index = index
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else {
            throw .unknownKind(field: "divergence note version", value: UInt64(version))
        }
        replica = try reader.identifier(ReplicaID.self)
        epoch = try reader.identifier(Epoch.self)
        let byte = try reader.uint8()
        guard let remedy = Remedy(rawValue: byte) else {
            throw .unknownKind(field: "remedy", value: UInt64(byte))
        }
        self.remedy = remedy
        index = try reader.identifier(LogIndex.self)
        try reader.finish()
    }
}

extension Tablet {
    func take(_ note: DivergenceNote, into output: inout TabletOutput) {
        health.diverged(note)
        switch note.remedy {
        case .rebuild: rebuild(because: note.reason, into: &output)
        case .operatorDecides: quarantine(note.reason, into: &output)
        }
    }
}
