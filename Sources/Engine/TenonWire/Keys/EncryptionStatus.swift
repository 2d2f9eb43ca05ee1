package import TenonCore

/// How far a node with a master key has followed the ``EncryptionPlan``.
package struct EncryptionStatus: Hashable, Sendable {
    /// The names of the ciphers that the node's host has.
    package var ciphers: [String] = []
    /// The name of the master key that opens the data folder; empty if the folder has no keys.
    package var masterKey = ""
    /// The newest revision of the plan that the node has carried out completely.
    package var revision: UInt64 = 0
    /// The stored bytes under the newest keys.
    package var currentBytes: UInt64 = 0
    /// The stored bytes under older keys, and under keys that came with snapshots.
    package var outdatedBytes: UInt64 = 0
    package var plainBytes: UInt64 = 0
    /// The node's present work, or its obstacle; empty if nothing is left to do.
    package var work = ""

    package init() {}
}

extension EncryptionStatus: WireValue {
    /// Layout: ciphers · master key · revision 8 · three sizes 24 · work.
    package func encode(to writer: inout ByteWriter) {
        writer.list(ciphers)
        masterKey.encode(to: &writer)
        for number in [revision, currentBytes, outdatedBytes, plainBytes] { writer.uint64(number) }
        work.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        ciphers = try reader.list("ciphers", atMost: 64)
        masterKey = try String(from: &reader)
        revision = try reader.uint64()
        currentBytes = try reader.uint64()
        outdatedBytes = try reader.uint64()
        plainBytes = try reader.uint64()
        work = try String(from: &reader)
    }
}
