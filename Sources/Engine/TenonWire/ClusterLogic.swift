package import TenonCore

/// The cluster version of a cluster, as the directory records it (Rule U1).
///
/// An upgrade raises the two versions one after the other:
///
///     2, 2 ── `tenon upgrade finish` ──▶ 2, 3 ── all members have saved 3 ──▶ 3, 3
package struct ClusterLogic: Hashable, Sendable {
    /// The version of the entries, files and messages that nodes may write.
    package var inForce: ClusterVersion
    /// The version that the program of each member must know. Each node saves this version in its
    /// data folder, which older programs then refuse.
    package var required: ClusterVersion

    /// Creates the record of a cluster in which no upgrade is finishing.
    package init(_ version: ClusterVersion) { (inForce, required) = (version, version) }

    /// Whether an upgrade waits for members to save ``required``.
    package var isRising: Bool { inForce < required }
}

extension ClusterLogic: WireValue {
    /// Layout: in force 2 · required 2.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(inForce)
        writer.identifier(required)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        inForce = try reader.identifier(ClusterVersion.self)
        required = try reader.identifier(ClusterVersion.self)
        guard inForce <= required, required.rawValue < .max else {
            throw .malformed("logic versions \(inForce) and \(required)")
        }
    }
}
