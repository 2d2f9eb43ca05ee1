package import TenonCore

/// For each other tablet, the newest commit that a replica shares with it (Rules S16, D5).
///
/// A stale read that includes such a commit must read the other tablet at least at that version.
/// All other tablets may be older, so an idle tablet holds no stale read back.
package struct CommitPartners: Hashable, Sendable {
    /// A tablet, with its generation and the version at the newest shared commit.
    package struct Partner: Hashable, Sendable {
        package let tablet: TabletID
        package fileprivate(set) var generation: Generation
        package fileprivate(set) var version: Timestamp
    }

    /// The largest number of partners. Beyond it, the list begins again.
    private static let countMax = BatchPartners.countMax - 1

    /// The version up to which the replica may share a commit with any tablet.
    package private(set) var unknownThrough: Timestamp
    /// The partners of later commits, in the order of tablets.
    package private(set) var known: [Partner] = []

    /// Creates the list of a replica that has not seen the commits up to `unknownThrough` happen.
    package init(unknownThrough: Timestamp) { self.unknownThrough = unknownThrough }

    /// Notes a commit at `version` in which `other` has taken part.
    package mutating func note(_ other: Participant, at version: Timestamp) {
        let (tablet, generation) = (other.tablet, other.generation)
        let index = known.firstPlace { $0.tablet >= tablet }
        if index < known.count, known[index].tablet == tablet {
            known[index].generation = max(known[index].generation, generation)
            known[index].version = max(known[index].version, version)
        } else if known.count < Self.countMax {
            known.insert(
                Partner(tablet: tablet, generation: generation, version: version), at: index)
        } else {
            unknownThrough = known.reduce(max(unknownThrough, version)) { max($0, $1.version) }
            known = []
        }
    }

    /// Returns the tablets that may share the changes of a batch, each with the last such version.
    ///
    /// - Parameter own: the tablet that sends the batch.
    package func sharing(_ batch: ChangeBatch, of own: Participant, keysHeldSince: Timestamp)
        -> BatchPartners
    {
        var partners = BatchPartners(keysHeldSince: keysHeldSince, unknownThrough: .zero, known: [])
        guard let first = batch.changes.first?.version, let last = batch.changes.last?.version
        else { return partners }
        if unknownThrough >= first { partners.unknownThrough = min(unknownThrough, last) }
        partners.known.append(.init(own, version: last))
        for partner in known where partner.version >= first {
            let participant = Participant(tablet: partner.tablet, generation: partner.generation)
            partners.known.append(.init(participant, version: min(partner.version, last)))
        }
        return partners
    }
}

extension CommitPartners: WireValue {
    /// Layout: unknown through 8 · count 4 · (tablet 8 · generation 8 · version 8)…
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(unknownThrough)
        writer.uint32(UInt32(known.count))
        for partner in known {
            writer.identifier(partner.tablet)
            writer.identifier(partner.generation)
            writer.identifier(partner.version)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        unknownThrough = try reader.identifier(Timestamp.self)
        for _ in 0..<(try reader.count("partners", itemBytes: 24, atMost: Self.countMax)) {
            let other = Participant(
                tablet: try reader.identifier(TabletID.self),
                generation: try reader.identifier(Generation.self))
            note(other, at: try reader.identifier(Timestamp.self))
        }
    }
}
