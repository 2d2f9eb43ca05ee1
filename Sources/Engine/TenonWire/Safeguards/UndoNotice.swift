package import TenonCore

/// The announcement of an undo, for the audit log and the two-person rule (Rule B7).
package struct UndoNotice: Hashable, Sendable, WireValue {
    package var keyspace: String
    /// The versions of the oldest and the newest chosen commit.
    private var first: Timestamp
    private var last: Timestamp
    private var commits: UInt32

    package init(of commits: Int, at versions: ClosedRange<Timestamp>, in keyspace: String) {
        self.keyspace = keyspace
        (first, last) = (versions.lowerBound, versions.upperBound)
        self.commits = UInt32(clamping: commits)
    }

    /// The detail of the event in the audit log.
    package var auditDetail: String {
        "\(keyspace): \(commits) of the versions \(first) to \(last)"
    }

    /// Layout: keyspace · first 8 · last 8 · commits 4.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(keyspace)
        writer.identifier(first)
        writer.identifier(last)
        writer.uint32(commits)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.name()
        first = try reader.identifier(Timestamp.self)
        last = try reader.identifier(Timestamp.self)
        commits = try reader.uint32()
    }
}
