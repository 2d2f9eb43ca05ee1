package import TenonCore

/// The requests that the leaders on one node have received in the last second.
///
/// Each node with work sends this report to the directory's leader, once per ``interval``.
package struct LoadReport: Hashable, Sendable {
    /// A key at which a split would divide the load of a tablet.
    package struct Cut: Hashable, Sendable {
        /// The first key of the new tablet.
        package var key: Bytes
        /// The share of the requests for lower keys, from 1 to 99.
        package var percentBelow: Int
        /// The work that the border would add, in percent of the tablet's work.
        package var extraPercent: Int

        package init(key: Bytes, percentBelow: Int, extraPercent: Int = 0) {
            self.key = key
            self.percentBelow = percentBelow
            self.extraPercent = extraPercent
        }

        /// The share of the requests on the less busy side.
        var smallerPercent: Int { min(percentBelow, 100 - percentBelow) }

        /// Returns the rate of the less busy side, if the whole tablet has `rate`.
        func smallerPart(of rate: Int) -> Int { rate * smallerPercent / 100 }
    }

    /// Another tablet that takes part in the transactions of a tablet.
    package struct Partner: Hashable, Sendable {
        package var tablet: TabletID
        /// The share of these transactions in the tablet's work. A transaction counts for only one
        /// of its partners.
        package var percent: Int

        package init(tablet: TabletID, percent: Int) {
            self.tablet = tablet
            self.percent = percent
        }
    }

    /// The load of one tablet.
    package struct Tablet: Hashable, Sendable {
        package var id: TabletID
        /// The generation of the key range in which the leader has counted.
        package var generation: Generation
        /// Requests per second.
        package var rate: Int
        /// The possible splits. Empty if no split would help, or if the leader has few samples.
        package var cuts: [Cut]
        /// Empty if the leader has few samples.
        package var partners: [Partner] = []

        package init(id: TabletID, generation: Generation, rate: Int, cuts: [Cut] = []) {
            self.id = id
            self.generation = generation
            self.rate = rate
            self.cuts = cuts
        }
    }

    /// The time between two reports of a node.
    package static let interval = TimeSpan.seconds(1)
    /// The largest number of tablets in a report.
    package static let tabletsMax = 256
    /// The largest number of cuts of a tablet.
    package static let cutsMax = 32
    /// The largest number of partners of a tablet.
    package static let partnersMax = 32
    /// The ``busyPercent`` from which a node needs the borders of its tablets. Two nodes below this
    /// share are not full together.
    package static let workingPercent = 35
    /// The ``busyPercent`` from which a node is full, and below which it is no longer full.
    private static let (fullPercent, relievedPercent) = (80, 65)

    /// Whether a node with this ``busyPercent`` lacks processor time. A full node works more
    /// thriftily, so a single bound would switch its state back and forth.
    package static func isFull(at busyPercent: Int, wasFull: Bool) -> Bool {
        busyPercent >= (wasFull ? relievedPercent : fullPercent)
    }

    /// The busiest tablets.
    package var tablets: [Tablet]
    /// Requests per second of all other tablets that the node leads.
    package var otherRate: Int
    /// The share of its processor time that the node has used, on its event loop or in all. Nil
    /// before ``ClusterVersion/safeDefaults``.
    package var busyPercent: Int?

    package init(tablets: [Tablet], otherRate: Int = 0, busyPercent: Int? = nil) {
        self.tablets = tablets
        self.otherRate = otherRate
        self.busyPercent = busyPercent
    }

    /// Whether the encoding has the costs: ``busyPercent``, extra work and partners.
    package var hasCosts: Bool { busyPercent != nil }

    /// Layout, with the costs in brackets:
    ///
    ///     [busy 1] · other rate 4 · count 4 · tablets
    ///     tablet: number 8 · generation 8 · rate 4 · count 4 ·
    ///             (key · percent 1 · [extra 1])… · [count 4 · (partner 8 · percent 1)…]
    package func encode(to writer: inout ByteWriter) {
        if let busyPercent { writer.uint8(UInt8(clamping: busyPercent)) }
        writer.uint32(UInt32(clamping: otherRate))
        writer.uint32(UInt32(tablets.count))
        for tablet in tablets { tablet.encode(to: &writer, withCosts: hasCosts) }
    }

    package init(from reader: inout ByteReader, hasCosts: Bool) throws(DecodingError) {
        busyPercent = hasCosts ? try reader.percent("busy", in: 0...100) : nil
        otherRate = Int(try reader.uint32())
        tablets = []
        for _ in 0..<(try reader.count("loads", itemBytes: 24, atMost: LoadReport.tabletsMax)) {
            tablets.append(try Tablet(from: &reader, hasCosts: hasCosts))
        }
    }
}

extension LoadReport.Tablet {
    fileprivate func encode(to writer: inout ByteWriter, withCosts: Bool) {
        writer.identifier(id)
        writer.identifier(generation)
        writer.uint32(UInt32(clamping: rate))
        writer.uint32(UInt32(cuts.count))
        for cut in cuts {
            writer.lengthPrefixed(cut.key)
            writer.uint8(UInt8(cut.percentBelow))
            if withCosts { writer.uint8(UInt8(clamping: cut.extraPercent)) }
        }
        guard withCosts else { return }
        writer.uint32(UInt32(partners.count))
        for partner in partners {
            writer.identifier(partner.tablet)
            writer.uint8(UInt8(partner.percent))
        }
    }

    fileprivate init(from reader: inout ByteReader, hasCosts: Bool) throws(DecodingError) {
        self.init(
            id: try reader.identifier(TabletID.self),
            generation: try reader.identifier(Generation.self), rate: Int(try reader.uint32()))
        for _ in 0..<(try reader.count("cuts", itemBytes: 5, atMost: LoadReport.cutsMax)) {
            let key = try reader.lengthPrefixedBytes("cut", atMost: Limits.borderBytesMax)
            let below = try reader.percent("a cut", in: 1...99)
            let extra = hasCosts ? Int(try reader.uint8()) : 0
            cuts.append(.init(key: key.compacted(), percentBelow: below, extraPercent: extra))
        }
        guard hasCosts else { return }
        for _ in 0..<(try reader.count("partners", itemBytes: 9, atMost: LoadReport.partnersMax)) {
            let tablet = try reader.identifier(TabletID.self)
            let percent = try reader.percent("a partner", in: 1...100)
            partners.append(.init(tablet: tablet, percent: percent))
        }
    }
}

extension ByteReader {
    fileprivate mutating func percent(_ field: String, in range: ClosedRange<Int>)
        throws(DecodingError) -> Int
    {
        let percent = Int(try uint8())
        guard range.contains(percent) else { throw .malformed("\(field) at \(percent) %") }
        return percent
    }
}
