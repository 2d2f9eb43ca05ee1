/// The split of a tablet at a key. The tablet has the keys [lower, upper) and keeps [lower, at). A
/// new tablet gets [at, upper).
///
/// The same value has three uses:
///
/// 1. The directory stores the value as its intent. By then, the new tablet and its replicas have
///    their numbers.
/// 2. The directory sends the value as an order to the nodes of the tablet's voters.
/// 3. The leader proposes the value as the payload of the log entry that splits the tablet.
package struct TabletSplit: Hashable, Sendable {
    /// The version of the logic by which all replicas apply the entry (Rule S6).
    package var clusterVersion: ClusterVersion
    package var tablet: TabletID
    /// The generation of the key range for which the split was planned. The split raises this
    /// number by 1.
    package var generation: Generation
    /// The configuration of members for which the split was planned. If another configuration is in
    /// force, the leader does not propose the split.
    package var configuration: Generation
    /// The first key of the new tablet. This key is inside the old tablet, not at its border.
    package var at: Bytes
    /// The new tablet, whose number was never used before.
    package var newTablet: TabletID
    /// The first voters of the new tablet, on the nodes of the old tablet's voters.
    package var members: [Member]
    /// The commit condition of the new tablet, equal to that of the old tablet.
    package var acknowledgement: Acknowledgement

    package init(
        tablet: TabletID, generation: Generation, configuration: Generation, at: Bytes,
        newTablet: TabletID, members: [Member], acknowledgement: Acknowledgement = .majority
    ) {
        clusterVersion = .first
        self.tablet = tablet
        self.generation = generation
        self.configuration = configuration
        self.at = at
        self.newTablet = newTablet
        self.members = members
        self.acknowledgement = acknowledgement
    }

    /// The generation of both tablets after the split.
    package var newGeneration: Generation { generation.next }

    /// Returns the new tablet's replica on `node`; nil if none was planned there.
    package func member(on node: NodeID) -> Member? { members.first { $0.node == node } }

    /// Layout:
    ///
    ///     cluster version 2 · reserved 2 · tablet 8 · generation 8 · configuration 8 · new tablet 8 ·
    ///     members · acknowledgement · at
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(clusterVersion)
        writer.uint16(0)
        writer.identifier(tablet)
        writer.identifier(generation)
        writer.identifier(configuration)
        writer.identifier(newTablet)
        members.encode(to: &writer)
        acknowledgement.encode(to: &writer)
        writer.lengthPrefixed(at)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        clusterVersion = try reader.identifier(ClusterVersion.self)
        guard try reader.uint16() == 0 else { throw .malformed("reserved bytes of a split") }
        tablet = try reader.identifier(TabletID.self)
        generation = try reader.identifier(Generation.self)
        configuration = try reader.identifier(Generation.self)
        newTablet = try reader.identifier(TabletID.self)
        members = try [Member](from: &reader)
        acknowledgement = try Acknowledgement(from: &reader)
        at = try reader.lengthPrefixedBytes("split key", atMost: Limits.keyBytesMax).compacted()
        guard newTablet != tablet, !at.isEmpty, generation.rawValue < Limits.numberBound,
            areMembersValid
        else {
            throw .malformed("a split into nothing")
        }
    }

    /// Whether the members are valid: sorted by replica number, at most one on each node, and with
    /// sites that match the acknowledgement rule.
    private var areMembersValid: Bool {
        guard let first = members.first, first.replica != .none else { return false }
        return zip(members, members.dropFirst()).allSatisfy { $0.replica < $1.replica }
            && Set(members.map(\.node)).count == members.count
            && acknowledgement.fits(voters: members.count)
    }

    /// Returns the payload of the log entry.
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        encode(to: &writer)
        return writer.take()
    }

    /// - Parameter payload: The payload of an entry of kind ``EntryKind/split``.
    package init(payload: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(payload)
        try self.init(from: &reader)
        try reader.finish()
    }
}

/// A committed split, with the position of its entry in the old tablet's log. The new tablet's log
/// begins at this position.
package struct CommittedSplit: Hashable, Sendable {
    package var split: TabletSplit
    package var index: LogIndex
    package var term: Term
    /// The end of the new tablet's key range, which was the upper bound of the old tablet. Nil
    /// means the end of the keyspace.
    package var upper: Bytes?

    package init(_ split: TabletSplit, at index: LogIndex, _ term: Term, upper: Bytes?) {
        self.split = split
        self.index = index
        self.term = term
        self.upper = upper
    }

    /// Layout: index 8 · term 8 · (flag 1, upper) · split.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(index)
        writer.identifier(term)
        writer.flag(upper != nil)
        if let upper { writer.lengthPrefixed(upper) }
        split.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        index = try reader.identifier(LogIndex.self)
        term = try reader.identifier(Term.self)
        upper =
            try reader.flag("upper")
            ? try reader.lengthPrefixedBytes("upper", atMost: Limits.keyBytesMax).compacted() : nil
        split = try TabletSplit(from: &reader)
    }
}
