package import TenonCore

/// The first frame of a client that wants to reach a member through this node. All later frames are
/// `tunnelData`, and carry a whole connection to the member, with its own TLS session.
///
/// Layout: node 4 · fields of later versions, which this version ignores.
package struct TunnelRequest: Hashable, Sendable {
    /// The member at the other end. A client cannot name an address.
    package let target: NodeID

    /// The largest body of a `tunnelData` frame that a sender makes, in bytes. The receiver passes
    /// on only whole frames, so large frames would look like silence on a slow line.
    package static let pieceBytesMax = 16_000

    /// Creates the request for a tunnel to `target`.
    package init(to target: NodeID) { self.target = target }

    /// Decodes the body of a frame.
    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        target = try reader.identifier(NodeID.self)
    }

    /// Returns the first bytes of the connection: the preface and this request.
    package func opening() -> [UInt8] {
        var writer = ByteWriter()
        writer.raw(Preface.client)
        writer.frame(.tunnelRequest) { $0.identifier(target) }
        return writer.take()
    }

    /// Returns the frames that carry `bytes` through a tunnel.
    package static func frames(carrying bytes: [UInt8]) -> [UInt8] {
        let headerBytes = (bytes.count / pieceBytesMax + 1) * Frame.headerBytes
        var writer = ByteWriter(capacity: bytes.count + headerBytes)
        for start in stride(from: 0, to: bytes.count, by: pieceBytesMax) {
            let piece = Array(bytes[start...].prefix(pieceBytesMax))
            writer.frame(.tunnelData) { $0.raw(piece) }
        }
        return writer.take()
    }
}
