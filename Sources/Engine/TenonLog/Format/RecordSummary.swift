internal import TenonCore

/// The kind of a record on disk. The value 0 is unused.
enum RecordKind: UInt8, Sendable, Hashable {
    case entries = 1
    case hardState = 2
    case trim = 3
    case reset = 4
    case remove = 5
    case metadata = 6
    /// Entries that were copied out of the oldest segment, or that another node returned. Unlike
    /// ``entries``, they never truncate the log, because newer entries may follow them (Rule L2).
    case forwardedEntries = 7
    /// A note that entries were durable and are lost.
    case damagedEntries = 8
    /// A note that any record of the replica may be lost (``LogVerdict/suspect``).
    case suspicion = 9
    /// A note that the newest value of a metadata key is lost.
    case lostMetadata = 10
    /// A tombstone that was copied out of the oldest segment. Unlike ``remove``, its position does
    /// not show when the replica was removed (Rule L2).
    case forwardedTombstone = 11
}

/// The summary of a record, without its content.
///
/// The header of each batch lists the summaries of the previous batch (Rule L1). If a batch is
/// lost, recovery therefore still knows its terms, votes and bases, and the indexes of the lost
/// entries.
///
///     offset  bytes
///       0     1     kind (RecordKind)
///       1     8     tablet; for metadata and lostMetadata, the key
///       9     8     replica
///      17     8     first index of the entries
///      25     8     last index of the entries, commit index of the hard state, or base index
///      33     8     term of the last entry, the hard state or the base
///      41     8     vote of a hard state
///      49     4     bytes of the record in the body
struct RecordSummary: Hashable, Sendable {
    var kind: RecordKind
    var tablet = TabletID(0)
    var replica = ReplicaID.none
    var first = LogIndex.zero
    var last = LogIndex.zero
    var term = Term.zero
    var vote = ReplicaID.none
    var bytes = 0

    static let encodedBytes = 53

    /// The key of a record of metadata or lost metadata.
    var metadataKey: UInt64 { tablet.rawValue }

    func encode(to writer: inout ByteWriter) {
        writer.uint8(kind.rawValue)
        writer.identifier(tablet)
        writer.identifier(replica)
        writer.identifier(first)
        writer.identifier(last)
        writer.identifier(term)
        writer.identifier(vote)
        writer.uint32(UInt32(bytes))
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        kind = try RecordSummary.kind(from: &reader)
        tablet = try reader.identifier(TabletID.self)
        replica = try reader.identifier(ReplicaID.self)
        first = try reader.identifier(LogIndex.self)
        last = try reader.identifier(LogIndex.self)
        term = try reader.identifier(Term.self)
        vote = try reader.identifier(ReplicaID.self)
        bytes = Int(try reader.uint32())
        guard max(first.rawValue, last.rawValue, term.rawValue) < Limits.numberBound else {
            throw .malformed("a record of \(first) to \(last), term \(term)")
        }
    }

    init(
        kind: RecordKind, tablet: TabletID, replica: ReplicaID, first: LogIndex = .zero,
        last: LogIndex = .zero, term: Term = .zero, vote: ReplicaID = .none, bytes: Int
    ) {
        self.kind = kind
        self.tablet = tablet
        self.replica = replica
        self.first = first
        self.last = last
        self.term = term
        self.vote = vote
        self.bytes = bytes
    }

    static func kind(from reader: inout ByteReader) throws(DecodingError) -> RecordKind {
        let byte = try reader.uint8()
        guard let kind = RecordKind(rawValue: byte) else {
            throw .unknownKind(field: "record kind", value: UInt64(byte))
        }
        return kind
    }

    /// Decodes a record list.
    static func directory(_ bytes: Bytes) throws(DecodingError) -> [RecordSummary] {
        var reader = ByteReader(bytes)
        var directory: [RecordSummary] = []
        directory.reserveCapacity(bytes.count / encodedBytes)
        while !reader.isAtEnd { directory.append(try RecordSummary(from: &reader)) }
        return directory
    }
}
