package import TenonCore

/// A node's facts for the decision about new copies: its space, the sizes of the tablets that it
/// leads, and the progress of their copies (Rules R6 and R7).
package struct CopyReport: Hashable, Sendable {
    /// The size of a tablet's copy.
    package struct Size: Hashable, Sendable {
        package var tablet: TabletID
        package var bytes: Int

        package init(tablet: TabletID, bytes: Int) { (self.tablet, self.bytes) = (tablet, bytes) }
    }

    /// The largest length of each list.
    package static let tabletsMax = 4_096
    /// The largest size or space: 4 PiB.
    static let bytesMax = 1 << 52

    /// The bytes that the node can take until its disk is nearly full; nil before a measurement.
    package var spaceBytes: Int?
    /// The sizes that the receiver lacks.
    package var sizes: [Size] = []
    /// The tablets whose copies have advanced since the last report.
    package var advancing: [TabletID] = []
    /// The tablets that should get a voter on a node that the sender does not reach directly.
    package var unreached: [TabletID] = []

    package init() {}

    /// Layout: (flag 1, space 8) · count 4 · (tablet 8 · size 8)… · count 4 · advancing tablets ·
    /// count 4 · unreached tablets.
    package func encode(to writer: inout ByteWriter) {
        writer.flag(spaceBytes != nil)
        if let spaceBytes { writer.uint64(UInt64(clamping: spaceBytes)) }
        writer.uint32(UInt32(sizes.count))
        for size in sizes {
            writer.identifier(size.tablet)
            writer.uint64(UInt64(clamping: size.bytes))
        }
        for list in [advancing, unreached] {
            writer.uint32(UInt32(list.count))
            for tablet in list { writer.identifier(tablet) }
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        func bytes() throws(DecodingError) -> Int {
            min(Int(clamping: try reader.uint64()), Self.bytesMax)
        }
        func tablets() throws(DecodingError) -> [TabletID] {
            var list: [TabletID] = []
            for _ in 0..<(try reader.count("tablets", itemBytes: 8, atMost: Self.tabletsMax)) {
                list.append(try reader.identifier(TabletID.self))
            }
            return list
        }
        if try reader.flag("space") { spaceBytes = try bytes() }
        for _ in 0..<(try reader.count("sizes", itemBytes: 16, atMost: Self.tabletsMax)) {
            sizes.append(Size(tablet: try reader.identifier(TabletID.self), bytes: try bytes()))
        }
        (advancing, unreached) = (try tablets(), try tablets())
    }
}
