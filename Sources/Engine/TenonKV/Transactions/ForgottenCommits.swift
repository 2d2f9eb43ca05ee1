package import TenonCore

/// Bounds the versions of the commits that a tablet has forgotten, for each other participant.
///
/// A recovery proves with these bounds that no forgotten transaction loses its part in another
/// tablet (Rule C10). They decide no outcome, so replicas may differ in them.
package struct ForgottenCommits: Hashable, Sendable {
    package struct Partner: Hashable, Sendable {
        package let tablet: TabletID
        /// The highest version of a forgotten commit with this tablet.
        package var version: Timestamp
    }

    /// The largest number of partners. The oldest partners give way, and raise ``floor``.
    private static let partnersMax = 256

    /// The version up to which the tablet may have forgotten commits with any other tablet.
    package private(set) var floor: Timestamp
    /// The partners, sorted by tablet.
    package private(set) var partners: [Partner] = []

    package init(floor: Timestamp = .zero) { self.floor = floor }

    package mutating func raiseFloor(to version: Timestamp) { floor = max(floor, version) }

    /// Notes a commit in which `tablet` has taken part. - Complexity: O(log partners) as a rule.
    package mutating func note(_ version: Timestamp, with tablet: TabletID) {
        var place = 0
        var end = partners.count
        while place < end {
            let middle = (place + end) / 2
            if partners[middle].tablet < tablet { place = middle + 1 } else { end = middle }
        }
        if place < partners.count, partners[place].tablet == tablet {
            partners[place].version = max(partners[place].version, version)
            return
        }
        partners.insert(Partner(tablet: tablet, version: version), at: place)
        if partners.count > ForgottenCommits.partnersMax { dropOlderHalf() }
    }

    private mutating func dropOlderHalf() {
        let median = partners.map(\.version).sorted()[partners.count / 2]
        partners.removeAll { $0.version <= median }
        raiseFloor(to: median)
    }

    /// Layout: floor 8 · count 4 · (tablet 8 · version 8)…
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(floor)
        writer.uint32(UInt32(partners.count))
        for partner in partners {
            writer.identifier(partner.tablet)
            writer.identifier(partner.version)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        floor = try reader.identifier(Timestamp.self)
        let bound = ForgottenCommits.partnersMax
        for _ in 0..<(try reader.count("partners", itemBytes: 16, atMost: bound)) {
            let tablet = try reader.identifier(TabletID.self)
            note(try reader.identifier(Timestamp.self), with: tablet)
        }
    }
}

extension StateMachine {
    /// The bounds of the commits that the tablet has forgotten. A merge brings none along.
    package var forgottenCommits: ForgottenCommits {
        var forgotten = transactions.forgotten
        forgotten.raiseFloor(to: merge.lastVersion)
        return forgotten
    }
}
