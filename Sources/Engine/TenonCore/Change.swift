/// A change of keys, as a watch reports it.
public enum Change: Hashable, Sendable {
    /// The key has got this value.
    case put(key: Bytes, value: Bytes)
    /// The key was deleted, or its value has expired. The key may have had no value before.
    case delete(key: Bytes)
    /// All keys from `from` up to `to`, which is not included, were deleted. Nil means the end of
    /// the keyspace.
    case deleteRange(from: Bytes, to: Bytes?)

    /// The key that has changed, or the first key of the deleted range.
    public var key: Bytes {
        switch self {
        case .put(let key, _), .delete(let key), .deleteRange(let key, _): key
        }
    }
}

/// A change with its version.
package struct VersionedChange: Hashable, Sendable {
    package var change: Change
    package var version: Timestamp

    package init(_ change: Change, at version: Timestamp) {
        self.change = change
        self.version = version
    }

    /// The approximate size in memory, in bytes. The encoded change is smaller.
    package var byteCount: Int {
        switch change {
        case .put(let key, let value): 128 + key.count + value.count
        case .delete(let key): 96 + key.count
        case .deleteRange(let from, let to): 128 + from.count + (to?.count ?? 0)
        }
    }
}

/// The changes of a key range within a span of versions (Rule S11).
package struct ChangeBatch: Hashable, Sendable {
    /// The changes, in the order of their versions.
    package var changes: [VersionedChange]
    /// The end of the span. The batch lacks no change up to this version, and none can follow.
    package var through: Timestamp
    /// Whether the batch ends early, because it is full.
    package var isCut = false
    /// The tablets that share the transactions of the batch; nil unless the request asks for them.
    package var partners: BatchPartners?

    package init(changes: [VersionedChange] = [], through: Timestamp) {
        self.changes = changes
        self.through = through
    }

    /// Ends the batch with the version at which it reaches `bytesMax`. The changes of a version
    /// stay together.
    package mutating func cut(at bytesMax: Int) {
        var bytes = 0
        let end = changes.indices.first { place in
            defer { bytes += changes[place].byteCount }
            return bytes >= bytesMax && changes[place].version > changes[place - 1].version
        }
        guard let end else { return }
        changes.removeSubrange(end...)
        through = changes[end - 1].version
        isCut = true
    }

    /// Layout: through 8 · flags 1 · partners if flagged · count 4 · (version 8 · kind 1 · key ·
    /// value or end)… The flag 1 marks a cut batch, and the flag 2 the partners.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(through)
        writer.uint8((isCut ? 1 : 0) | (partners == nil ? 0 : 2))
        partners?.encode(to: &writer)
        writer.uint32(UInt32(changes.count))
        for item in changes {
            writer.identifier(item.version)
            let (kind, second): (UInt8, Bytes?) =
                switch item.change {
                case .put(_, let value): (1, value)
                case .delete: (2, nil)
                case .deleteRange(_, let to): (to == nil ? 4 : 3, to)
                }
            writer.uint8(kind)
            writer.lengthPrefixed(item.change.key)
            if let second { writer.lengthPrefixed(second) }
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        through = try reader.identifier(Timestamp.self)
        let flags = try reader.uint8()
        guard flags < 4 else { throw .unknownKind(field: "flags of changes", value: UInt64(flags)) }
        isCut = flags & 1 != 0
        partners = flags & 2 == 0 ? nil : try BatchPartners(from: &reader)
        changes = []
        for _ in 0..<(try reader.count("changes", itemBytes: 13)) {
            let version = try reader.identifier(Timestamp.self)
            guard version <= through, changes.last.map({ $0.version <= version }) ?? true else {
                throw .malformed("order of changes")
            }
            changes.append(VersionedChange(try Change(from: &reader), at: version))
        }
    }
}

extension Change {
    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        let key = try reader.rangeBound()
        switch kind {
        case 1:
            self = .put(
                key: key,
                value: try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax)
            )
        case 2: self = .delete(key: key)
        case 3: self = .deleteRange(from: key, to: try reader.rangeBound())
        case 4: self = .deleteRange(from: key, to: nil)
        default: throw .unknownKind(field: "change", value: UInt64(kind))
        }
    }
}

extension ByteReader {
    /// Reads the bound of a key range: a key, or the successor of a key, which is a byte longer.
    package mutating func rangeBound() throws(DecodingError) -> Bytes {
        try lengthPrefixedBytes("bound", atMost: Limits.keyBytesMax + 1)
    }
}
