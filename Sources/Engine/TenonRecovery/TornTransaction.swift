package import TenonCore

/// A committed transaction whose writes some tablets may lose in a recovery
/// (Docs/Design/Recovery.md).
package struct TornTransaction: Hashable, Sendable {
    /// The version of all writes of the transaction.
    package var version: Timestamp
    /// The participants that keep their writes.
    package var keeping: [TabletID]
    /// The participants that may lose their writes.
    package var losing: [TabletID]
}

extension TornTransaction {
    /// Layout: version 8 · keeping · losing.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        writer.tablets(keeping)
        writer.tablets(losing)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        keeping = try reader.tablets("participants")
        losing = try reader.tablets("participants")
    }
}
