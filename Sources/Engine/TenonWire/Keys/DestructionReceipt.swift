package import TenonCore

/// A node's record of the destruction of a keyspace (Rule K3).
package struct DestructionReceipt: Hashable, Sendable {
    package var destruction: EncryptionPlan.Deed
    /// The keys under which the node stored data of the keyspace, in tables or in its log.
    package var keyIDs: [KeyID]
    /// The time at which the last of these keys was gone; nil while the log still needs one.
    package var completedAt: WallTime?

    package init(of destruction: EncryptionPlan.Deed, keyIDs: [KeyID]) {
        (self.destruction, self.keyIDs) = (destruction, keyIDs)
    }

    /// Returns the bytes that a node signs. Their beginning separates them from audit records.
    package func statement(in cluster: String) -> Bytes {
        Bytes(Array("tenon destruction receipt 1 \(cluster)\n".utf8) + encoded().array)
    }

    /// Reads a ``statement(in:)``; nil if it is from another cluster, or no receipt.
    package init?(statement: Bytes, in cluster: String) {
        guard let end = statement.array.firstIndex(of: UInt8(ascii: "\n")),
            let receipt = try? Self(decoding: statement[end + 1..<statement.count]),
            receipt.statement(in: cluster) == statement
        else { return nil }
        self = receipt
    }
}

extension DestructionReceipt: WireValue {
    /// Layout: destruction · count 4 · key IDs 4 each · (flag 1, time 8).
    package func encode(to writer: inout ByteWriter) {
        destruction.encode(to: &writer)
        writer.uint32(UInt32(keyIDs.count))
        for id in keyIDs { writer.identifier(id) }
        writer.flag(completedAt != nil)
        if let completedAt { writer.time(completedAt) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        destruction = try EncryptionPlan.Deed(from: &reader)
        keyIDs = []
        for _ in 0..<(try reader.count("keys", itemBytes: 4, atMost: 1 << 20)) {
            keyIDs.append(try reader.identifier(KeyID.self))
        }
        completedAt = try reader.flag("completed") ? reader.time() : nil
    }
}
