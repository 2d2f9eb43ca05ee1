package import TenonCore

/// The requests that the leaders on one node have received in the last second.
///
/// Each node with requests sends this report to the directory's leader, once per ``interval``.
package struct LoadReport: Hashable, Sendable {
    /// A key at which a split would divide the load of a tablet.
    package struct Cut: Hashable, Sendable {
        /// The first key of the new tablet.
        package var key: Bytes
        /// The share of the requests for lower keys, from 1 to 99.
        package var percentBelow: Int

        package init(key: Bytes, percentBelow: Int) {
            self.key = key
            self.percentBelow = percentBelow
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

    /// The busiest tablets.
    package var tablets: [Tablet]
    /// Requests per second of all other tablets that the node leads.
    package var otherRate: Int

    package init(tablets: [Tablet], otherRate: Int = 0) {
        self.tablets = tablets
        self.otherRate = otherRate
    }

    /// Layout:
    ///
    ///     other rate 4 · count 4 · tablets
    ///     tablet: number 8 · generation 8 · rate 4 · count 4 · (key · percent 1)…
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(clamping: otherRate))
        writer.uint32(UInt32(tablets.count))
        for tablet in tablets {
            writer.identifier(tablet.id)
            writer.identifier(tablet.generation)
            writer.uint32(UInt32(clamping: tablet.rate))
            writer.uint32(UInt32(tablet.cuts.count))
            for cut in tablet.cuts {
                writer.lengthPrefixed(cut.key)
                writer.uint8(UInt8(cut.percentBelow))
            }
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        otherRate = Int(try reader.uint32())
        tablets = []
        for _ in 0..<(try reader.count("loads", itemBytes: 24, atMost: LoadReport.tabletsMax)) {
            var tablet = Tablet(
                id: try reader.identifier(TabletID.self),
                generation: try reader.identifier(Generation.self), rate: Int(try reader.uint32()))
            for _ in 0..<(try reader.count("cuts", itemBytes: 5, atMost: LoadReport.cutsMax)) {
                let key = try reader.lengthPrefixedBytes("cut", atMost: Limits.borderBytesMax)
                let percent = Int(try reader.uint8())
                guard (1...99).contains(percent) else { throw .malformed("a cut at \(percent) %") }
                tablet.cuts.append(Cut(key: key.compacted(), percentBelow: percent))
            }
            tablets.append(tablet)
        }
    }
}
