package import TenonCore
import TenonWire

/// A node's report to all other nodes about the keyspaces with a quota.
package struct QuotaUse: Hashable, Sendable {
    /// The rate that a keyspace wants on the sender, in requests per 1,000 s.
    package struct Demand: Hashable, Sendable {
        package let keyspace: KeyspaceID
        package let rate: UInt64

        package init(keyspace: KeyspaceID, rate: UInt64) {
            self.keyspace = keyspace
            self.rate = rate
        }
    }

    /// The live data of a tablet that the sender leads.
    package struct Size: Hashable, Sendable {
        package let tablet: TabletID
        package let generation: Generation
        package let bytes: UInt64

        package init(tablet: TabletID, generation: Generation, bytes: UInt64) {
            self.tablet = tablet
            self.generation = generation
            self.bytes = bytes
        }
    }

    /// The largest number of demands, and of sizes, in a message.
    private static let itemsMax = 512

    package var demands: [Demand] = []
    package var sizes: [Size] = []

    package init(demands: [Demand] = [], sizes: [Size] = []) {
        self.demands = demands
        self.sizes = sizes
    }

    /// This report in pieces that fit into a message; none if the report is empty.
    package var pieces: [QuotaUse] {
        stride(from: 0, to: max(demands.count, sizes.count), by: Self.itemsMax).map {
            QuotaUse(
                demands: Array(demands.dropFirst($0).prefix(Self.itemsMax)),
                sizes: Array(sizes.dropFirst($0).prefix(Self.itemsMax)))
        }
    }
}

extension QuotaUse: WireValue {
    /// Layout: count 4 · (keyspace 4 · rate 8)… · count 4 · (tablet 8 · generation 8 · bytes 8)….
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(demands.count))
        for demand in demands {
            writer.identifier(demand.keyspace)
            writer.uint64(demand.rate)
        }
        writer.uint32(UInt32(sizes.count))
        for size in sizes {
            writer.identifier(size.tablet)
            writer.identifier(size.generation)
            writer.uint64(size.bytes)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.count("demands", itemBytes: 12, atMost: Self.itemsMax)) {
            demands.append(
                try Demand(keyspace: reader.identifier(KeyspaceID.self), rate: reader.uint64()))
        }
        for _ in 0..<(try reader.count("sizes", itemBytes: 24, atMost: Self.itemsMax)) {
            sizes.append(
                try Size(
                    tablet: reader.identifier(TabletID.self),
                    generation: reader.identifier(Generation.self), bytes: reader.uint64()))
        }
    }
}
