/// The tablets that may have parts of the transactions in a ``ChangeBatch`` (Rule D5).
package struct BatchPartners: Hashable, Sendable {
    /// A tablet that may share the changes of the batch up to `version`.
    package struct Partner: Hashable, Sendable {
        package let participant: Participant
        package let version: Timestamp

        package init(_ participant: Participant, version: Timestamp) {
            self.participant = participant
            self.version = version
        }
    }

    /// The largest number of partners: the answering tablet, and 256 others.
    package static let countMax = 257

    /// A version since which the answering tablet has had the watched keys. Older transactions on
    /// these keys may name another tablet, because of a split or a merge.
    package var keysHeldSince: Timestamp
    /// The version up to which any tablet may share the changes of the batch.
    package var unknownThrough: Timestamp
    /// The partners of later changes. The answering tablet is among them, because after a merge,
    /// the client may ask for its keys in several requests.
    package var known: [Partner]

    package init(keysHeldSince: Timestamp, unknownThrough: Timestamp, known: [Partner]) {
        self.keysHeldSince = keysHeldSince
        self.unknownThrough = unknownThrough
        self.known = known
    }

    /// Layout: held since 8 · unknown through 8 · count 4 ·
    /// (tablet 8 · generation 8 · version 8)…
    func encode(to writer: inout ByteWriter) {
        writer.identifier(keysHeldSince)
        writer.identifier(unknownThrough)
        writer.uint32(UInt32(known.count))
        for partner in known {
            writer.identifier(partner.participant.tablet)
            writer.identifier(partner.participant.generation)
            writer.identifier(partner.version)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        keysHeldSince = try reader.identifier(Timestamp.self)
        unknownThrough = try reader.identifier(Timestamp.self)
        known = []
        for _ in 0..<(try reader.count("partners", itemBytes: 24, atMost: Self.countMax)) {
            let participant = Participant(
                tablet: try reader.identifier(TabletID.self),
                generation: try reader.identifier(Generation.self))
            known.append(Partner(participant, version: try reader.identifier(Timestamp.self)))
        }
    }
}
