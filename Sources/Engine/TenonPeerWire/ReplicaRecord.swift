package import TenonCore
package import TenonRaft

/// A record in the node's log that describes a replica at its creation. At its start, the node
/// opens the replicas that have such a record. The replica's own log contains all later changes.
package struct ReplicaRecord: Hashable, Sendable {
    package var tablet: TabletID
    package var replica: ReplicaID
    package var keyspace: KeyspaceID
    package var generation: Generation
    package var lower: Bytes
    /// The end of the key range; nil for the end of the keyspace.
    package var upper: Bytes?
    /// The position at which the tablet's log begins (``Raft/Configuration/birth``).
    package var birth: LogPosition
    /// The tablet whose split created this tablet; 0 if there was no split.
    package var parent: TabletID
    /// The configuration in force before the first entry that this replica receives.
    package var membership: Membership
    /// Whether the replica is a witness, which stores no data (Rule C7). This never changes.
    package var isWitness: Bool

    package init(
        tablet: TabletID, replica: ReplicaID, keyspace: KeyspaceID, generation: Generation,
        lower: Bytes, upper: Bytes?, birth: LogPosition = .zero, parent: TabletID = TabletID(0),
        membership: Membership, isWitness: Bool = false
    ) {
        self.tablet = tablet
        self.replica = replica
        self.keyspace = keyspace
        self.generation = generation
        self.lower = lower
        self.upper = upper
        self.birth = birth
        self.parent = parent
        self.membership = membership
        self.isWitness = isWitness
    }

    /// The name of the replica's folder within the node's folder for tablets.
    package var folderName: String { ReplicaRecord.folderName(tablet, replica) }

    package static func folderName(_ tablet: TabletID, _ replica: ReplicaID) -> String {
        "\(tablet)-\(replica)"
    }

    /// Returns the replica whose folder has this name; nil if the name does not belong to a
    /// replica.
    package static func replica(inFolder name: String) -> (TabletID, ReplicaID)? {
        let numbers = name.split(separator: "-", omittingEmptySubsequences: false).map {
            UInt64($0)
        }
        guard numbers.count == 2, let tablet = numbers[0], let replica = numbers[1] else {
            return nil
        }
        return (TabletID(tablet), ReplicaID(replica))
    }

    // MARK: In the log

    /// The highest bit of a metadata key, which is set for replicas, but not for nodes
    /// (``PeerMemory``).
    private static let keyBit: UInt64 = 1 << 63
    private static let formatVersion: UInt8 = 2
    /// The format version of a witness.
    private static let witnessFormatVersion: UInt8 = 3

    /// Returns the metadata key of a tablet's replica. An empty value under this key means that the
    /// node has no replica of the tablet.
    package static func metadataKey(of tablet: TabletID) -> UInt64 { keyBit | tablet.rawValue }

    /// Whether a metadata key belongs to a replica.
    package static func isMetadataKey(_ key: UInt64) -> Bool { key & keyBit != 0 }

    /// Returns the tablet of a metadata key; nil if the key does not belong to a replica.
    package static func tablet(ofKey key: UInt64) -> TabletID? {
        isMetadataKey(key) ? TabletID(key & ~keyBit) : nil
    }

    /// Layout:
    ///
    ///     version 1 · tablet 8 · replica 8 · keyspace 4 · generation 8 · birth 16 · parent 8 ·
    ///     lower · (flag 1, upper) · membership
    ///
    /// Version 1 has no parent. Version 3 has the fields of version 2, and marks a witness. So
    /// software without witnesses refuses the record, and does not open the witness as a full copy.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(
            isWitness ? ReplicaRecord.witnessFormatVersion : ReplicaRecord.formatVersion)
        writer.identifier(tablet)
        writer.identifier(replica)
        writer.identifier(keyspace)
        writer.identifier(generation)
        writer.identifier(birth.index)
        writer.identifier(birth.term)
        writer.identifier(parent)
        writer.lengthPrefixed(lower)
        writer.flag(upper != nil)
        if let upper { writer.lengthPrefixed(upper) }
        writer.lengthPrefixed(membership.encoded())
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.uint8()
        guard (1...ReplicaRecord.witnessFormatVersion).contains(version) else {
            throw .unknownKind(field: "replica record version", value: UInt64(version))
        }
        tablet = try reader.identifier(TabletID.self)
        replica = try reader.identifier(ReplicaID.self)
        keyspace = try reader.identifier(KeyspaceID.self)
        generation = try reader.identifier(Generation.self)
        birth = LogPosition(
            index: try reader.identifier(LogIndex.self), term: try reader.identifier(Term.self))
        parent = version == 1 ? TabletID(0) : try reader.identifier(TabletID.self)
        lower = try reader.lengthPrefixedBytes("lower", atMost: Limits.keyBytesMax)
        upper =
            try reader.flag("upper")
            ? reader.lengthPrefixedBytes("upper", atMost: Limits.keyBytesMax) : nil
        let payload = try reader.lengthPrefixedBytes("membership", atMost: 64 << 10)
        membership = try Membership(payload: payload.array)
        isWitness = version == ReplicaRecord.witnessFormatVersion
        guard replica != .none, replica.rawValue < Limits.numberBound else {
            throw .malformed("replica \(replica)")
        }
    }

    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 128)
        encode(to: &writer)
        return Bytes(writer.take())
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        try self.init(from: &reader)
        try reader.finish()
    }
}
