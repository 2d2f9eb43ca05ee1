package import TenonCore

/// The index and term of a log entry, by which two logs are compared.
///
/// The log with the greater last position is more up to date. The term decides first, then the
/// index. Source: Ongaro's thesis, section 3.6.1.
package struct LogPosition: Hashable, Comparable, Sendable {
    package var index: LogIndex
    package var term: Term

    package init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    /// The position before the first entry of any log.
    package static let zero = LogPosition(index: .zero, term: .zero)

    package static func < (left: LogPosition, right: LogPosition) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }

    /// Layout: index 8 · term 8.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(index)
        writer.identifier(term)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        index = try reader.identifier(LogIndex.self)
        term = try reader.identifier(Term.self)
    }
}

extension Entry {
    /// The index and term of the entry.
    package var position: LogPosition { LogPosition(index: index, term: term) }
}

/// Identifies the reads that a tablet gathered in one turn, which share one read index. The node
/// assigns the numbers.
package struct ReadToken: NumericIdentifier {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}
