package import TenonCore

/// For each other tablet, the newest commit that a replica shares with it (Rule S16).
///
/// A stale read that includes such a commit must read the other tablet at least at that version.
/// All other tablets may be older, so an idle tablet holds no stale read back.
package struct CommitPartners: Hashable, Sendable {
    /// A tablet, and the version of the newest shared commit.
    package struct Partner: Hashable, Sendable {
        package let tablet: TabletID
        package fileprivate(set) var version: Timestamp
    }

    /// The largest number of partners. Beyond it, the list begins again.
    private static let countMax = 256

    /// The version up to which the replica may share a commit with any tablet.
    package private(set) var unknownThrough: Timestamp
    /// The partners of later commits, in the order of tablets.
    package private(set) var known: [Partner] = []

    /// Creates the list of a replica that has not seen the commits up to `unknownThrough` happen.
    package init(unknownThrough: Timestamp) { self.unknownThrough = unknownThrough }

    /// Notes a commit at `version` in which `tablet` has taken part.
    package mutating func note(_ tablet: TabletID, at version: Timestamp) {
        let index = known.firstPlace { $0.tablet >= tablet }
        if index < known.count, known[index].tablet == tablet {
            known[index].version = max(known[index].version, version)
        } else if known.count < Self.countMax {
            known.insert(Partner(tablet: tablet, version: version), at: index)
        } else {
            unknownThrough = known.reduce(max(unknownThrough, version)) { max($0, $1.version) }
            known = []
        }
    }
}

extension CommitPartners: WireValue {
    /// Layout: unknown through 8 · count 4 · (tablet 8 · version 8)…
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(unknownThrough)
        writer.uint32(UInt32(known.count))
        for partner in known {
            writer.identifier(partner.tablet)
            writer.identifier(partner.version)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        unknownThrough = try reader.identifier(Timestamp.self)
        for _ in 0..<(try reader.count("partners", itemBytes: 16, atMost: Self.countMax)) {
            note(try reader.identifier(TabletID.self), at: try reader.identifier(Timestamp.self))
        }
    }
}
