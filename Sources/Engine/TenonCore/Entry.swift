/// The kind of a log entry, which decides the format of its payload.
@usableFromInline package enum EntryKind: UInt8, Sendable, Hashable {
    /// No payload: the first entry of a new leader's term.
    case noop = 1
    /// Commands for the state machine (``CommandBatch``).
    case commands = 2
    /// A configuration of the Raft group, which takes effect on append (Rule C4).
    case configuration = 3
    /// A split of the tablet (``TabletSplit``).
    case split = 4
}

/// An entry of a Raft log. Entries with equal index and term are equal.
package struct Entry: Hashable, Sendable {
    package var index: LogIndex
    package var term: Term
    package var kind: EntryKind
    /// The content, which the log does not interpret. The proposal, the log writer and the peers
    /// share one buffer.
    package var payload: [UInt8]

    package init(index: LogIndex, term: Term, kind: EntryKind, payload: [UInt8]) {
        self.index = index
        self.term = term
        self.kind = kind
        self.payload = payload
    }

    /// The size of an encoded entry without its payload, in bytes.
    package static let headerBytes = 8 + 8 + 1 + 4
    package var encodedBytes: Int { Entry.headerBytes + payload.count }

    /// Layout: index 8 · term 8 · kind 1 · payload length 4 · payload.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(index)
        writer.identifier(term)
        writer.uint8(kind.rawValue)
        writer.lengthPrefixed(payload)
    }

    /// - Parameter payloadBytesMax: The largest accepted payload. A longer payload is refused
    ///   before memory is reserved.
    package init(
        from reader: inout ByteReader, payloadBytesMax: Int = Limits.frameBytesMax
    ) throws(DecodingError) {
        index = try reader.identifier(LogIndex.self)
        term = try reader.identifier(Term.self)
        let kindByte = try reader.uint8()
        guard let kind = EntryKind(rawValue: kindByte) else {
            throw .unknownKind(field: "entry kind", value: UInt64(kindByte))
        }
        self.kind = kind
        payload = try reader.lengthPrefixedBytes("entry payload", atMost: payloadBytesMax).array
    }
}

/// The persistent state of a replica in Raft. A replica makes each change durable before it
/// answers.
package struct HardState: Hashable, Sendable {
    package var term: Term
    /// The candidate that got this replica's vote in `term`; ``ReplicaID/none`` if there was no
    /// vote.
    package var vote: ReplicaID
    /// A lower bound of the commit index, which covers only entries that are on disk. The value
    /// saves work after a restart, and can be too low, but never too high.
    package var commit: LogIndex

    package init(term: Term = .zero, vote: ReplicaID = .none, commit: LogIndex = .zero) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }

    package static let encodedBytes = 24

    /// Layout: term 8 · vote 8 · commit 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(term)
        writer.identifier(vote)
        writer.identifier(commit)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        term = try reader.identifier(Term.self)
        vote = try reader.identifier(ReplicaID.self)
        commit = try reader.identifier(LogIndex.self)
    }
}
