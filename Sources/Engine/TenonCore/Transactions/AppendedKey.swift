/// The key of an append, which its tablet completes with the version of the commit (Rule S15).
///
///     prefix · 0x33 · version 8 · tie-breaker 4
///
/// The numbers are big-endian, so the keys of a prefix have the order of their commits. They form a
/// *sequence*. Behind the prefix, the bytes are a versionstamp of the tuple encoding.
///
/// Until the commit, the key is a *template*, with the highest version. So the tablet with the end
/// of the sequence gets the append. A transaction locks its templates, so two appends with the same
/// tie-breaker never get the same version.
package struct AppendedKey: Hashable, Sendable {
    /// The size of the bytes behind the prefix.
    package static let stampBytes = 13
    /// The first byte behind the prefix.
    package static let mark: UInt8 = 0x33
    /// The version of a template, in the year 3084. Its first byte is below all printable ones, so
    /// no text looks like an appended key, or lies inside a sequence.
    package static let versionLimit = Timestamp(.max >> 3)
    /// The longest prefix. Longer keys share the rows of their lifetimes, which an append would
    /// have to read.
    package static let prefixBytesMax = Limits.keyBytesMax - 2 - stampBytes

    package let template: Bytes

    package init(prefix: Bytes, tieBreaker: UInt32) {
        var writer = ByteWriter(capacity: prefix.count + Self.stampBytes)
        writer.raw(prefix)
        writer.uint8(Self.mark)
        writer.uint64(Self.versionLimit.rawValue.byteSwapped)
        writer.uint32(tieBreaker.byteSwapped)
        template = Bytes(writer.take())
    }

    /// Returns nil if the bytes are no template.
    package init?(template: Bytes) {
        guard Self.stamp(of: template) == Self.versionLimit,
            template.count - Self.stampBytes <= Self.prefixBytesMax
        else { return nil }
        self.template = template
    }

    /// Creates the append that could write `key`; nil if no append could.
    package init?(completedAs key: Bytes) {
        guard Self.version(of: key) != nil else { return nil }
        template = Self.key(key, at: Self.versionLimit)
    }

    /// Returns the version in a completed key; nil for other keys.
    package static func version(of key: Bytes) -> Timestamp? {
        stamp(of: key).flatMap { $0 < versionLimit ? $0 : nil }
    }

    /// Returns all keys that appends to `prefix` can have.
    package static func sequence(of prefix: Bytes) -> KeyInterval {
        let start = prefix.array + [mark]
        let behind = UInt8(versionLimit.rawValue >> 56) + 1
        return KeyInterval(lower: Bytes(start), upper: Bytes(start + [behind]))
    }

    /// Whether a border could lie among the keys that appends get after `version`. The tablet
    /// behind it would refuse these appends.
    package static func hasFutureKeys(around border: Bytes, after version: Timestamp) -> Bool {
        var writer = ByteWriter()
        writer.uint64(version.rawValue.byteSwapped)
        let past = Bytes(writer.take())
        return (0..<border.count).contains { place in
            guard border[place] == mark else { return false }
            let rest = border[place + 1..<border.count]
            return rest > past && rest[0] <= UInt8(versionLimit.rawValue >> 56)
        }
    }

    /// All keys that appends to the same prefix can have.
    package var sequence: KeyInterval { Self.sequence(of: prefix) }

    package var prefix: Bytes { template[0..<template.count - Self.stampBytes] }

    /// Returns the key after a commit at `version`.
    package func completed(at version: Timestamp) -> Bytes { Self.key(template, at: version) }

    /// Returns a range that has the key, if the commit is at `version` or later.
    package func candidates(from version: Timestamp) -> KeyInterval {
        KeyInterval(lower: completed(at: version), upper: template)
    }

    private static func stamp(of key: Bytes) -> Timestamp? {
        let start = key.count - stampBytes
        guard start >= 0, key[start] == mark else { return nil }
        return Timestamp((1...8).reduce(0) { $0 << 8 | UInt64(key[start + $1]) })
    }

    private static func key(_ stamped: Bytes, at version: Timestamp) -> Bytes {
        var bytes = stamped.array
        let start = bytes.count - stampBytes
        for place in 1...8 {
            bytes[start + place] = UInt8(truncatingIfNeeded: version.rawValue >> (64 - 8 * place))
        }
        return Bytes(bytes)
    }
}

extension Operation {
    /// The key of an append; nil for all other operations.
    package var appendedKey: AppendedKey? {
        if case .append(let key, _) = self { key } else { nil }
    }
}

extension Transaction {
    /// Whether a step of either list appends.
    package var appends: Bool { hasStep(of: .append) }
}
