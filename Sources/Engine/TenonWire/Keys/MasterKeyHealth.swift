package import TenonCore

/// The result of a node's last check of its master key (Rule K5).
package struct MasterKeyHealth: Hashable, Sendable {
    /// The number of checks that have ended since the node's start.
    package var checks: UInt64 = 0
    /// Whether the node's settings would open its data folder.
    package var canStart = true
    /// Whether only `--old-master-key` opens the folder.
    package var needsOldKey = false
    /// Whether the present master key wraps a new key, and unwraps it again.
    package var canWrap = true
    /// The names of the node's earlier master keys.
    package var replaced: [String] = []

    package init() {}
}

extension MasterKeyHealth: WireValue {
    /// Layout: checks 8 · three flags 3 · replaced keys.
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(checks)
        for flag in [canStart, needsOldKey, canWrap] { writer.flag(flag) }
        writer.list(Array(replaced.prefix(WrappedKey.replacedMax)))
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        checks = try reader.uint64()
        canStart = try reader.flag("can start")
        needsOldKey = try reader.flag("needs old key")
        canWrap = try reader.flag("can wrap")
        replaced = try reader.list("replaced keys", atMost: WrappedKey.replacedMax)
    }
}
