/// A fact about a key, as replicas send it to the agent of a backup, and as its files store it.
package struct BackupItem: Hashable, Sendable {
    package enum Content: Hashable, Sendable {
        case put(Bytes)
        case delete
        /// The value of this key and version expires at a time (Rule S12).
        case expiry(due: Timestamp)
        /// All older values from this key up to an end were deleted. Nil means the end of all keys.
        case deleteRange(to: Bytes?)
    }

    package var key: Bytes
    package var version: Timestamp
    package var content: Content

    package init(_ key: Bytes, at version: Timestamp, _ content: Content) {
        self.key = key
        self.version = version
        self.content = content
    }

    package init(_ item: VersionedChange) {
        let content: Content =
            switch item.change {
            case .put(_, let value): .put(value)
            case .delete: .delete
            case .deleteRange(_, let to): .deleteRange(to: to)
            }
        self.init(item.change.key, at: item.version, content)
    }

    /// The value, or the end of a range.
    fileprivate var payload: Bytes? {
        switch content {
        case .put(let value): value
        case .deleteRange(let to): to
        case .delete, .expiry: nil
        }
    }

    /// An upper bound of the encoded size, in bytes.
    package var byteCount: Int { 21 + key.count + (payload?.count ?? 0) }

    private var kind: UInt8 {
        switch content {
        case .put: 1
        case .delete: 2
        case .deleteRange(let to): to == nil ? 4 : 3
        case .expiry: 5
        }
    }

    /// Layout: kind 1 · version 8 · key · value, end or due time 8.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(kind)
        writer.identifier(version)
        writer.lengthPrefixed(key)
        if let payload { writer.lengthPrefixed(payload) }
        if case .expiry(let due) = content { writer.identifier(due) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        version = try reader.identifier(Timestamp.self)
        key = try reader.rangeBound()
        switch kind {
        case 1:
            content = .put(try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax))
        case 2: content = .delete
        case 3: content = .deleteRange(to: try reader.rangeBound())
        case 4: content = .deleteRange(to: nil)
        case 5: content = .expiry(due: try reader.identifier(Timestamp.self))
        default: throw .unknownKind(field: "item of a backup", value: UInt64(kind))
        }
    }
}

/// A digest of items that does not depend on their order or on their division into pages.
package struct BackupDigest: Hashable, Sendable {
    package var count: UInt64 = 0
    package var bytes: UInt64 = 0
    /// The sum of the digests of all items. It detects defects, not attacks.
    package var sum: UInt64 = 0

    package init() {}

    package mutating func add(_ item: BackupItem) {
        var digest = Digest()
        digest.combine(item.key)
        digest.combine(item.version.rawValue)
        if let payload = item.payload { digest.combine(payload) }
        count &+= 1
        bytes &+= UInt64(item.byteCount)
        sum &+= digest.value
    }

    package mutating func add(_ other: BackupDigest) {
        count &+= other.count
        bytes &+= other.bytes
        sum &+= other.sum
    }
}
