package import TenonCore
package import TenonStore
package import TenonWire

/// A message on the bulk stream between two nodes.
///
/// Layout: kind 1 · tablet 8 · transfer 8 · (manifest | chunk number 8, chunk | keys, manifest).
package enum SnapshotMessage {
    /// The list of files, and the keys with which the sender has encrypted them.
    case begin(SnapshotManifest, keys: [KeyRecord] = [])
    case chunk(number: UInt64, SnapshotChunk)

    private static let keysMax = 4_096

    package func encode(tablet: TabletID, transfer: UInt64, to writer: inout ByteWriter) {
        switch self {
        case .begin(_, let keys): writer.uint8(keys.isEmpty ? 1 : 3)
        case .chunk: writer.uint8(2)
        }
        writer.identifier(tablet)
        writer.uint64(transfer)
        switch self {
        case .begin(let manifest, let keys):
            if !keys.isEmpty { writer.list(keys) }
            manifest.encode(to: &writer)
        case .chunk(let number, let chunk):
            writer.uint64(number)
            chunk.encode(to: &writer)
        }
    }

    package static func decode(
        from body: Bytes
    ) throws(DecodingError) -> (tablet: TabletID, transfer: UInt64, message: SnapshotMessage) {
        var reader = ByteReader(body)
        let kind = try reader.uint8()
        let tablet = try reader.identifier(TabletID.self)
        let transfer = try reader.uint64()
        let message: SnapshotMessage
        switch kind {
        case 1: message = .begin(try SnapshotManifest(from: &reader))
        case 2:
            let number = try reader.uint64()
            message = .chunk(number: number, try SnapshotChunk(from: &reader))
        case 3:
            let keys: [KeyRecord] = try reader.list("keys", atMost: SnapshotMessage.keysMax)
            message = .begin(try SnapshotManifest(from: &reader), keys: keys)
        default: throw .unknownKind(field: "snapshot message", value: UInt64(kind))
        }
        try reader.finish()
        return (tablet, transfer, message)
    }
}

/// Identifies a transfer: the tablet, the node at the other end, and the number of the attempt.
package struct SnapshotKey: Hashable {
    package internal(set) var tablet: TabletID
    package internal(set) var peer: NodeID
    package internal(set) var transfer: UInt64

    package init(tablet: TabletID, peer: NodeID, transfer: UInt64) {
        self.tablet = tablet
        self.peer = peer
        self.transfer = transfer
    }
}
