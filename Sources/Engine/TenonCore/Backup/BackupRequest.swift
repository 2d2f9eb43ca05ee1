/// A request for a page of a backup, within one tablet (Rule B1).
///
/// A replica keeps no state between pages. The next page begins at ``BackupPage/next``, and any
/// replica can send it.
package struct BackupRequest: Hashable, Sendable {
    package enum Subject: UInt8, Sendable {
        /// No items, but the leader's ``BackupPage/present`` and ``BackupPage/rulesFloor``. From
        /// ``ClusterVersion/safeDefaults`` on, the tablet first reaches the request's version.
        case present
        /// Puts and deletes, in the order of keys.
        case values
        /// Only the digest of the ``values``.
        case digest
        /// Deletions of ranges, in no order.
        case rangeDeletions
        /// The expiries of the ``values``, in no order. The page may contain further expiries.
        case expiries
        /// Keys that divide the first ``values`` into ranges of about one page, so that an agent can
        /// read several pages at once.
        case borders
        /// A key that divides the ``values`` into halves, and their size as the digest's bytes. Only
        /// from ``ClusterVersion/safeDefaults`` on.
        case middle

        /// Whether a position is a time, and so depends on the keys that the tablet has (Rule M7).
        package var isOrderedByTime: Bool { self == .expiries || self == .rangeDeletions }
    }

    package var subject: Subject
    package var keys: KeyInterval
    /// The version up to which the agent has all changes. For nil, the agent wants the values that
    /// were current at ``through``.
    package var after: Timestamp?
    package var through: Timestamp
    /// The place within the first key or within the tablet, from the previous page.
    package var position: BackupPage.Position?

    package init(_ subject: Subject, of keys: KeyInterval, after: Timestamp?, through: Timestamp) {
        self.subject = subject
        self.keys = keys
        self.after = after
        self.through = through
    }

    /// Layout: subject 1 · from · (flag 1, to) · (flag 1, after 8) · through 8 · (flag 1, position).
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(subject.rawValue)
        writer.lengthPrefixed(keys.lower)
        writer.flag(keys.upper != nil)
        if let upper = keys.upper { writer.lengthPrefixed(upper) }
        writer.flag(after != nil)
        if let after { writer.identifier(after) }
        writer.identifier(through)
        writer.flag(position != nil)
        position?.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let subject = Subject(rawValue: byte) else {
            throw .unknownKind(field: "subject", value: UInt64(byte))
        }
        self.subject = subject
        keys = KeyInterval(lower: try reader.rangeBound())
        keys.upper = try reader.flag("to") ? reader.rangeBound() : nil
        after = try reader.flag("after") ? reader.identifier(Timestamp.self) : nil
        through = try reader.identifier(Timestamp.self)
        position = try reader.flag("position") ? BackupPage.Position(from: &reader) : nil
        guard !keys.isEmpty, after.map({ $0 < through }) ?? true else {
            throw .malformed("a backup of no keys or no versions")
        }
    }
}

/// The answer to a ``BackupRequest``.
package struct BackupPage: Hashable, Sendable {
    /// A place in the walk of a replica. After a split or a merge, the walk may repeat items.
    package struct Position: Hashable, Sendable {
        /// The key of a system row; empty in a walk through the keys of users.
        package var row: Bytes
        package var version: Timestamp
        /// The generation of the tablet that has sent the position. Only the client knows it.
        package var generation: Generation?

        package init(row: Bytes = Bytes(), version: Timestamp) {
            self.row = row
            self.version = version
        }

        /// Layout: row · version 8.
        func encode(to writer: inout ByteWriter) {
            writer.lengthPrefixed(row)
            writer.identifier(version)
        }

        init(from reader: inout ByteReader) throws(DecodingError) {
            row = try reader.lengthPrefixedBytes("row", atMost: 64)
            version = try reader.identifier(Timestamp.self)
        }
    }

    package var items: [BackupItem] = []
    /// The answer to ``BackupRequest/Subject/digest``.
    package var digest = BackupDigest()
    /// The answer to ``BackupRequest/Subject/present``: a version that is not below the cluster's
    /// time, and not below any write that the tablet has acknowledged.
    package var present = Timestamp.zero
    /// The first key of the next request; nil after the last page.
    package var next: Bytes?
    /// The position of the next request.
    package var position: Position?

    package init() {}

    /// A further answer to ``BackupRequest/Subject/present``, in the place of the digest: the
    /// version of the oldest access rules by which the tablet still takes writes (Rule P1).
    package var rulesFloor: Timestamp {
        get { Timestamp(digest.count) }
        set { digest.count = newValue.rawValue }
    }

    /// Layout: count 4 · items · digest 24 · present 8 · (flag 1, next) · (flag 1, position).
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(items.count))
        for item in items { item.encode(to: &writer) }
        for number in [digest.count, digest.bytes, digest.sum] { writer.uint64(number) }
        writer.identifier(present)
        writer.flag(next != nil)
        if let next { writer.lengthPrefixed(next) }
        writer.flag(position != nil)
        position?.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.count("items", itemBytes: 13)) {
            items.append(try BackupItem(from: &reader))
        }
        digest.count = try reader.uint64()
        digest.bytes = try reader.uint64()
        digest.sum = try reader.uint64()
        present = try reader.identifier(Timestamp.self)
        next = try reader.flag("next") ? reader.rangeBound() : nil
        position = try reader.flag("position") ? Position(from: &reader) : nil
    }
}
